package services

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// wanted is the reference model: it computes all routes from scratch.
func wanted(snap *model.Snapshot, services map[model.ServiceID]*model.Service) []bgp.Advert {
	ranges := &snap.BGP.Services
	if excluded(snap.Node("n")) || ranges.Empty() {
		return nil
	}
	out := map[netip.Prefix]bgp.Advert{}
	for _, p := range ranges.Aggregates() {
		out[p] = bgp.Advert{Prefix: p}
	}
	for _, s := range services {
		for _, d := range Decide(ranges, s, "n") {
			if !d.Announced || betterNode(ranges, services, d.Addr) {
				continue
			}
			a := out[single(d.Addr)]
			attributes := model.RouteAttributes{Communities: a.Communities, LocalPref: a.LocalPref}.Merge(s.RouteAttributes)
			out[single(d.Addr)] = bgp.Advert{Prefix: single(d.Addr), Communities: attributes.Communities, LocalPref: attributes.LocalPref, LocalOnly: a.LocalOnly || d.Local}
		}
	}
	return slices.SortedFunc(maps.Values(out), func(x, y bgp.Advert) int { return bgp.ComparePrefix(x.Prefix, y.Prefix) })
}

// betterNode reports whether node m serves all Local Services of the address that have endpoints, and node n does not.
func betterNode(ranges *model.ServiceRanges, services map[model.ServiceID]*model.Service, addr netip.Addr) bool {
	m, n := true, true
	for _, s := range services {
		for _, d := range Decide(ranges, s, "n") {
			if d.Addr == addr && d.Local && d.Range.IsValid() && len(s.Ready[family(addr)]) > 0 {
				m, n = m && s.ReadyOn("m", addr.Is6()), n && s.ReadyOn("n", addr.Is6())
			}
		}
	}
	return m && !n
}

// TestRandomWalk compares the incremental result with the reference model after random changes. It changes Services that
// share addresses, the ranges, the node's exclusion label and the proxy's health. The state file must always hold the
// same routes.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	file := filepath.Join(t.TempDir(), "services.json")
	inUse := map[netip.Addr]bool{}
	a, err := New(Config{
		Node: "n", Log: slog.New(slog.DiscardHandler), Health: "http://127.0.0.1:1/", File: file, Changed: func() {},
		InUse: func(addr netip.Addr, used bool) { inUse[addr] = used },
	})
	if err != nil {
		t.Fatal(err)
	}
	a.proxy.grace = time.Hour
	some := func(of ...string) []string { // returns a random subset
		return slices.DeleteFunc(of, func(string) bool { return r.IntN(2) == 0 })
	}
	snap := &model.Snapshot{Revision: 1, Nodes: []model.Node{{Name: "n"}}}
	services := map[model.ServiceID]*model.Service{}
	serves := false
	a.InSync()
	for step := range 3000 {
		for range 1 + r.IntN(5)*r.IntN(2) {
			switch r.IntN(40) {
			case 0:
				snap = &model.Snapshot{Revision: 1, Nodes: snap.Nodes, BGP: model.BGPConfig{Services: model.ServiceRanges{
					ClusterIPs: prefixes(some("10.96.0.0/24")...), Single: r.IntN(2) == 0,
					ExternalIPs:     prefixes(some("192.0.2.0/24", "198.51.100.1/32")...),
					LoadBalancerIPs: prefixes(some("192.0.2.0/28", "192.0.2.2/32", "2001:db8::/64")...),
				}}}
				a.SetSnapshot(snap)
			case 1:
				snap = &model.Snapshot{Revision: 1, Nodes: []model.Node{{Name: "n", Labels: map[string]string{excludeLabel: fmt.Sprint(r.IntN(4) == 0)}}}, BGP: snap.BGP}
				a.SetSnapshot(snap)
			case 2:
				serves = r.IntN(4) > 0
				a.proxy.mu.Lock()
				a.proxy.families = [2]familyHealth{}
				if serves {
					a.proxy.families = [2]familyHealth{{lastHealthy: time.Now()}, {lastHealthy: time.Now()}}
				}
				a.proxy.mu.Unlock()
			default:
				id := model.ServiceID{Name: fmt.Sprint(r.IntN(4 + step/100))}
				if r.IntN(4) == 0 {
					delete(services, id)
					a.Set(id, nil)
					continue
				}
				s := &model.Service{
					ID: id, ClusterIPs: addrs(some("10.96.0." + id.Name)...), ExternalIPs: addrs(some("192.0.2.1", "192.0.2.2", "198.51.100.1")...),
					LoadBalancerIPs: addrs(some("192.0.2.2", "192.0.2.3", "2001:db8::1")...), Local: r.IntN(2) == 0, InternalLocal: r.IntN(2) == 0,
					Ready:           [2][]string{some("m", "n"), some("n")},
					RouteAttributes: model.RouteAttributes{Communities: some("65000:1", "65000:2"), LocalPref: uint32(r.IntN(3))},
				}
				services[id] = s
				a.Set(id, s)
			}
		}
		before := a.Adverts()
		changed := a.recompute()
		var want []bgp.Advert
		if serves {
			want = wanted(snap, services)
		}
		got := a.Adverts()
		if !slices.EqualFunc(got, want, bgp.Advert.Equal) {
			t.Fatalf("seed %d, step %d: advertised\n%v, want\n%v", seed, step, got, want)
		}
		if changed == slices.EqualFunc(before, got, bgp.Advert.Equal) {
			t.Fatalf("seed %d, step %d: changed %t from\n%v to\n%v", seed, step, changed, before, got)
		}
		listed := map[netip.Addr]bool{}
		for _, s := range services {
			for _, d := range Decide(&snap.BGP.Services, s, "n") {
				if d.Range.IsValid() {
					listed[d.Addr] = true
				}
			}
		}
		if maps.DeleteFunc(inUse, func(_ netip.Addr, used bool) bool { return !used }); !maps.Equal(inUse, listed) {
			t.Fatalf("seed %d, step %d: addresses in use %v, want %v", seed, step, inUse, listed)
		}
		data, err := os.ReadFile(file)
		if err != nil && len(got) > 0 {
			t.Fatal(err)
		}
		if kept, err := parseStateFile(data); err != nil || !slices.EqualFunc(kept, got, bgp.Advert.Equal) {
			t.Fatalf("seed %d, step %d: the state file has\n%v, want\n%v: %v", seed, step, kept, got, err)
		}
	}
}
