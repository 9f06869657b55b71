package campaign

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// This file has all rules by which a fault excuses a wrong result. A fault that has no rule here excuses nothing:
// restarts and stalls of agent and speaker (with the exception in excuseFor), edits of policies, filters and pools, a change of the backend, a broken
// state directory and an unavailable datastore must not cost one packet. The holders of the egress addresses are on
// the path of every packet to the outside host. Restarts and stalls record their effects on DNS names as separate events.

// excuse is a period in which some probes may have a wrong result. It starts with the fault. It ends at the latest when,
// after the fault, the nodes have had the level until for grace without interruption: a dead agent cannot repair anything.
// It ends earlier when they have had that level for quiet, and none of its packets was wrong in that time.
type excuse struct {
	stated    statement // where the manual states the loss
	loss      bool      // allowed packets may be lost
	forbidden bool      // forbidden packets may pass
	scope     scope
	hosts     bool // it also applies to packets between hosts
	onlyIPv4  bool
	until     level
	grace     time.Duration
	quiet     time.Duration // 0: it never ends earlier
	transit   time.Duration // it also excuses the loss of a packet that left for another node so long before the fault
}

type scope int

const (
	nodeScope     scope = iota // packets from or to the pods of the fault's node; the excuse waits for that node
	fabricScope                // packets between nodes, from or to the fault's node if it has one; it waits for all nodes
	switchedScope              // packets to portSwitched; it waits for all nodes
	// policyScope is nodeScope, but a forbidden packet is excused only if its policy is enforced on the fault's node.
	policyScope
	egressScope // packets from an egress address that pass the fault's node; it waits for all nodes
	holderScope // packets from an egress address to an address of a holder; it waits for all nodes
	// reversePathScope is holderScope, and the IPv4 packets to another node that pass the fault's node.
	reversePathScope
	queryScope      // DNS queries of the pods of the fault's node
	newAddressScope // their packets to an address that they have just resolved for the first time; it waits for that node
	nameScope       // their packets to all allowed names; without a node, those of all pods
	balancerScope   // packets to the balanced Services; it waits for all nodes
	workloadScope   // packets to the persistent addresses of the fault's workload; it waits for all nodes
)

// narrow reports whether a scope has only a few of the probes.
func (s scope) narrow() bool {
	return slices.Contains([]scope{switchedScope, holderScope, newAddressScope, nameScope}, s)
}

const (
	// repairTime is the time that a healthy agent has to act on a notification.
	repairTime = 2 * time.Second
	// nodeQuiet and fabricQuiet are the times without a wrong packet after which a node's or the fabric's repair is complete.
	nodeQuiet, fabricQuiet = time.Second / 2, time.Second
	// streamSilence is the time after which an agent reports a silent pod stream (docs/reference/scale.md).
	streamSilence = 3 * time.Second
	// setPollInterval is the interval at which the agent looks for flushed ipsets.
	setPollInterval = 2 * time.Second
	// bfdTolerance is the absence of the BFD process that no peer may notice: the detection time of 3 s, minus one
	// interval before and one after it.
	bfdTolerance = time.Second
	// firstUpdateTime is the time that a speaker has from the start of a session to its first UPDATE.
	firstUpdateTime = time.Second
	// parseTime is the time that the agent has to read a DNS answer. It may then hold it for maxHold (docs/reference/dns-policy.md),
	// after a restart also for a known address.
	parseTime, maxHold = time.Second / 4, 2 * time.Second
	// heartbeatTolerance is the stall of an agent in which no answer may pass unread.
	heartbeatTolerance = time.Second
	// saveRetry is the time in which the agent writes its learned addresses again after a failure.
	saveRetry = 6 * time.Second
)

// convergence returns the excuse for packets between nodes until BGP has converged.
func convergence(stated statement) excuse {
	return excuse{stated: stated, loss: true, scope: fabricScope, hosts: true, until: converged, grace: repairTime, quiet: fabricQuiet}
}

