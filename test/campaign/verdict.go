package campaign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

// window is an excuse with its times.
type window struct {
	excuse
	fault      event
	remote     bool    // it is the part for packets that leave their node
	waitsFor   []*host // the nodes whose level ends it
	begin, end time.Time
}

// rule names the rule of excuses.go.
func (w *window) rule() string { return choose(w.fault.silent > 0, secondRestart, w.fault.kind) }

// covers reports whether the window excuses a wrong result of a packet, which the policy allows or forbids.
func (w *window) covers(p packet, allowed bool) bool {
	inTransit := p.Last.Add(choose(allowed && !p.probe.local(), w.transit, 0))
	if inTransit.Before(w.begin) || p.Sent.After(w.end) || !choose(allowed, w.loss, w.forbidden) {
		return false
	}
	h, path := w.fault.host, p.probe
	damaged := choose(w.onlyIPv4, ipv4, w.fault.family)
	// The tunnel to a holder may use the other family.
	otherFamily := damaged == choose(path.Target.Addr().Is4(), ipv6, ipv4) && !path.steered
	if otherFamily || path.noPods && !w.hosts || w.remote && path.local() {
		return false
	}
	hasWorkload := path.workload.passes(h, p)
	onPath := h == nil || hasWorkload || h == path.from || h == path.to || h == path.via || path.passesHolder(h) || path.balanced
	switch w.scope {
	case switchedScope:
		return path.Target.Port() == portSwitched
	case queryScope:
		return h == path.from && path.role == dnsQuery
	case newAddressScope:
		return h == path.from && path.role == newAddress
	case nameScope:
		return (h == nil || h == path.from) && (path.role == newAddress || path.role == knownAddress)
	case egressScope:
		return onPath && path.steered
	case workloadScope:
		return path.workload == w.fault.workload
	case balancerScope:
		return path.balanced
	case reversePathScope:
		if onPath && (path.to != nil || path.balanced || path.workload != nil) && !path.local() && path.Target.Addr().Is4() {
			return true
		}
		fallthrough
	case holderScope:
		return path.to != nil && path.passesHolder(path.to) && path.passesHolder(h)
	case fabricScope:
		return onPath && !path.local()
	case policyScope:
		return choose(allowed, onPath, h == path.enforcer() || hasWorkload || path.balanced && p.Server == h.server.Name)
	default:
		return onPath
	}
}

// shorten ends the window after its first quiet period. packets are in the order of sending.
func (w *window) shorten(packets []packet, switches []event) {
	if w.quiet == 0 {
		return
	}
	// Only the time in which probes were sent counts, so a stall of this process ends no window.
	quiet, observed, since, previous := lab.Slow(w.quiet), time.Duration(0), w.fault.end, w.fault.end
	first, _ := slices.BinarySearchFunc(packets, w.fault.end, func(p packet, t time.Time) int { return p.Sent.Compare(t) })
	for _, p := range packets[first:] {
		if p.Sent.After(w.end) {
			return
		}
		allow := allowed(p, switches)
		if !w.covers(p, allow) {
			continue
		}
		observed, previous = observed+min(p.Sent.Sub(previous), lab.Slow(probeInterval/2)), p.Sent
		if p.wrong(allow) {
			observed, since = 0, p.Sent
		}
		if observed < quiet {
			continue
		}
		if stable, ok := stableAt(w.waitsFor, since, w.until, quiet); ok && !stable.After(p.Sent) {
			w.end = p.Sent
			return
		}
	}
}

// windows returns the excuses of the faults since a time. It also returns an error while one of them has not ended.
func (b *testbed) windows(since time.Time) (out []window, err error) {
	now := time.Now()
	for _, e := range b.history.between(since, now) {
		recovered := func(hosts []*host, until level, grace time.Duration) time.Time {
			end, ok := stableAt(hosts, e.end, until, lab.Slow(grace))
			if !ok {
				end, err = now, fmt.Errorf("no recovery after %s", e)
			}
			return end
		}
		aftermath := time.Second/2 + choose(e.kind == migration, elevationTime, 0)
		// A node that is still recovering from an earlier fault counts as well.
		others := b.history.between(b.lastConverged(since, e.begin), recovered(b.hosts, converged, aftermath))
		x, excused := excuseFor(e, others)
		if !excused {
			continue
		}
		oneNode := x.scope == nodeScope || x.scope == policyScope || e.host != nil && (x.scope == queryScope || x.scope == newAddressScope || x.scope == nameScope)
		hosts := choose(oneNode, []*host{e.host}, b.hosts)
		local, remote := x.parts(b.wireGuardGo)
		if oneNode && local != remote {
			out = append(out, window{local, e, false, hosts, e.begin, recovered(hosts, local.until, local.grace)})
		}
		out = append(out, window{remote, e, local != remote, hosts, e.begin, recovered(hosts, remote.until, remote.grace)})
	}
	return out, err
}

// lastConverged returns the last time between since and before at which all nodes were converged, or since.
func (b *testbed) lastConverged(since, before time.Time) time.Time {
	for t := before; t.After(since); t = t.Add(-100 * time.Millisecond) {
		if end, ok := stableAt(b.hosts, t, converged, 0); ok && end.Equal(t) {
			return t
		}
	}
	return since
}

