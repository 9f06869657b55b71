package gobgp

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestFastPathRandom checks that the import policy gives the same verdicts and attributes with and without the fast
// path. It uses random filters and routes from every type of peer.
func TestFastPathRandom(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	addr := netip.MustParseAddr
	all, passed, short := 0, 0, 0
	for round := range 40 {
		w := newGenerator(rand.New(rand.NewPCG(seed, uint64(round))), false)
		// Add prefixes that no built-in statement matches. Some are adjacent to prefixes that are matched.
		for _, p := range []string{"20.0.0.0/8", "10.24.0.0/14", "10.18.0.0/25", "10.18.0.0/24", "10.9.0.0/16", "10.9.0.1/32"} {
			w.nets = append(w.nets, netip.MustParsePrefix(p))
		}
		s := fastPathSpeaker(w)
		for i := range s.Peers {
			s.Peers[i].Filters = pick(w, []string{"", "a", "b", "a,b", "b,none"})
		}
		c := classify(&s)
		policy := func(c classes) []compiledStatement {
			sets, imports := c.filters.addFilters(importPolicy(1, c))
			return newEvaluator(sets, &api.Policy{Name: "none"}, imports).imports
		}
		with := policy(c)
		c.filters.fastPath = fastPath{}
		without := policy(c)
		communities := []string{"1:1", "1:2", gracefulShutdown, "65535:65282", shared, tagDecided, tagPartial, tagSlowPath}
		large := []string{"1:1:1", localOnlyMark, transitMark, tagAccepted, tagPriority + "512"}
		for range 200 {
			bits := w.IntN(33)
			prefix, _ := pick(w, []netip.Addr{addr("10.16.7.1"), addr("10.16.7.2"), addr("10.16.9.9"), addr("10.17.3.0"), addr("10.18.0.0"), addr("10.24.0.0"), addr("10.9.0.1"), addr("20.1.2.3")}).Prefix(bits)
			p := &s.Peers[w.IntN(len(s.Peers))]
			a := policyRoute{prefix: prefix, peer: p.Addr, from: routeTypeOf(p), hop: pick(w, w.hops), path: some(w, w.asns, 2), community: some(w, communities, 2), large: some(w, large, 1)}
			b, input := a, a
			yes, by := evaluate(with, &a)
			want, wantBy := evaluate(without, &b)
			why, _ := reason(by, false, yes)
			wantWhy, filter := reason(wantBy, false, want)
			b.community = slices.DeleteFunc(slices.Clone(b.community), func(c string) bool { return c == tagSlowPath }) // the peer sent this tag
			// It does not matter which built-in statement accepts the route.
			if yes != want || yes && !sameAttributes(a, b) || why != wantWhy && (!yes || filter) {
				t.Fatalf("round %d, peer %s with %q: %+v: %v %+v by %q, without the fast path %v %+v by %q\nfilters %+v", round, p.Addr, p.Filters, input, yes, a, by, want, b, wantBy, s.Filters)
			}
			all++
			if yes {
				passed++
			}
			if by != wantBy {
				short++
			}
		}
	}
	t.Logf("%d routes, %d accepted, %d on the fast path", all, passed, short)
	if passed == 0 || passed == all || short == 0 {
		t.Error("the random routes do not cover acceptance, rejection and the fast path")
	}
}

// fastPathSpeaker returns a speaker with every type of peer, and with prefixes for every built-in import statement.
func fastPathSpeaker(w *generator) bgp.Speaker {
	addr := netip.MustParseAddr
	return bgp.Speaker{
		ASN: ownASN, Own: []netip.Addr{addr("10.16.7.1")}, Near: []netip.Addr{addr("10.16.7.2"), addr("10.9.0.1")}, Links: w.links(), Priority4: 1024,
		Filters: []model.BGPFilter{w.filter("a"), w.filter("b")},
		Peers: []bgp.Peer{
			{Addr: addr("192.0.2.1"), ASN: 65001, LocalASN: ownASN}, {Addr: addr("192.0.2.2"), ASN: ownASN, LocalASN: ownASN},
			{Addr: addr("192.0.2.3"), ASN: 65002, LocalASN: ownASN, Node: "n"}, {Addr: addr("192.0.2.4"), ASN: ownASN, LocalASN: ownASN, Node: "m"},
			{Addr: addr("192.0.2.5"), ASN: 65003, LocalASN: ownASN, Workload: "p"},
		},
		Exchange: &bgp.Exchange{
			Inside:  []netip.Prefix{netip.MustParsePrefix("10.17.0.0/16")},
			Toward:  []bgp.Range{{Prefix: w.nets[4]}, {Prefix: w.nets[0], Max: 8}, {Prefix: netip.MustParsePrefix("10.16.0.0/13"), Max: 24}, {Prefix: netip.MustParsePrefix("10.16.7.0/24"), Max: 32}},
			Routers: w.hops[:1],
		},
	}
}

