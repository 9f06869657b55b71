package gobgp

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// TestShortcut holds that the import policy decides and marks every route alike with its shortcut and
// without, whoever tells it, by random filters.
func TestShortcut(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	addr := netip.MustParseAddr
	all, passed, short := 0, 0, 0
	for round := range 40 {
		w := newWorld(rand.New(rand.NewPCG(seed, uint64(round))), false)
		// Rules for prefixes that no normal rule looks at, and for some that lie right beside those.
		for _, p := range []string{"20.0.0.0/8", "10.24.0.0/14", "10.18.0.0/25", "10.18.0.0/24", "10.9.0.0/16", "10.9.0.1/32"} {
			w.nets = append(w.nets, netip.MustParsePrefix(p))
		}
		s := concernedSpeaker(w)
		for i := range s.Peers {
			s.Peers[i].Filters = pick(w, []string{"", "a", "b", "a,b", "b,none"})
		}
		c := classify(&s)
		policy := func(c classes) []clause {
			sets, imports := c.filters.weave(importPolicy(1, c))
			return newJudge(sets, &api.Policy{Name: "none"}, imports).imports
		}
		with := policy(c)
		c.filters.shortcut = shortcut{}
		without := policy(c)
		communities := []string{"1:1", "1:2", gracefulShutdown, "65535:65282", shared, tagDecided, tagHalf, tagConcerned}
		large := []string{"1:1:1", hereMark, transitMark, tagAccepted, tagPriority + "512"}
		for range 200 {
			bits := w.IntN(33)
			prefix, _ := pick(w, []netip.Addr{addr("10.16.7.1"), addr("10.16.7.2"), addr("10.16.9.9"), addr("10.17.3.0"), addr("10.18.0.0"), addr("10.24.0.0"), addr("10.9.0.1"), addr("20.1.2.3")}).Prefix(bits)
			p := &s.Peers[w.IntN(len(s.Peers))]
			a := subject{prefix: prefix, peer: p.Addr, from: typeOf(p), hop: pick(w, w.hops), path: some(w, w.asns, 2), community: some(w, communities, 2), large: some(w, large, 1)}
			b, told := a, a
			yes, by := verdict(with, &a)
			want, wantBy := verdict(without, &b)
			why, _ := reason(by, false, yes)
			wantWhy, filter := reason(wantBy, false, want)
			b.community = slices.DeleteFunc(slices.Clone(b.community), func(c string) bool { return c == tagConcerned }) // the peer's own
			// Which of the normal rules accepts does not matter.
			if yes != want || yes && !sameAttributes(a, b) || why != wantWhy && (!yes || filter) {
				t.Fatalf("round %d, peer %s with %q: %+v: %v %+v by %q, without shortcut %v %+v by %q\nfilters %+v", round, p.Addr, p.Filters, told, yes, a, by, want, b, wantBy, s.Filters)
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
	t.Logf("%d routes, %d accepted, %d in a shorter way", all, passed, short)
	if passed == 0 || passed == all || short == 0 {
		t.Error("the routes do not tell the two policies apart")
	}
}

// concernedSpeaker has sessions of each kind, and prefixes that each of the normal rules looks at.
func concernedSpeaker(w *world) bgp.Speaker {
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

func sameAttributes(a, b subject) bool {
	sorted := func(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }
	return slices.Equal(a.path, b.path) && slices.Equal(sorted(a.community), sorted(b.community)) && slices.Equal(sorted(a.large), sorted(b.large))
}

// TestNestedPrefixes: a set holds what any of its prefixes means, also where a longer one means less.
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
		if got := spansOf(sets[map[bool]int{true: 1}[p.Addr().Is6()]]).hold(p); got != want {
			t.Errorf("%s: %v, want %v", p, got, want)
		}
	}
}

// TestLookups counts the prefix sets that a router's route is looked up in until it is decided, and
// holds that the normal rules still refuse what they must.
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
		lookups  int // 0: any number
	}{
		"refused by the rule":               {in(false, "20.0.0.0/8"), "20.1.2.0/24", false, 1},
		"passed by the rule":                {in(false, "21.0.0.0/8"), "20.1.2.0/24", true, 2},
		"accepted far from the cluster":     {in(true, "20.0.0.0/8"), "20.1.2.0/24", true, 1},
		"accepted with the whole family":    {in(true, "0.0.0.0/0"), "20.1.2.0/24", true, 1},
		"the own address, with the family":  {in(true, "0.0.0.0/0"), "10.16.7.1/32", false, 0},
		"the own address, with its subnet":  {in(true, "10.16.7.0/24"), "10.16.7.1/32", false, 0},
		"the own address, by itself":        {in(true, "10.16.7.1/32"), "10.16.7.1/32", false, 0},
		"the own address, outside of a net": {outside, "10.16.7.1/32", false, 0},
	} {
		s := concernedSpeaker(newWorld(rand.New(rand.NewPCG(1, 1)), false))
		s.Filters, s.Peers[0].Filters = []model.BGPFilter{{Name: "a", ImportV4: []model.FilterRule{c.rule}}}, "a"
		classes := classify(&s)
		sets, imports := classes.filters.weave(importPolicy(1, classes))
		policy := newJudge(sets, &api.Policy{Name: "none"}, imports).imports
		lookups := 0
		for i, x := range imports.Statements {
			if x.Conditions.GetPrefixSet() != nil { // GoBGP asks that before all else
				policy[i].conditions = slices.Insert(policy[i].conditions, 0, func(*subject) bool { lookups++; return true })
			}
		}
		accepted, by := verdict(policy, &subject{prefix: netip.MustParsePrefix(c.route), peer: s.Peers[0].Addr, from: typeOf(&s.Peers[0])})
		if accepted != c.accepted || c.lookups != 0 && lookups != c.lookups {
			t.Errorf("%s: accepted %v by %q after %d lookups, want %v after %d", name, accepted, by, lookups, c.accepted, c.lookups)
		}
	}
}