// allowed returns the policy's verdict for a packet. switches are all faults of the kinds policySwitch and nameSwitch.
func allowed(p packet, switches []event) bool {
	named := p.probe.role == knownAddress || p.probe.role == newAddress
	if p.probe.Target.Port() != portSwitched && !named {
		return p.probe.alwaysAllowed()
	}
	open := named
	for _, e := range switches {
		if (e.kind == nameSwitch) == named && e.begin.Before(p.Sent) {
			open = strings.HasSuffix(e.detail, switchedOpen)
		}
	}
	return open
}

// awaitRecovery waits until the excuses of the faults since a time have ended.
func (b *testbed) awaitRecovery(ctx context.Context, since time.Time) error {
	return await(ctx, "recovery", func() error {
		_, err := b.windows(since)
		if err != nil {
			for _, h := range b.hosts {
				err = errors.Join(err, h.health.trouble())
			}
		}
		return err
	})
}

// checkPackets evaluates all packets up to now, with the excuses of the faults since a time.
func (b *testbed) checkPackets(ctx context.Context, since time.Time) (Totals, error) {
	end := time.Now()
	windows, _ := b.windows(since)    // awaitRecovery reports an excuse that has not ended
	sleep(ctx, lab.Slow(time.Second)) // for packets that wait for a neighbour entry or in a socket
	var switches []event
	for _, e := range b.history.between(time.Time{}, end) {
		if e.kind == policySwitch || e.kind == nameSwitch {
			switches = append(switches, e)
		}
	}
	packets, err := b.probes.take(ctx, end)
	if faults := b.history.between(since, end); b.DNS {
		boundFailedQueries(packets, faults)
		fmt.Fprintln(b.Out, describeQueries(packets, faults))
	}
	for i := range windows {
		windows[i].shorten(packets, switches)
	}
	totals, wrong := evaluate(packets, windows, switches)
	silent := b.checkSilence(outages(packets, switches), end, &totals)
	excusedMoves, moved := checkFlowPods(packets, windows)
	for _, move := range excusedMoves {
		fmt.Fprintln(b.Out, "under an excuse a flow moved", move)
	}
	return totals, errors.Join(err, failOrRepeat(wrong), moved, misdelivered(packets), silent, b.checkFlows(ctx, packets, since))
}

// streak is the lost or the forbidden packets of one probe in one round.
type streak struct {
	probe       *probe
	forbidden   bool
	count       int
	first, last time.Time
}

// evaluate compares packets with the policy. It returns the unexcused wrong results in the order of their first packet.
func evaluate(packets []packet, windows []window, switches []event) (Totals, []*streak) {
	totals := Totals{Packets: len(packets)}
	var streaks []*streak
	type key struct {
		probe   *probe
		allowed bool
	}
	byKey := map[key]*streak{}
	for _, p := range packets {
		allow := allowed(p, switches)
		excuse := slices.IndexFunc(windows, func(w window) bool { return w.covers(p, allow) })
		coverage := choose(allow, &totals.Allowed, &totals.Forbidden)
		coverage.add(Coverage{Packets: 1, Excused: choose(excuse >= 0, 1, 0)})
		wrong := p.wrong(allow)
		switch {
		case excuse >= 0:
			totals.addExcused(windows[excuse].rule(), Share{1, choose(wrong, 1, 0)})
		case wrong && allow && repliesToVXLANPort(p):
			coverage.add(Coverage{Excused: 1})
			totals.addExcused("vxlan-port", Share{1, 1})
		case wrong:
			s := byKey[key{p.probe, allow}]
			if s == nil {
				s = &streak{probe: p.probe, forbidden: !allow, first: p.Sent}
				byKey[key{p.probe, allow}] = s
				streaks = append(streaks, s)
			}
			s.count, s.last = s.count+1, p.Sent
		}
	}
	return totals, streaks
}

// misdelivered returns an error if a pod has received the reply to another socket's packet. No fault excuses that.
func misdelivered(packets []packet) error {
	wrong := slices.DeleteFunc(slices.Clone(packets), func(p packet) bool { return p.MisdeliveredTo == nil })
	if len(wrong) == 0 {
		return nil
	}
	first := wrong[0]
	return fmt.Errorf("%d replies were MISDELIVERED, the first at %s: that of %s reached %s", len(wrong), first.Last.Format(clock), first.probe, first.MisdeliveredTo.From)
}

// failOrRepeat returns the error for wrong results. If all are losses that a pause of a CPU explains, it requests a
// repeat of the run instead.
func failOrRepeat(streaks []*streak) error {
	err := report(streaks)
	final := func(s *streak) bool { return s.forbidden || !sandbox.PausedAt(s.first, s.last) }
	if err == nil || slices.ContainsFunc(streaks, final) {
		return err
	}
	return sandbox.Repeat(err)
}

// report describes the first wrong results.
func report(streaks []*streak) error {
	if len(streaks) == 0 {
		return nil
	}
	const maxLines = 12
	var text strings.Builder
	for _, s := range streaks[:min(len(streaks), maxLines)] {
		fmt.Fprintf(&text, "\n    %s to %s  %d %s: %s", s.first.Format(clock), s.last.Format(clock), s.count, choose(s.forbidden, "FORBIDDEN packets passed", "packets lost"), s.probe)
	}
	return fmt.Errorf("%d probes have unexcused results:%s", len(streaks), &text)
}
