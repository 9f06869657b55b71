// Package erratum holds the corrections for defects of GoBGP v3.37.0, which gets no more fixes. They use
// exported APIs only. Both the agent (bgp/gobgp) and the speaker process (bgp/speaker) import this package;
// it imports neither.
//
// Each correction has one file. The file starts with a comment "Upstream defect:" that names the GoBGP source
// file and function. Its test shows the defect on plain GoBGP and the right result with the correction. When a
// new GoBGP version makes the first half fail, delete the correction.
//
// # Corrections in this package
//
// Sessions:
//   - md5.go: TCP MD5 for link-local peers, and keys that a listener refuses.
//   - gtsm.go: TTL security for the first segments of an incoming connection.
//   - holdtimer.go: an expired hold timer is not a graceful restart.
//   - notification.go: NOTIFICATIONs before Established are logged with their codes.
//   - zonecache.go: a link-local peer on a link that was created again.
//   - ifdown.go: calls that must not end a session that has just come up.
//
// Routes:
package erratum