func sameAttributes(a, b policyRoute) bool {
	sorted := func(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }
	return slices.Equal(a.path, b.path) && slices.Equal(sorted(a.community), sorted(b.community)) && slices.Equal(sorted(a.large), sorted(b.large))
}

// TestNestedPrefixes checks that a prefix set matches the union of its entries, even if a longer prefix has a smaller
// maximum length than a prefix that contains it.
func TestNestedPrefixes(t *testing.T) {
	spans := []span{{"10.0.0.0/16", 32}, {"10.0.1.0/24", 24}, {"10.0.0.0/8", 8}, {"10.0.1.128/25", 32}, {"2001:db8::/32", 48}, {"0.0.0.0/0", 0}}
	sets := prefixSets("x", spans)
	if len(sets) != 2 || sets[0].Name != "x-ipv4" || sets[1].Name != "x-ipv6" {
		t.Fatalf("sets %v", sets)
	}
	for prefix, want := range map[string]bool{
		"10.0.1.0/28": true, "10.0.1.128/26": true, "10.0.0.0/16": true, "10.0.0.0/12": false, "10.0.0.0/8": true, "10.1.0.0/16": false,
		"0.0.0.0/0": true, "11.0.0.0/8": false, "2001:db8:1::/48": true, "2001:db8:1::/64": false,
	} {
		p := netip.MustParsePrefix(prefix)
		if got := spansOf(sets[map[bool]int{true: 1}[p.Addr().Is6()]]).contains(p); got != want {
			t.Errorf("%s: %v, want %v", p, got, want)
		}
	}
}

// TestLookups counts the prefix set lookups for a route from a router. It also checks that the fast path never accepts
// the node's own address.
func TestLookups(t *testing.T) {
	in := func(accept bool, cidr string) model.FilterRule {
		return model.FilterRule{Accept: accept, CIDR: netip.MustParsePrefix(cidr), Match: model.FilterIn}
	}
	outside := in(true, "20.0.0.0/8")
	outside.Match = model.FilterNotIn
	for name, c := range map[string]struct {
		rule     model.FilterRule
		route    string
		accepted bool
		lookups  int // 0 means not checked
	}{
		"rejected by the rule":              {in(false, "20.0.0.0/8"), "20.1.2.0/24", false, 1},
		"passed by the rule":                {in(false, "21.0.0.0/8"), "20.1.2.0/24", true, 2},
		"accepted far from the cluster":     {in(true, "20.0.0.0/8"), "20.1.2.0/24", true, 1},
		"accepted with the whole family":    {in(true, "0.0.0.0/0"), "20.1.2.0/24", true, 1},
		"the own address, with the family":  {in(true, "0.0.0.0/0"), "10.16.7.1/32", false, 0},
		"the own address, with its subnet":  {in(true, "10.16.7.0/24"), "10.16.7.1/32", false, 0},
		"the own address, by itself":        {in(true, "10.16.7.1/32"), "10.16.7.1/32", false, 0},
		"the own address, outside of a net": {outside, "10.16.7.1/32", false, 0},
	} {
		s := fastPathSpeaker(newGenerator(rand.New(rand.NewPCG(1, 1)), false))
		s.Filters, s.Peers[0].Filters = []model.BGPFilter{{Name: "a", ImportV4: []model.FilterRule{c.rule}}}, "a"
		classes := classify(&s)
		sets, imports := classes.filters.addFilters(importPolicy(1, classes))
		policy := newEvaluator(sets, &api.Policy{Name: "none"}, imports).imports
		lookups := 0
		for i, x := range imports.Statements {
			if x.Conditions.GetPrefixSet() != nil { // GoBGP evaluates the prefix condition first
				policy[i].conditions = slices.Insert(policy[i].conditions, 0, func(*policyRoute) bool { lookups++; return true })
			}
		}
		accepted, by := evaluate(policy, &policyRoute{prefix: netip.MustParsePrefix(c.route), peer: s.Peers[0].Addr, from: routeTypeOf(&s.Peers[0])})
		if accepted != c.accepted || c.lookups != 0 && lookups != c.lookups {
			t.Errorf("%s: accepted %v by %q after %d lookups, want %v after %d", name, accepted, by, lookups, c.accepted, c.lookups)
		}
	}
}
