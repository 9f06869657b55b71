package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// inFlight is the age after which a forbidden packet that has not arrived counts as dropped.
const inFlight = 300 * time.Millisecond

// violation is a series of consecutive packets of one probe that were lost, or that passed although forbidden.
type violation struct {
	probe   *traffic.Probe
	packets []traffic.Packet
}

func isWrong(p *traffic.Probe, k traffic.Packet) bool {
	if isForbidden(p) {
		return k.Arrived
	}
	return !k.Answered
}

func violations(p *traffic.Probe, packets []traffic.Packet) []violation {
	var all []violation
	for i, k := range packets {
		if !isWrong(p, k) {
			continue
		}
		if i == 0 || !isWrong(p, packets[i-1]) {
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
	case isForbidden(v.probe):
		what = "PASSED"
	case first.Err != nil:
		what = fmt.Sprintf("LOST (%v)", first.Err)
	case v.probe.Mode == tcpFlow:
		what = "LOST"
	case first.Arrived:
		what = "LOST (reply)"
	}
	return fmt.Sprintf("%s: %d from %s for %v: %s", what, len(v.packets), first.Sent.Format(clock), last.Sent.Sub(first.Sent).Round(time.Millisecond), v.probe)
}

// awaitLatest waits until the latest packet of each probe is as wanted. Earlier packets are not judged.
func awaitLatest(ctx context.Context, probes []*traffic.Probe, wanted func(*traffic.Probe, traffic.Packet) bool) error {
	return sandbox.Wait{Timeout: 30 * time.Second, Interval: 200 * time.Millisecond}.Poll(ctx, func() error {
		before := time.Now().Add(-inFlight)
		var errs []error
		for _, p := range probes {
			if packets := p.Packets(before); len(packets) == 0 || !wanted(p, packets[len(packets)-1]) {
				errs = append(errs, errors.New(p.String()))
			}
		}
		if len(errs) > 0 {
			return fmt.Errorf("%d of %d probes, among them:\n%w", len(errs), len(probes), errors.Join(errs[:min(len(errs), 40)]...))
		}
		for _, p := range probes {
			p.Take(before)
		}
		return nil
	})
}

// totals counts the judged packets.
type totals struct{ allowed, lost, lostByBIRD, forbidden, passed int }

// judge reports the violations since its previous call.
func (s *scenario) judge(ctx context.Context) {
	before := time.Now().Add(-inFlight)
	s.prober.Settle(ctx, before, 3*time.Second, s.probes...)
	var all []violation
	gaps := sync.OnceValue(s.birdGaps)
	for _, p := range s.probes {
		packets := p.Take(before)
		sent, wrong := &s.totals.allowed, &s.totals.lost
		if isForbidden(p) {
			sent, wrong = &s.totals.forbidden, &s.totals.passed
		}
		*sent += len(packets)
		for _, v := range violations(p, packets) {
			if v.lostByBIRD(gaps()) {
				s.totals.lostByBIRD += len(v.packets)
				s.log.printf("%s; Calico's BIRD was replacing the route", v)
				continue
			}
			*wrong += len(v.packets)
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b violation) int { return a.packets[0].Sent.Compare(b.packets[0].Sent) })
	const shown = 20
	for i, v := range all {
		report := s.fail
		if i >= shown {
			report = s.log.detail
		}
		report("%s; during %s", v, s.log.during(v.packets[0].Sent))
	}
	if len(all) > shown {
		s.fail("%d more violations are in timeline.txt", len(all)-shown)
	}
}