// excuseFor returns the excuse of a fault, if it has one. others are the faults from its beginning until the fabric has converged again.
func excuseFor(e event, others []event) (excuse, bool) {
	if e.silent > 0 && e.kind != speakerStop { // the speaker ignores SIGTERM
		// A peer deletes its stale routes if a session ends again before they were refreshed (RFC 4724, section 4.2).
		// No speaker can close that window. It must be short, unless a stall kept it open.
		stalled := slices.ContainsFunc(others, func(o event) bool {
			return o.host == e.host && (o.kind == speakerStall || o.kind == agentStall) && o.overlaps(e.begin.Add(-e.silent), e.begin)
		})
		return convergence(statedSecondRestart), stalled || e.silent < lab.Slow(firstUpdateTime)
	}
	switch e.kind {
	case rulesRemoved:
		// Without rules nothing filters. With half of the rules, packets are dropped.
		return excuse{stated: statedFlush, loss: true, forbidden: true, scope: policyScope, until: ready, grace: repairTime, quiet: nodeQuiet}, true
	case setsFlushed:
		// The kernel has no notification for ipsets. No Deny rule of the lab has a set, so empty sets open no pod.
		return excuse{stated: statedSetFlush, loss: true, scope: policyScope, until: ready, grace: setPollInterval + repairTime, quiet: nodeQuiet}, true
	case routesRemoved:
		// An agent that starts meanwhile has to receive the routes from its peers first.
		return excuse{stated: statedRepair, loss: true, scope: nodeScope, hosts: true, until: converged, grace: repairTime, quiet: nodeQuiet}, true
	case sysctlReset:
		return excuse{stated: statedRepair, loss: true, scope: nodeScope, until: ready, grace: repairTime, quiet: nodeQuiet}, true
	case linkFlap:
		// The other nodes send to the ToR until its withdrawal reaches their kernels.
		return convergence(statedCarrierLoss), true
	case bfdKill, bfdStop, bfdStall:
		// A long silence is a dead path by definition. Restarts in quick succession add up.
		return convergence(statedBFDAbsence), bfdAbsence(e, others) > bfdTolerance && !parksSessions(e, others)
	case torRestart:
		// RFC 4724 covers the restart of one end of a session, once. The ToR has no routes of a node that is down,
		// and stale routes do not survive a second restart.
		return convergence(statedRouterRestart), slices.ContainsFunc(others, func(o event) bool { return o != e && interruptsBGP(o) })
	case keyRotation, deviceRemoved:
		// The other nodes drop the node's packets until they have read its new key.
		x := convergence(statedNewKey)
		x.grace += handshakeRetry
		x.hosts = false
		return x, true
	case egressRemoved:
		return excuse{stated: statedRepair, loss: true, scope: egressScope, until: converged, grace: repairTime, quiet: nodeQuiet}, true
	case balancerRemoved:
		return excuse{stated: statedBalancerRepair, loss: true, scope: balancerScope, until: ready, grace: repairTime, quiet: nodeQuiet}, true
	case drain:
		// The agent of a drained node withdraws its routes when it stops.
		if slices.ContainsFunc(others, func(o event) bool {
			return o.host == e.host && o.terminates && o.kind != bfdStop && o.overlaps(e.begin, e.end)
		}) {
			return convergence(statedDrainedStop), true
		}
		if x, ok := staleDetour(e, others); ok {
			return x, true
		}
		// A move loses packets to the holders' own addresses. The two ToRs pass on a new
		// preference at different times, so a route lacks one uplink for a moment.
		return excuse{stated: choose(e.strict, statedStrictDrain, statedEgressMove), loss: true, scope: choose(e.strict, reversePathScope, holderScope), until: converged, grace: repairTime}, true
	case workloadStart, guestSwitch:
		// Each node must learn the new host route.
		return excuse{stated: choose(e.kind == guestSwitch, statedGuestSwitch, statedWorkloadStart), loss: true, scope: workloadScope, until: converged, grace: repairTime, quiet: nodeQuiet}, true
	case migration, migrationFailure:
		return hostRouteChange(e, others)
	case policySwitch:
		// Either verdict is right until all agents have applied the change.
		return excuse{stated: statedPolicyChange, loss: true, forbidden: true, scope: switchedScope, until: ready, grace: repairTime + choose(e.podStream, streamSilence, 0)}, true
	case queueLost:
		// The kernel drops the queued answers when their socket closes or a hook is removed. The excuse ends with the event.
		return excuse{stated: statedLostAnswers, loss: true, scope: queryScope, until: down}, true
	case answersUnread, parserKill, dnsTableRemoved:
		// Answers pass unread, so a new address stays closed. Queries and known addresses must work.
		return excuse{stated: statedUnreadAnswers, loss: true, scope: newAddressScope, until: ready, grace: repairTime, quiet: nodeQuiet}, true
	case namesForgotten:
		// Each address is closed until its next query. A long flow takes a moment to notice that, so there is no early end.
		return excuse{stated: statedLostNames, loss: true, scope: nameScope, until: ready, grace: repairTime}, true
	case nameSwitch:
		return excuse{stated: statedPolicyChange, loss: true, forbidden: true, scope: nameScope, until: ready, grace: repairTime}, true
	case openingDowngrade:
		// The agents of 0.1.0 and 0.2.0 can open all pods for a moment while they start.
		return excuse{stated: statedDowngrade, forbidden: true, scope: policyScope, until: converged, grace: repairTime}, true
	case freshAgent:
		// The check removes all of the agent's objects from the kernel.
		return excuse{stated: statedFlush, loss: true, forbidden: true, scope: policyScope, hosts: true, until: converged, grace: time.Second / 2, quiet: nodeQuiet}, true
	}
	return excuse{}, false
}

