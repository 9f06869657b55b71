package flows

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
)

func (n *node) segments(ctx context.Context) ([]*flows.Segment, error) {
	return query.Segments(ctx, n.Path(socket), url.Values{"since": {"1h"}})
}

// report joins the records of all nodes.
func (c *cluster) report(t *testing.T) *flows.Report {
	t.Helper()
	var all []*flows.Segment
	for _, n := range c.nodes {
		segments, err := n.segments(t.Context())
		must(t, err)
		all = append(all, segments...)
	}
	report := flows.Join(all, flows.Directory{})
	for _, r := range report.Records { // antrea#1417
		if r.First.Before(c.began) || r.Last.Before(r.First) || r.Last.After(time.Now()) {
			t.Fatalf("%s lasts from %s to %s, but the lab started at %s", describe(r), r.First, r.Last, c.began)
		}
	}
	return report
}

// records returns the records with these destination ports.
func (c *cluster) records(t *testing.T, ports ...uint16) []flows.Record {
	t.Helper()
	return slices.DeleteFunc(c.report(t).Records, func(r flows.Record) bool { return r.Port.ICMP() || !slices.Contains(ports, r.Port.Number) })
}

// describe returns a record's key without the family and the port. It omits the decisions of endpoints without policy.
func describe(r flows.Record) string {
	text := fmt.Sprintf("%s %s %s > %s", r.Node, r.Reporter, r.Source.Title(), r.Dest.Title())
	if r.Service.Address.IsValid() {
		text += " DNAT"
	}
	if r.SNAT {
		text += " SNAT"
	}
	if r.Denied {
		text += " DENIED"
	}
	for _, d := range r.Decisions {
		if d.Reason != flows.ByDefault || d.Denied {
			text += ", " + d.String()
		}
	}
	return text
}

// clientToServer names the ends of most connections.
const clientToServer = "front/client > back/server"

func (n *node) src(text string) string { return n.Name() + " Src " + text }
func (n *node) dst(text string) string { return n.Name() + " Dst " + text }
func (n *node) fwd(text string) string { return n.Name() + " Fwd " + text }

// expect waits until the port has exactly these records, with one connection in each family for each mention.
func (c *cluster) expect(t *testing.T, port uint16, lines ...string) []flows.Record {
	t.Helper()
	return c.expectAs(t, describe, port, lines...)
}

func (c *cluster) expectAs(t *testing.T, describe func(flows.Record) string, port uint16, lines ...string) (records []flows.Record) {
	t.Helper()
	want := map[string][2]uint64{}
	for _, line := range lines {
		want[line] = [2]uint64{want[line][0] + 1, want[line][1] + 1}
	}
	wait.Eventually(t, func() string {
		records = c.records(t, port)
		got := map[string][2]uint64{}
		for _, r := range records {
			started := got[describe(r)]
			started[family(r)] += r.Started
			got[describe(r)] = started
		}
		return difference(fmt.Sprint("IPv4 and IPv6 connections to port ", port), got, want)
	})
	return records
}

func family(r flows.Record) int {
	if r.IPv6 {
		return 1
	}
	return 0
}

// difference returns "" for equal maps.
func difference[K, V comparable](what string, got, want map[K]V) string {
	if maps.Equal(got, want) {
		return ""
	}
	list := func(m map[K]V) string {
		var lines []string
		for k, v := range m {
			lines = append(lines, fmt.Sprintf("\n\t%+v: %+v", k, v))
		}
		slices.Sort(lines)
		return strings.Join(lines, "")
	}
	return what + ":" + list(got) + "\nwant:" + list(want)
}

func totalsOf(c flows.Counters) totals {
	return totals{c.Started, c.Packets, c.Bytes, c.ReplyPackets, c.ReplyBytes}
}

// byReporter sums records by node and reporter, as in "n1 Src".
func byReporter(records []flows.Record) map[string]map[class]totals {
	out := map[string]map[class]totals{}
	for _, r := range records {
		reporter, k := r.Node+" "+string(r.Reporter), class{r.IPv6, r.Port.Protocol, r.Port.Number}
		if out[reporter] == nil {
			out[reporter] = map[class]totals{}
		}
		out[reporter][k] = out[reporter][k].plus(totalsOf(r.Counters))
	}
	return out
}

// agree waits until each reporter has the capture's connections, packets and bytes.
func (c *cluster) agree(t *testing.T, seen *capture) {
	t.Helper()
	wait.Eventually(t, func() string {
		records := c.records(t, seen.ports...)
		if len(records) == 0 {
			return "no records"
		}
		for reporter, got := range byReporter(records) {
			if diff := difference(reporter, got, seen.read(t)); diff != "" {
				return diff
			}
		}
		return ""
	})
}

// check makes a request in each family, and compares its records with lines and with a capture.
func (c *cluster) check(t *testing.T, r route, lines ...string) []flows.Record {
	t.Helper()
	if r.port == 0 {
		r.port = c.port()
	}
	seen := startCapture(t, r.from, r.port)
	records := c.expect(t, r.request(t), lines...)
	c.agree(t, seen)
	return records
}

// betweenPods checks connections from the client of a to the server of b, and that they are one flow.
func (c *cluster) betweenPods(t *testing.T, a, b *node) {
	t.Helper()
	oneFlow(t, c.check(t, route{from: a.client, to: b.server}, a.src(clientToServer), b.dst(clientToServer)), false)
}

// oneFlow checks that the merged records count the connection of each family once.
func oneFlow(t *testing.T, records []flows.Record, denied bool) {
	t.Helper()
	if merged := flows.Merge(records); len(merged) != 1 || merged[0].Started != 2 || merged[0].Denied != denied {
		t.Errorf("want one flow with 2 connections and denied = %t: %+v", denied, merged)
	}
}

// gaps returns a node's gaps of some kinds.
func gaps(r *flows.Report, n *node, kinds ...flows.GapKind) []flows.Gap {
	return slices.DeleteFunc(slices.Clone(r.Gaps), func(g flows.Gap) bool { return g.Node != n.Name() || !slices.Contains(kinds, g.Kind) })
}

func count(gaps []flows.Gap) (sum uint64) {
	for _, g := range gaps {
		sum += g.Count
	}
	return sum
}

func covers(gaps []flows.Gap, at time.Time) bool {
	return slices.ContainsFunc(gaps, func(g flows.Gap) bool { return !at.Before(g.From) && !at.Truncate(time.Millisecond).After(g.To) })
}

// awaitGap waits until a node states a gap that includes a time.
func (c *cluster) awaitGap(t *testing.T, n *node, at time.Time, kinds ...flows.GapKind) {
	t.Helper()
	wait.Eventually(t, func() string {
		if r := c.report(t); !covers(gaps(r, n, kinds...), at) {
			return fmt.Sprintf("%s has no gap of the kinds %s at %s: %v", n, kinds, at, r.Gaps)
		}
		return ""
	})
}
