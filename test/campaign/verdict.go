package campaign

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// window is an excuse with its times.
type window struct {
	excuse
	host       *host
	begin, end time.Time
}

func (w window) covers(p packet) bool {
	if p.Last.Before(w.begin) || p.Sent.After(w.end) {
		return false
	}
	onPath := w.host == nil || w.host == p.probe.from || w.host == p.probe.to || p.probe.passesHolder(w.host)
	switch w.scope {
	case switchedScope:
		return p.probe.Target.Port() == portSwitched
	case egressScope:
		return onPath && p.probe.to == nil
	case fabricScope:
		return onPath && p.probe.from != p.probe.to
	default:
		return onPath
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
		// A node that is still recovering from an earlier fault counts as well.
		others := b.history.between(b.lastConverged(since, e.begin), recovered(b.hosts, converged, time.Second/2))
		if x, excused := excuseFor(e, others); excused {
			x = choose(b.wireGuardGo, x.withWireGuardGo(), x)
			out = append(out, window{x, e.host, e.begin, recovered(choose(x.scope == nodeScope, []*host{e.host}, b.hosts), x.until, x.grace)})
		}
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

// Totals are the counts of a run.
type Totals struct {
	Faults  int
	Packets int // of all probes
	Excused int // of Packets, sent while an excuse applied to them
	Wrong   int // of Excused, lost or passed against the policy
}

// Add adds the counts of another run.
func (t *Totals) Add(o Totals) {
	t.Faults, t.Packets, t.Excused, t.Wrong = t.Faults+o.Faults, t.Packets+o.Packets, t.Excused+o.Excused, t.Wrong+o.Wrong
}

func (t Totals) String() string {
	return fmt.Sprintf("%d faults, %d packets, %d under an excuse (%d of those lost or passed)", t.Faults, t.Packets, t.Excused, t.Wrong)
}

// allowed returns the policy's verdict for a packet. switches are all faults of the kind policySwitch.
func allowed(p packet, switches []event) bool {
	if p.probe.Target.Port() != portSwitched {
		return p.probe.Target.Port() == portAllowed
	}
	open := false
	for _, e := range switches {
		if e.begin.Before(p.Sent) {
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
		if e.kind == policySwitch {
			switches = append(switches, e)
		}
	}
	packets, err := b.probes.take(ctx, end)
	totals, wrong := evaluate(packets, windows, switches)
	return totals, errors.Join(err, report(wrong))
}

// streak is the wrong packets of one probe in one round.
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
	byProbe := map[*probe]*streak{}
	for _, p := range packets {
		allow := allowed(p, switches)
		excused := false
		for _, w := range windows {
			excused = excused || choose(allow, w.loss, w.forbidden) && w.covers(p)
		}
		wrong := choose(allow, !p.delivered(), p.Arrived)
		switch {
		case excused:
			totals.Excused++
			totals.Wrong += choose(wrong, 1, 0)
		case wrong:
			s := byProbe[p.probe]
			if s == nil {
				s = &streak{probe: p.probe, forbidden: !allow, first: p.Sent}
				byProbe[p.probe], streaks = s, append(streaks, s)
			}
			s.count, s.last = s.count+1, p.Sent
		}
	}
	return totals, streaks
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
