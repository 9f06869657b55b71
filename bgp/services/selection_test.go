package services

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// steered returns the nodes a, b and c, each with a label of its name, and a pool within the range 192.0.2.0/24.
func steered(bits int, ofPool model.Steering) *model.Snapshot {
	snap := &model.Snapshot{Revision: 1}
	snap.BGP.Services = model.ServiceRanges{LoadBalancerIPs: prefixes("192.0.2.0/24"), ExternalIPs: prefixes("192.0.2.0/24")}
	snap.Pools = []model.Pool{{Name: "public", CIDR: netip.PrefixFrom(addrs("192.0.2.0")[0], bits), Steering: ofPool}}
	for _, name := range []string{"a", "b", "c"} {
		snap.Nodes = append(snap.Nodes, model.Node{Name: name, Labels: map[string]string{name: ""}})
	}
	return snap
}

// serviceOn returns a Service at 192.0.2.7 with an endpoint for each letter of nodes. Without letters its policy is
// Cluster. Only the namespace shop owns the address.
func serviceOn(id, nodes, from string, bandwidth model.LinkBandwidth) *model.Service {
	s := &model.Service{Local: nodes != "", Steering: model.Steering{AdvertiseFrom: from, LinkBandwidth: bandwidth}}
	s.ID.Namespace, s.ID.Name, _ = strings.Cut(id, "/")
	if s.ID.Namespace == "shop" {
		s.LoadBalancerIPs = addrs("192.0.2.7")
	} else {
		s.ExternalIPs = addrs("192.0.2.7")
	}
	for _, node := range slices.Compact(strings.Split(nodes, "")) {
		s.Ready[0] = append(s.Ready[0], node)
		s.Endpoints[0] = append(s.Endpoints[0], uint32(strings.Count(nodes, node)))
	}
	return s
}

func announcerOf(t *testing.T, node, dir string, snap *model.Snapshot, services ...*model.Service) *Announcer {
	a, err := New(Config{Node: node, Log: slog.New(slog.DiscardHandler), File: filepath.Join(dir, "services.json")})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range services {
		a.Set(s.ID, s)
	}
	a.InSync()
	a.SetSnapshot(snap)
	return a
}

func TestSteering(t *testing.T) {
	const on = model.BandwidthTransitive
	type list = []*model.Service
	plain := steered(24, model.Steering{})
	weighted := steered(24, model.Steering{LinkBandwidth: on})
	from := func(bits int, text string) *model.Snapshot { return steered(bits, model.Steering{AdvertiseFrom: text}) }
	hostRoutes := steered(24, model.Steering{})
	hostRoutes.BGP.Services = model.ServiceRanges{LoadBalancerIPs: prefixes("192.0.2.0/24"), Single: true}
	web := func(nodes, text string) *model.Service { return serviceOn("shop/web", nodes, text, "") }
	for _, c := range []struct {
		name          string
		snap          *model.Snapshot
		services      list
		ranges, hosts string // the advertising nodes, each followed by its weight
		problem       string
	}{
		{"Cluster", plain, list{web("", "has(a)")}, "abc", "a", ""},
		{"Local", plain, list{web("bc", "!has(c)")}, "abc", "b", ""},
		{"pool", from(24, "has(a)"), list{web("", "")}, "a", "", ""},
		{"pool within a range", from(25, "has(a)"), list{web("", "")}, "abc", "a", "wider range 192.0.2.0/24"},
		{"no widening", from(24, "!has(c)"), list{web("", "!has(a)")}, "ab", "b", ""},
		{"disjoint from the pool", from(24, "has(a)"), list{web("", "has(b)")}, "a", "", "IPPool public selects no node"},
		{"invalid pool", from(24, model.InvalidSelector), list{web("a", "")}, "", "", "selects no node"},
		{"invalid Service", plain, list{web("a", model.InvalidSelector)}, "abc", "", "any node that advertises 192.0.2.0/24"},
		{"invalid without aggregation", hostRoutes, list{web("a", model.InvalidSelector)}, "", "", "selects no node"},
		{"endpoint elsewhere", from(24, "has(a)"), list{web("b", "")}, "a", "", "no node with a ready endpoint"},
		{"shared", plain, list{web("", "!has(a)"), serviceOn("shop/mail", "", "!has(b)", "")}, "abc", "c", ""},
		{"common node is not selected", plain, list{web("ac", "!has(c)"), serviceOn("shop/mail", "bc", "", "")}, "abc", "ab", ""},
		{"guest does not widen", plain, list{web("", "has(a)"), serviceOn("x/x", "b", "all()", "")}, "abc", "a", ""},
		{"guest does not narrow", plain, list{web("ab", ""), serviceOn("x/x", "", "!all()", "")}, "abc", "ab", ""},
		{"no owner", plain, list{serviceOn("x/x", "", "has(a)", ""), serviceOn("y/y", "", "!all()", "")}, "abc", "a", "another namespace"},
		{"weights", plain, list{serviceOn("shop/web", "abbb", "", on)}, "abc", "a1b3", ""},
		{"weights of the pool", weighted, list{web("abbb", "")}, "abc", "a1b3", ""},
		{"weights declined", weighted, list{serviceOn("shop/web", "abbb", "", model.BandwidthNone)}, "abc", "ab", ""},
		{"no weights for Cluster", weighted, list{web("", "has(a)")}, "abc", "a", ""},
		{"weights add up", weighted, list{web("abb", ""), serviceOn("shop/mail", "ab", "", "")}, "abc", "a2b3", ""},
		{"guest has no weight", weighted, list{web("ab", ""), serviceOn("x/x", "abbb", "", on)}, "abc", "a1b1", ""},
	} {
		var ranges, hosts string
		for _, n := range c.snap.Nodes {
			a := announcerOf(t, n.Name, t.TempDir(), c.snap, c.services...)
			var host bgp.Advert
			for _, x := range a.Adverts() {
				if !x.Prefix.IsSingleIP() {
					ranges += n.Name
					continue
				}
				host = x
				hosts += strings.TrimSuffix(fmt.Sprint(n.Name, x.Weight.Endpoints), "0")
			}
			for _, r := range a.Explain(c.services[0].ID) {
				if !r.Expected && (r.Announced != host.Prefix.IsValid() || r.Weight != host.Weight.Endpoints) {
					t.Errorf("%s: %+v does not explain %+v", c.name, r, host)
				}
			}
			if got := a.Problems(); len(got) > 0 != (c.problem != "") || !strings.Contains(fmt.Sprint(got), c.problem) {
				t.Errorf("%s: problems %v, want %q", c.name, got, c.problem)
			}
		}
		if ranges != c.ranges || hosts != c.hosts {
			t.Errorf("%s: range from %q and host route from %q, want %q and %q", c.name, ranges, hosts, c.ranges, c.hosts)
		}
	}
}

