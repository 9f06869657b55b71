package table

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/flows"
)

func address(net byte, i int) netip.Addr {
	return netip.AddrFrom4([4]byte{net, byte(i >> 16), byte(i >> 8), byte(i)})
}

// TestFlood checks that a flood keeps the table small, loses no count, and leaves room for other flows.
func TestFlood(t *testing.T) {
	const pods, outside, n = 10, 100, 100_000
	local := address(pods, 1)
	tcp := func(port int) flows.Port { return flows.Port{Protocol: 6, Number: uint16(port)} }
	to := func(dest netip.Addr, port int) flows.Key {
		return flows.Key{Source: local, SourceID: 1, Dest: dest, Port: tcp(port), Verdict: 1}
	}
	from := func(source netip.Addr, port int) flows.Key {
		return flows.Key{Source: source, Dest: local, DestID: 1, Port: tcp(port), Verdict: 1}
	}
	for name, flood := range map[string]func(i int) flows.Key{
		"port scan":         func(i int) flows.Key { return to(address(pods, 2), 100+i%60_000) },
		"cluster scan":      func(i int) flows.Key { return to(address(pods, i/100), 100+i%100) },
		"internet scan":     func(i int) flows.Key { return to(address(outside, i+9), 80) },
		"spoofed sources":   func(i int) flows.Key { return from(address(outside, i+9), 80) },
		"sources and ports": func(i int) flows.Key { return from(address(outside, i+9), i) },
		"pool addresses":    func(i int) flows.Key { return from(address(pods, i+9), i) },
		"verdicts": func(i int) flows.Key {
			return flows.Key{Source: local, SourceID: 1, Dest: local, Verdict: flows.ID(i + 9)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			table := New()
			table.SetPools([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
			add := func(key flows.Key, answered bool) {
				table.Add(&flows.Row{Key: key, Counters: flows.Counters{Started: 1}, Answered: answered, First: 1, Owned: 1, Last: 1}, &flows.Verdict{})
			}
			regular, denial := from(address(outside, 1), 80), from(address(pods, 3), 22)
			denial.Denied = true
			add(regular, true)
			table = table.Next()
			for i := range n {
				add(flood(i), false)
			}
			kept := map[flows.Key]bool{regular: false, denial: false, to(address(pods, 2), 80): true, from(address(outside, 2), 80): true}
			for key, answered := range kept {
				add(key, answered)
			}
			s := table.Segment()
			var total, summarized uint64
			for _, r := range s.Rows {
				if total += r.Started; r.Port.Other || r.Source.IsUnspecified() || r.Dest.IsUnspecified() {
					summarized += r.Started
				}
				if s.Verdicts[r.Verdict] == nil {
					t.Fatalf("%+v has no verdict", r)
				}
			}
			if len(s.Rows) > 16_000 || len(s.Verdicts) > len(s.Rows) || total != uint64(n+len(kept)) {
				t.Errorf("%d rows and %d verdicts have %d connections", len(s.Rows), len(s.Verdicts), total)
			}
			if len(s.Gaps) != 1 || s.Gaps[0].Kind != flows.Summarized || s.Gaps[0].Count != summarized {
				t.Errorf("%d connections are summarized, but the gaps are %v", summarized, s.Gaps)
			}
			for key := range kept {
				if !slices.ContainsFunc(s.Rows, func(r flows.Row) bool { return r.Key == key }) {
					t.Errorf("the flood has displaced %+v", key)
				}
			}
		})
	}
}
