// Package differential compares a node with a real router. Two identical fabrics receive the same seeded
// random events. The node runs Causeway in one of them, and BIRD or FRR in the other (the reference).
// After each event the two nodes must have the same FIB, and their peers must hold the same routes.
//
//	make build
//	go test ./test/differential                                                   # the short runs; needs root
//	go test ./test/differential -run TestDifferential -events 2000 -seed $RANDOM  # a long run with a new seed
//	go test ./test/differential -run TestDifferential -fabric tor-pair -kinds service,advertise -bin /path/to/programs
package differential
