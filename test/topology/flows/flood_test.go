package flows

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestLongFlood sends a port scan and a flood to n2 (antrea#7198).
func TestLongFlood(t *testing.T) {
	c := up(t)
	c.start(t)
	c.n2.follow(t) // the agent then keeps a second table
	customer := route{from: c.outside, source: public, to: c.n2.server, port: c.port()}
	earlier := route{from: c.n1.client, to: c.n2.server, port: c.port()}.request(t)
	customer.request(t)
	before := c.n2.memory(t)

	const size = 60_000
	scanner := c.n1.addPod(t, "front", "scanner")
	c.flood(t, scanner, size, func(i int) (from, to netip.AddrPort) {
		return from, netip.AddrPortFrom(c.n2.server.Address(true), uint16(3000+i))
	})
	sh(t, c.outside, "ip route add local 198.18.0.0/16 dev lo")
	c.flood(t, c.outside, size, func(i int) (from, to netip.AddrPort) {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}), 0), netip.AddrPortFrom(c.n2.server.Address(false), customer.port)
	})
	grown := c.n2.memory(t) - before
	if t.Logf("the agent grew by %d KiB", grown); grown > 30<<10 {
		t.Error("want at most 30 MiB")
	}

	report, started := c.report(t), uint64(0)
	for _, r := range report.Records {
		if r.Node == "n2" && (r.Source.Name == "scanner" || r.Port.Number == customer.port) {
			started += r.Started
		}
	}
	if want := uint64(2*size + 2); started != want || len(report.Records) > 2000 || count(gaps(report, c.n2, flows.Summarized)) < size {
		t.Errorf("%d of %d connections in %d records; gaps: %v", started, want, len(report.Records), report.Gaps)
	}
	if samples := c.n2.flowMetrics(t); len(samples) > 30 {
		t.Errorf("%d metrics: %v", len(samples), samples)
	}
	t.Run("real flows stay", func(t *testing.T) {
		c.expect(t, earlier, c.n1.src(clientToServer), c.n2.dst(clientToServer))
		c.betweenPods(t, c.n1, c.n2)
	})
	t.Run("real clients of the flooded port keep their addresses", func(t *testing.T) {
		customer.source[0] = netip.MustParseAddr("198.18.255.1")
		customer.request(t)
		for _, a := range []netip.Addr{public[0], customer.source[0]} {
			if !slices.ContainsFunc(c.records(t, customer.port), func(r flows.Record) bool { return slices.Contains(r.Source.Addresses, a) }) {
				t.Errorf("no record has %s", a)
			}
		}
	})
}

// flood sends SYNs to closed ports, as fast as n2 reads their events.
func (c *cluster) flood(t *testing.T, from traffic.Space, size int, ends func(int) (from, to netip.AddrPort)) {
	for first := 0; first < size; first += batchSize {
		must(t, from.Do(func() (err error) {
			for i := first; i < first+batchSize && err == nil; i++ {
				err = sendSYN(ends(i))
			}
			return err
		}))
		c.n2.awaitRead(t)
	}
}

// memory returns the agent's anonymous resident memory in KiB.
func (n *node) memory(t *testing.T) (kib int) {
	pid, err := n.Daemon("agent").PID(t.Context())
	must(t, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(rest, &kib)
	must(t, err)
	return kib
}
