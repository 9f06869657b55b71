package table

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestBusyPortWithRandomClients checks that each client of a public port is in a row, also after the segments are merged.
func TestBusyPortWithRandomClients(t *testing.T) {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var clients []netip.Addr
	merged := New()
	for range 3 {
		table := New()
		table.SetPools([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
		for range 5000 {
			client := address(byte(100+random.IntN(20)), random.IntN(1<<24))
			clients = append(clients, client)
			key := flows.Key{Source: client, Dest: address(10, 1), DestID: 1, Port: flows.Port{Protocol: 6, Number: 443}, Verdict: 1}
			table.Add(&flows.Row{Key: key, Counters: flows.Counters{Established: 1}, Answered: true}, &flows.Verdict{})
		}
		merged.AddSegment(table.Segment())
	}
	s := merged.Segment()
	var prefixes []netip.Prefix
	var total uint64
	for _, r := range s.Rows {
		total += r.Established
		if r.Source.IsUnspecified() {
			prefixes = append(prefixes, s.Verdicts[r.Verdict].Range)
		} else {
			prefixes = append(prefixes, netip.PrefixFrom(r.Source, 32))
		}
	}
	if len(s.Rows) > 2000 || total != uint64(len(clients)) {
		t.Errorf("%d rows have %d connections", len(s.Rows), total)
	}
	for _, client := range clients {
		if !slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(client) && p.Bits() >= 8 }) {
			t.Fatalf("no row has %s", client)
		}
	}
}