// hostRouteChange returns the excuse of a migration, which demotes and withdraws a host route.
func hostRouteChange(e event, others []event) (excuse, bool) {
	grace := repairTime + choose(e.kind == migration, elevationTime, 0)
	// With transit, a ToR tries the detours through other nodes.
	x, transit := excuse{stated: statedHostRouteLoop, loss: true, scope: workloadScope, until: converged, grace: grace}.forTransit(others)
	if transit {
		return x, true
	}
	// The two ToRs advertise each change at different times, so the route lacks one uplink for a moment.
	x.stated = statedStrictMove
	x.onlyIPv4 = true
	return x, e.strict
}

// staleDetour returns the excuse of a drain during which another node could not withdraw its route between the ToRs.
func staleDetour(e event, others []event) (excuse, bool) {
	others = slices.DeleteFunc(slices.Clone(others), func(o event) bool { return o.begin.After(e.end) })
	stale := slices.ContainsFunc(others, func(o event) bool { return o.host != nil && o.host != e.host && interruptsBGP(o) })
	x, transit := convergence(statedStaleDetour).forTransit(others)
	x.hosts = false
	return x, stale && transit
}

// forTransit limits an excuse to the families in which the nodes gave transit during the events. It reports whether there is one.
func (x excuse) forTransit(events []event) (excuse, bool) {
	filters := map[int]bool{}
	for _, e := range events {
		filters[e.filter] = true
		filters[e.newFilter] = true
	}
	x.onlyIPv4 = !filters[transitFilter]
	return x, filters[transitFilter] || filters[transitFilterIPv4]
}

// repliesToVXLANPort reports whether a request arrived from VXLAN's port, which masquerading can select. The reply is
// then excused without a fault (statedTunnelPort).
func repliesToVXLANPort(p packet) bool { return p.Arrived && p.SourcePort == 4789 }

const (
	// lostMemberTime is the silence of a node after which the balancer gives its UDP flows to other pods.
	lostMemberTime = 3 * time.Second
	// udpStreamTimeout is conntrack's default. For so long a moved flow can return to its previous pod.
	udpStreamTimeout = 120 * time.Second
)

