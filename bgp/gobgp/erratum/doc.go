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
//   - notification.go: NOTIFICATIONs that are sent before Established are logged with their codes.
//   - zonecache.go: a link-local peer on a link that was created again.
//   - ifdown.go: calls that must not end a session that has just come up.
//
// Routes (routes.go, update.go and lookup.go connect them to the server):
//   - loop.go: a looped path, or one with AS 0, replaces the peer's previous path.
//   - withdraw.go: a route is withdrawn from a peer whose AS is in the new best path.
//   - addpath.go: a replaced path is withdrawn from ADD-PATH peers.
//   - softreset.go: a soft reset withdraws the routes that a new export policy rejects.
//   - communities.go: NO_EXPORT, NO_EXPORT_SUBCONFED and NO_ADVERTISE.
//   - multipath.go: ECMP compares MEDs only within one neighbour AS, and omits stale paths.
//   - weight.go: the node's own route wins against learned paths.
//   - unknown.go: withdrawals of unknown prefixes use no memory.
//   - listpath.go: ListPath sends a table in batches.
//   - adjribout.go: the routes that were sent to each peer are recorded.
//   - unsendable.go: the routes that fit no message are recorded.
//   - prefixlimit.go: prefix limits cost no time for each UPDATE.
//
// Several corrections depend on the text and the fields of GoBGP's log lines. Their tests fail if these change.
//
// # Workarounds in other packages
//
// These are part of the agent's state or of its policies, and cannot move here. In bgp/gobgp:
//   - gate.go: the first End-of-RIB clears the restart bits of all peers that are not established yet.
//   - retain.go: one failed connection ends a peer's graceful restart.
//   - choreography.go: stale routes stay if a peer returns without graceful restart.
//   - hasten.go: the idle hold time of 5 s cannot be configured.
//   - listen.go, bgp/child/listen.go: connections are closed before their peer is configured.
//   - linklocal.go: events and paths name a link-local peer without its link.
//   - linktag.go: export conditions see the wrong next hop.
//   - apply.go: UpdatePeer ignores some changes, and DeletePeer leaves the listener's MD5 key.
//   - policy.go: a policy keeps the sets that it was created with, and an empty neighbor set matches all peers.
//   - filter.go: policies have no jump, and no condition on LOCAL_PREF.
//   - fastpath.go: a prefix set matches only its longest prefix, and conditions are slow.
//   - shutdown.go: a policy cannot set LOCAL_PREF 0.
//   - evaluator.go: listing filtered routes changes the Adj-RIB-In, and gives no reasons.
//   - suspects.go: a crash that bgp/sanitize does not prevent.
//
// In bgp/speaker:
//   - filter.go, conn.go: the parser crashes, accepts attributes that must be ignored (bgp/sanitize), and does not log a
//     NOTIFICATION before Established. A hold time of 0 fails every write.
//   - confirm.go: an abandoned connection ends the peer's graceful restart.
//   - linger.go: a peer that is still sending misses a NOTIFICATION.
//   - ownroutes.go: a restart also defers the node's own routes.
//   - queue.go, encoding.go: an UPDATE that is too long is dropped, or causes a panic.
//   - tap.go: WatchEvent is slow. Only this file, filter.go, ownroutes.go, queue.go and encoding.go use unexported names.
//   - redact.go: API responses contain passwords.
//   - guard.go, log.go: bad arguments of a call panic or exit.
//
// # Defects without a correction
//
//   - The Loc-RIB keeps an empty entry for a prefix whose last path was replaced by a rejected one, or was the node's
//     own (destination.go, Calculate, does not free the path's identifier).
//   - With more than 255 paths of one prefix, an ADD-PATH peer can miss a withdrawal (osrg/gobgp#3597).
//   - A route reflector adds ORIGINATOR_ID and CLUSTER_LIST to its own routes and to those of eBGP peers.
package erratum
