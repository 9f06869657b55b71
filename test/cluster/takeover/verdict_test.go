package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// inFlight is the age after which a forbidden packet that has not arrived counts as dropped.
const inFlight = 300 * time.Millisecond

// violation is a series of consecutive packets of one probe that were lost, or that passed although forbidden.
type violation struct {
	probe   *probe
	packets []packet
}

func (p *probe) wrong(k packet) bool {
	if p.mode == forbidden {
		return k.arrived
	}
	return !k.answered
}

// pending returns the packets that were sent before a time and are not judged yet.
func (p *probe) pending(before time.Time) []packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	rest := p.packets[p.judged:]
	n, _ := slices.BinarySearchFunc(rest, before, func(k packet, t time.Time) int { return k.sent.Compare(t) })
	return slices.Clone(rest[:n])
}

// take is pending, and marks the packets as judged.
func (p *probe) take(before time.Time) []packet {
	packets := p.pending(before)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judged += len(packets)
	return packets
}

func (p *probe) violations(packets []packet) []violation {
	var all []violation
	for i, k := range packets {
		if !p.wrong(k) {
			continue
		}
		if i == 0 || !p.wrong(packets[i-1]) {
			all = append(all, violation{probe: p})
		}
		last := &all[len(all)-1]
		last.packets = append(last.packets, k)
	}
	return all
}

func (v violation) String() string {
	first, last := v.packets[0], v.packets[len(v.packets)-1]
	what := "LOST (request)"
	switch {
	case v.probe.mode == forbidden:
		what = "PASSED"
	case first.err != nil:
		what = fmt.Sprintf("LOST (%v)", first.err)
	case v.probe.mode == tcpFlow:
		what = "LOST"
	case first.arrived:
		what = "LOST (reply)"
	}
	return fmt.Sprintf("%s: %d from %s for %v: %s", what, len(v.packets), first.sent.Format(clock), last.sent.Sub(first.sent).Round(time.Millisecond), v.probe)
}

// awaitLatest waits until the latest packet of each probe is as wanted. Earlier packets are not judged.
func (r *prober) awaitLatest(ctx context.Context, wanted func(*probe, packet) bool) error {
	return sandbox.Wait{Timeout: 30 * time.Second, Interval: 200 * time.Millisecond}.Poll(ctx, func() error {
		before := time.Now().Add(-inFlight)
		var errs []error
		for _, p := range r.probes {
			if packets := p.pending(before); len(packets) == 0 || !wanted(p, packets[len(packets)-1]) {
				errs = append(errs, errors.New(p.String()))
			}
		}
		if len(errs) > 0 {
			return fmt.Errorf("%d of %d probes, among them:\n%w", len(errs), len(r.probes), errors.Join(errs[:min(len(errs), 40)]...))
		}
		for _, p := range r.probes {
			p.take(before)
		}
		return nil
	})
}

// totals counts the judged packets.
type totals struct{ allowed, lost, lostByBIRD, forbidden, passed int }

// judge reports the violations since its previous call.
func (s *scenario) judge(ctx context.Context) {
	before := time.Now().Add(-inFlight)
	// The packets that are still unanswered after the timeout are reported below.
	sandbox.Wait{Timeout: 3 * time.Second, Interval: 200 * time.Millisecond}.Reached(func() bool {
		return ctx.Err() != nil || !slices.ContainsFunc(s.probes.probes, func(p *probe) bool {
			return p.mode != forbidden && slices.ContainsFunc(p.pending(before), p.wrong)
		})
	})
	var all []violation
	gaps := sync.OnceValue(s.birdGaps)
	for _, p := range s.probes.probes {
		packets := p.take(before)
		sent, wrong := &s.totals.allowed, &s.totals.lost
		if p.mode == forbidden {
			sent, wrong = &s.totals.forbidden, &s.totals.passed
		}
		*sent += len(packets)
		for _, v := range p.violations(packets) {
			if v.lostByBIRD(gaps()) {
				s.totals.lostByBIRD += len(v.packets)
				s.log.printf("%s; Calico's BIRD was replacing the route", v)
				continue
			}
			*wrong += len(v.packets)
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b violation) int { return a.packets[0].sent.Compare(b.packets[0].sent) })
	const shown = 20
	for i, v := range all {
		report := s.fail
		if i >= shown {
			report = s.log.detail
		}
		report("%s; during %s", v, s.log.during(v.packets[0].sent))
	}
	if len(all) > shown {
		s.fail("%d more violations are in timeline.txt", len(all)-shown)
	}
}