// movesFlow reports whether the fault may have given a balanced UDP flow another pod (statedLostMember).
func (w *window) movesFlow(p packet) bool {
	if !w.covers(p, true) {
		return false
	}
	if p.Last.Sub(w.begin) >= lostMemberTime-probeInterval {
		return true
	}
	// A flow of the silent node moves at once if its owner has not found it yet. That needs a second fault, and none
	// overlaps the check with a fresh agent.
	h := w.fault.host
	return w.fault.kind != freshAgent && (h == nil || p.probe.pods.current() == h.server.Name)
}

// lostHandshake reports whether the failure of a new balanced connection counts as a lost packet, which a fault can excuse.
// That is an ICMP error for its SYN, or a reset after a repeated SYN (statedRepeatedSYN).
func lostHandshake(err error, handshake time.Duration) bool {
	const firstRetransmission = time.Second // RFC 6298, section 2.1
	noRoute := errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
	return noRoute || errors.Is(err, syscall.ECONNRESET) && handshake >= firstRetransmission
}

// pinnedInterfaceTime is how long wireguard-go may keep sending on the interface of a peer's last packet after the route
// has moved. The kernel's module follows the route (docs/reference/encryption.md, "Limits").
const pinnedInterfaceTime = 15 * time.Second

// userspaceTransit is how long a packet may wait in wireguard-go. The kernel's module forwards it at once.
const userspaceTransit = 100 * time.Millisecond

// parts divides an excuse that waits for BGP. Policies and the routes of local pods do not need BGP, so their part ends
// with the level ready. With wireguard-go the other part is longer.
func (x excuse) parts(wireGuardGo bool) (local, remote excuse) {
	x.transit = choose(wireGuardGo, userspaceTransit, 0)
	local, remote = x, x
	if x.loss && x.until == converged {
		local.until, local.grace = ready, max(x.grace, repairTime)
		remote.forbidden, remote.grace = false, x.grace+choose(wireGuardGo, pinnedInterfaceTime, 0)
	}
	return local, remote
}

func interruptsBGP(e event) bool {
	return slices.Contains([]string{agentKill, agentStop, agentStall, speakerKill, speakerStall, backendSwitch,
		stateReadOnly, stateLost, dnsFileDamaged, torRestart, processExit}, e.kind)
}

func interruptsBFD(e event) bool {
	return slices.Contains([]string{bfdKill, bfdStop, bfdStall}, e.kind)
}

// parksSessions reports whether a BFD process could raise its peers' detection time before it exited. That needs SIGTERM,
// a running agent and undisturbed sessions.
func parksSessions(e event, others []event) bool {
	return e.terminates && !slices.ContainsFunc(others, func(o event) bool {
		sameNode := o.host == e.host || o.host == nil
		return o != e && sameNode && (interruptsBGP(o) || interruptsBFD(o) || o.kind == linkFlap)
	})
}

// bfdAbsence returns the length of a fault of the BFD process, joined with the faults that follow it within bfdTolerance.
func bfdAbsence(e event, others []event) time.Duration {
	end := e.end
	for _, o := range others {
		if o.host == e.host && interruptsBFD(o) && o.overlaps(e.begin, end.Add(bfdTolerance)) {
			end = latest(end, o.end)
		}
	}
	return end.Sub(e.begin)
}

// secondRestart names the rule for a speaker that was killed before it had sent its routes.
const secondRestart = "second-restart"

// processExit is the kind of an exit that no fault requested.
const processExit = "exit"

// processExited records the exit of a process. The only excuse: an agent does not start without its directory of
// manifests, because that may be an unmounted file system (docs/reference/standalone.md).
func (b *testbed) processExited(h *host, p *process, started time.Time, exit string) {
	h.health.disturb()()
	b.history.record(event{kind: processExit, host: h, detail: p.daemon.Name + ": " + exit})()
	now := time.Now()
	away := slices.ContainsFunc(b.history.between(started, now), func(e event) bool { return e.kind == datastoreAway })
	if p != h.agent || b.API != nil || !away || now.Sub(started) > lab.Slow(5*time.Second) {
		b.failed.add(fmt.Errorf("%s: %s exited at %s: %s", h, p.daemon.Name, now.Format(clock), exit))
	}
}
