package fabric

import (
	"testing"

	"github.com/causeway-net/causeway/flows"
)

func TestMapNames_Slow(t *testing.T) {
	w := shop()
	add := func(to, chains string, decisions ...flows.Decision) *flows.Row {
		r, v := w.add("shop/web", to, 443, 5, decisions...), &flows.Verdict{Decisions: decisions, DNS: flows.DNS{Chains: chains, Read: true}}
		r.Verdict = flows.IDOf(v)
		w.segment.Verdicts[r.Verdict] = v
		return r
	}
	add("198.51.100.1", "api.example.org edge.cdn.test")
	add("192.168.7.1", "api.example.org")
	add("198.51.100.1", "api.example.org", dbRule(1)).Expiry = 12
	add("198.51.100.2", "a.example.com,b.example.com,c.example.com,d.example.com")
	b := w.show(t, "")
	b.click("#views a:last-child")
	b.checkMap("map-names")
	b.searchMap("d.example.com")
	b.wantBoxes("a.example.com, b.example.com, c.example.com, d.example.com", "shop/web")
	b.searchMap("api.example.org")
	b.wantBoxes("api.example.org", "shop/web")
	b.click(labelOf("Denied: shop/web → api.example.org"))
	b.awaitText("#map-edge", "198.51.100.1", "the DNS name expired 12s before")
}
