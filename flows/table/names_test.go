package table

import (
	"fmt"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// TestNames floods ten periods, and merges them as the store does. Two other names first appear after the flood.
func TestNames(t *testing.T) {
	const periods, each = 10, 1000
	for title, c := range map[string]struct {
		format    string
		addresses int
		want      string // has most connections
		keeps     bool   // the source's other name
	}{
		"rotating addresses":       {"s3.example.org%.0s", 1 << 20, "s3.example.org", true},
		"subdomains, one address":  {"%s.r.example.org", 1, "*.r.example.org", true},
		"subdomains and addresses": {"%s.r.example.org", 1 << 20, "*.r.example.org", true},
		"CNAME targets":            {"www.r.example.org %s.cdn.test", 1, "www.r.example.org", true},
		"two random labels":        {"a.%s.example.com", 50, "*.example.com", true},
		"crawler":                  {"%s.test", 1 << 20, "other addresses", false},
	} {
		t.Run(title, func(t *testing.T) {
			history := New()
			for period := range periods {
				table := New()
				add := func(source, dest int, chain string) {
					v := &flows.Verdict{DNS: flows.NewDNS(domain.Names(chain))}
					key := flows.Key{Source: address(10, source), SourceID: flows.ID(source), Dest: address(100, dest), Port: flows.Port{Protocol: 6, Number: 443}, Verdict: flows.IDOf(v)}
					table.Add(&flows.Row{Key: key, Counters: flows.Counters{Started: 1}}, v)
					table.Add(&flows.Row{Key: key, Answered: true}, v)
				}
				for i := period * each; i < (period+1)*each; i++ {
					add(1, i%c.addresses, fmt.Sprintf(c.format, fmt.Sprint("n", i)))
				}
				if period == periods-1 {
					add(1, 0, "api.example.org")
					add(2, 0, "neighbour.r.example.org")
				}
				history.AddSegment(table.Segment())
			}
			s := history.Segment()
			s.Identities = map[flows.ID]*flows.Identity{1: {Name: "a"}, 2: {Name: "b"}}
			started, total := map[string]uint64{}, uint64(0)
			for _, f := range flows.Merge(flows.Join([]*flows.Segment{s}, flows.Directory{}).Records) {
				if f.Port.Number == 443 {
					started[f.Dest.Title()], total = f.Started, total+f.Started
				}
			}
			if total != periods*each+2 || started[c.want] < total*8/10 || len(s.Rows) > 2500 || len(s.Verdicts) > 800 {
				t.Errorf("%d of %d connections have the name, in %d rows with %d verdicts", started[c.want], total, len(s.Rows), len(s.Verdicts))
			}
			if started["neighbour.r.example.org"] != 1 || c.keeps && started["api.example.org"] != 1 {
				t.Error("the flood has displaced another name")
			}
		})
	}
}