// TestMissingNode checks that a selected route and its weight outlast the Node object, also across a restart (I3, I4).
func TestMissingNode(t *testing.T) {
	dir := t.TempDir()
	web := serviceOn("shop/web", "aa", "has(a)", model.BandwidthNonTransitive)
	first := announcerOf(t, "a", dir, steered(24, model.Steering{}), web)
	want := first.Adverts()
	missing := steered(24, model.Steering{})
	missing.Nodes = missing.Nodes[1:]
	first.SetSnapshot(missing)
	for _, a := range []*Announcer{first, announcerOf(t, "a", dir, missing, web)} {
		if got := a.Adverts(); len(got) != 2 || !slices.EqualFunc(got, want, bgp.Advert.Equal) {
			t.Errorf("advertised %v, want %v", got, want)
		}
	}
}

// TestRandomSteering compares routes and cached problems after random changes with those of a new Announcer.
func TestRandomSteering(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	from := func() string { return pick("", "", "", "has(a)", "!has(b)", "has(c)", model.InvalidSelector) }
	bandwidth := func() model.LinkBandwidth {
		return model.LinkBandwidth(pick("", "none", "transitive", "non-transitive"))
	}
	snap := steered(24, model.Steering{})
	a := announcerOf(t, "a", t.TempDir(), snap)
	var services []*model.Service
	for step := range 500 {
		next := *snap
		snap = &next
		switch r.IntN(6) {
		case 0:
			snap.Pools = steered(24+r.IntN(2), model.Steering{AdvertiseFrom: from(), LinkBandwidth: bandwidth()}).Pools
		case 1, 2, 3:
			snap.Nodes = slices.Clone(snap.Nodes)
			snap.Nodes[r.IntN(3)].Labels = map[string]string{pick("a", "b", "c", excludeLabel): "true"}
		default:
			s := serviceOn(pick("shop/web", "shop/mail", "x/x", "y/y"), pick("", "a", "aab", "bc"), from(), bandwidth())
			services = slices.DeleteFunc(services, func(x *model.Service) bool { return x.ID == s.ID })
			if r.IntN(2) == 0 {
				a.Set(s.ID, nil)
				break
			}
			services = append(services, s)
			a.Set(s.ID, s)
		}
		a.SetSnapshot(snap)
		fresh := announcerOf(t, "a", t.TempDir(), snap, services...)
		if got, want := fmt.Sprint(a.Adverts(), a.Problems()), fmt.Sprint(fresh.Adverts(), fresh.Problems()); got != want {
			t.Fatalf("step %d:\n%s, want\n%s", step, got, want)
		}
	}
}

// TestCostOfALabel checks that a change of another node recomputes no route, and no problem unless it is selected (I8).
func TestCostOfALabel(t *testing.T) {
	old := steered(24, model.Steering{})
	web := serviceOn("shop/web", "", "has(a)", "")
	a := announcerOf(t, "a", t.TempDir(), old, web)
	a.Problems()
	a.snap = steered(24, model.Steering{})
	a.snap.Nodes[1].Labels["new"] = ""
	a.relabel(old)
	if checked := a.selections[web.LoadBalancerIPs[0]].checked; len(a.touched) > 0 || !checked {
		t.Errorf("routes to recompute: %v; problems still cached: %t", a.touched, checked)
	}
}
