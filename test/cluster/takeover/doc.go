// Package takeover tests the takeover of a running Calico cluster, under traffic: `make test-takeover`.
// test/cluster/README.md describes its options and its logs.
package takeover
