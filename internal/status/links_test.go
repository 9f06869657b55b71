package status

import (
	"fmt"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	lossSince   = time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)
	lossyToR    = LinkCause{Kind: CauseRouter, Place: "10.0.1.1", Direction: DirectionBoth, Router: netip.MustParseAddr("10.0.1.1")}
	lossyUplink = LinkCause{Kind: CauseUplink, Place: "n1/eth1", Direction: DirectionIn, Node: "n1", Interface: "eth1", Router: lossyToR.Router}
)

func lossAt(loss float64, causes ...LinkCause) LinkFault {
	return LinkFault{LinkCause: causes[0], Alternatives: causes[1:], Loss: loss, MinSize: 200, Since: lossSince}
}

func lossySpine(hop string) LinkCause {
	return LinkCause{Kind: CauseRouter, Place: "fabric", Direction: DirectionBoth, Hops: []netip.Addr{netip.MustParseAddr(hop)}}
}

func TestLinkFaultText(t *testing.T) {
	f := LinkFault{
		LinkCause: lossyUplink, Alternatives: []LinkCause{lossyToR}, Loss: 0.0312, MinSize: 1402, LargeOnly: true, Family: "IPv6",
		Since: lossSince, Counters: map[string]uint64{"rx_crc_errors": 12}, NotLeft: "it is the last one",
	}
	const want = "one of 2 places loses 3.1 % of large IPv6 packets to n1 since 2026-05-04T03:02:01Z; " +
		"smallest lost packet 1402 bytes; the cause is uplink eth1 of n1 to router 10.0.1.1, or router 10.0.1.1; rx_crc_errors +12; not left: it is the last one"
	st := Status{Links: &Links{Faults: []LinkFault{f}, Uplinks: []Uplink{{Interface: "eth1", In: ProbeCount{5000, 1}, RoundTrip: 260 * time.Microsecond}}}}
	for _, r := range []Row{{"Packet loss", want}, {"Uplink", "eth1: no probes out, < 0.1 % loss in, round trip 0.3 ms"}} {
		if !slices.Contains(st.Rows(), r) {
			t.Errorf("%q lacks %q", st.Rows(), r)
		}
	}
}

func TestMergeLinkFaults(t *testing.T) {
	type reports = map[string][]LinkFault
	for want, byNode := range map[string]reports{
		"router fabric [10.9.0.1 10.9.0.3] +0 0.02 [n1 n2 n3]": {
			"n1": {lossAt(0.09, lossySpine("10.9.0.3"))}, "n2": {lossAt(0.01, lossySpine("10.9.0.1"))}, "n3": {lossAt(0.02, lossySpine("10.9.0.1"))},
		},
		"router fabric [10.9.0.1] +0 0.02 [n1 n2]": {
			"n1": {lossAt(0.02, LinkCause{Kind: CausePath, Place: "fabric"})}, "n2": {lossAt(0.02, lossySpine("10.9.0.1"))},
		},
		"router 10.0.1.1 [] +0 0.02 [n1 n2]": {"n1": {lossAt(0.05, lossyUplink, lossyToR)}, "n2": {lossAt(0.02, lossyToR)}},
		"uplink n1/eth1 [] +1 0.05 [n1 n2]":  {"n1": {lossAt(0.05, lossyUplink, lossyToR)}, "n2": {lossAt(0.02, lossyToR, lossyUplink)}},
		"uplink n1/eth1 [] +0 0.2 [n1]; router 10.0.1.1 [] +0 0.02 [n2]": {
			"n1": {lossAt(0.2, lossyUplink)}, "n2": {lossAt(0.02, lossyToR)},
		},
	} {
		var got []string
		for _, f := range MergeLinkFaults(byNode) {
			got = append(got, fmt.Sprintf("%s %s %v +%d %v %v", f.Kind, f.Place, f.Hops, len(f.Alternatives), f.Loss, f.ReportedBy))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLinkMetrics(t *testing.T) {
	l := &Links{
		Uplinks: []Uplink{{Interface: "eth1", In: ProbeCount{1000, 50}, Left: lossSince}},
		// Two series with the same labels would fail the scrape.
		Faults: []LinkFault{lossAt(0.05, lossyUplink, lossyToR), lossAt(0.02, lossySpine("10.9.0.1")), lossAt(0.01, lossySpine("10.9.1.1"))},
	}
	for i := range 100 {
		l.Faults = append(l.Faults, lossAt(0.01, LinkCause{Kind: CausePath, Place: fmt.Sprint(i)}))
	}
	rec := httptest.NewRecorder()
	NewServer(Config{Read: func() Status { return Status{Links: l} }}).handler().ServeHTTP(rec, httptest.NewRequest("GET", "/metrics", nil))
	for text, want := range map[string]int{
		`{cause="uplink n1/eth1",exact="false",fault="router 10.0.1.1 or uplink n1/eth1"} 0.05`: 1,
		`{cause="the fabric",exact="true",fault="the fabric"} 0.02`:                             1,
		`causeway_link_fault_loss_ratio{`:                                                       maxFaultSeries,
		`causeway_uplink_loss_ratio{direction="in",interface="eth1"} 0.05`:                      1,
		`causeway_uplink_loss_ratio{direction="out"`:                                            0,
		`causeway_uplink_left{interface="eth1"} 1`:                                              1,
		`causeway_warnings 0`: 1,
	} {
		if got := strings.Count(rec.Body.String(), text); got != want {
			t.Errorf("%s occurs %d times, want %d", text, got, want)
		}
	}
}

func TestLinkThrottle(t *testing.T) {
	var throttle linkThrottle
	for _, step := range []struct {
		at    time.Duration
		fault LinkFault
		want  float64
	}{
		{0, lossAt(0.01, lossyUplink), 0.01},
		{9 * time.Second, lossAt(0.02, lossyUplink), 0.01},
		{10 * time.Second, lossAt(0.03, lossyUplink), 0.03},
		{11 * time.Second, lossAt(0.04, lossyToR), 0.04},
	} {
		got := throttle.apply(LinkOutline{Faults: []LinkFault{step.fault}}, lossSince.Add(step.at))
		if got.Faults[0].Loss != step.want {
			t.Errorf("at %v: %v, want a loss of %v", step.at, got, step.want)
		}
	}
}

func TestLinkProbesRoute(t *testing.T) {
	s := NewServer(Config{ProbeLinks: func(time.Duration) error { return nil }})
	for duration, want := range map[string]int{"90s": 200, "0": 200, "-1s": 400, "": 400, "soon": 400} {
		if got := code(s, "PUT", "/link-probes?duration="+duration); got != want {
			t.Errorf("duration %q: status %d, want %d", duration, got, want)
		}
	}
}
