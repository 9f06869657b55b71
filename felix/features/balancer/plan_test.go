package balancer

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

// testView returns the view of n0000 in a cluster of IPv4.
func testView(nodes int) *view {
	snap := &model.Snapshot{}
	snap.BGP.Balancer = model.Balancer{Ranges: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, Port: numbers.BalancerPort}
	for i := range nodes {
		snap.Nodes = append(snap.Nodes, model.Node{Name: nodeName(i), IPv4: hostPrefix(numbered(0, i/250, 1+i%250)[ipv4])})
	}
	return newView(snap, nodeName(0), 1500, ipv4)
}

func nodeName(i int) string { return fmt.Sprintf("n%04d", i) }

// testService returns a Service with one TCP port, and an endpoint on each of the first nodes.
func testService(namespace string, addr netip.Addr, port uint16, nodes int) *model.Service {
	backends := model.Backends{Local: []netip.AddrPort{netip.MustParseAddrPort("10.1.0.1:8080")}}
	for i := range nodes {
		backends.Nodes = append(backends.Nodes, model.BackendNode{Name: nodeName(i), Ready: 1})
	}
	number := model.NamedPortNumber{Protocol: model.ProtocolTCP, Number: port}
	return &model.Service{
		ID: model.ServiceID{Namespace: namespace, Name: fmt.Sprint("port-", port)}, LoadBalancerIPs: []netip.Addr{addr},
		Forwarding: &model.Forwarding{Ports: []model.ServicePort{{NamedPortNumber: number, Backends: [2]model.Backends{backends}}}},
	}
}

func TestSharedAddress(t *testing.T) {
	addr := serviceAddr[ipv4]
	owner := testService("shop", addr, 80, 1)
	for reason, change := range map[string]func(*model.Service){
		"":                   func(*model.Service) {},
		"belongs to":         func(s *model.Service) { s.ID.Namespace = "another" },
		"same address":       func(s *model.Service) { s.Forwarding.Ports[0].Number = 80 },
		"service-proxy-name": func(s *model.Service) { s.ProxyName = new("other") },
		"no nodeName":        func(s *model.Service) { s.Forwarding.Ports[0].Backends[ipv4].Nodes[0].Name = "" },
		"SourceRanges":       func(s *model.Service) { s.Forwarding = nil },
	} {
		guest := testService("shop", addr, 443, 2)
		guest.ExternalIPs, guest.LoadBalancerIPs = guest.LoadBalancerIPs, nil
		change(guest)
		a := newAddress(testView(2), addr, []*model.Service{guest, owner})
		balanced := len(a.frontends) == 2 && len(a.members) == 2
		if balanced != (reason == "") || !strings.Contains(a.omitted[guest.ID], reason) || a.frontend(model.ProtocolTCP, 80).service != owner.ID {
			t.Errorf("%q: %+v", reason, a)
		}
	}
}

func TestSCTP(t *testing.T) {
	for _, local := range []bool{false, true} {
		s := testService("shop", serviceAddr[ipv4], 80, 1)
		s.Forwarding.SCTP = true
		s.Local = local
		a := newAddress(testView(1), serviceAddr[ipv4], []*model.Service{s})
		if len(a.frontends) != 1 || strings.Contains(a.omitted[s.ID], "SCTP") == local {
			t.Errorf("Local is %t: %+v", local, a)
		}
	}
}

// TestOwners checks the shares of nodes that miss probes.
func TestOwners(t *testing.T) {
	nodes := []model.BackendNode{{Name: "a", Ready: 2, Terminating: 1}, {Name: "b", Terminating: 3}, {Name: "c"}}
	for _, c := range []struct {
		protocol uint8
		a        reachability
		want     share
	}{
		{model.ProtocolTCP, reachable, share{name: "a", weight: 2}},
		{model.ProtocolTCP, late, share{name: "b", weight: 3}},
		{model.ProtocolUDP, late, share{name: "a", weight: 2}},
		{model.ProtocolUDP, unreachable, share{name: "b", weight: 3}},
	} {
		f := frontend{protocol: c.protocol, Backends: model.Backends{Nodes: nodes}}
		if got := f.owners(map[string]reachability{"a": c.a, "b": reachable, "c": reachable}); !slices.Equal(got, []share{c.want}) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

// TestLastOwner checks that a frontend has no owner only when the probes have given up.
func TestLastOwner(t *testing.T) {
	f := frontend{protocol: model.ProtocolTCP, Backends: model.Backends{Nodes: []model.BackendNode{{Name: "a", Ready: 1}, {Name: "no tunnel", Ready: 1}}}}
	for state, want := range map[reachability]int{unknown: 1, starting: 1, late: 1, unreachable: 0} {
		if got := f.owners(map[string]reachability{"a": state}); len(got) != want {
			t.Errorf("state %d: %+v", state, got)
		}
	}
}

// filledPlan returns a plan with Services on three nodes, and a function that sets the first Service's number of nodes.
func filledPlan(declare func(string, []owned.Object), services, nodes int) func(nodes int) {
	p, now := newPlan(declare), time.Now()
	p.setView(testView(nodes), tunnelLink{index: 1})
	set := func(i, nodes int) {
		addr := numbered(2, i/250, 1+i%250)[ipv4]
		p.setAddress(addr, []*model.Service{testService("shop", addr, 80, nodes)}, now)
	}
	reach := map[string]reachability{}
	for i := range nodes {
		reach[nodeName(i)] = reachable
	}
	for i := range services {
		set(i, 3)
	}
	p.setReach(reach)
	p.update(now)
	return func(nodes int) {
		set(0, nodes)
		p.update(now)
	}
}

func TestCostOfAChange(t *testing.T) {
	objects := 0
	change := filledPlan(func(_ string, declared []owned.Object) { objects += len(declared) }, 1000, 3)
	objects = 0
	change(2)
	if objects == 0 || objects > 20 {
		t.Errorf("a change of one of 1,000 Services declares %d objects", objects)
	}
}

func kernelGroups(t testing.TB) *owned.Groups {
	sandbox.Unshare(t)
	table := owned.New(owned.Balancer[ipv4], slog.Default(), func() {})
	t.Cleanup(table.Close)
	return owned.NewGroups(table)
}

// TestManyMembers checks that the kernel accepts the depth of the chains.
func TestManyMembers(t *testing.T) {
	groups := kernelGroups(t)
	filledPlan(groups.Set, 1, 2000)(2000)
	must(t, groups.Sync(t.Context(), true))
}

func BenchmarkChange(b *testing.B) {
	groups := kernelGroups(b)
	change := filledPlan(groups.Set, 1000, 3)
	must(b, groups.Sync(b.Context(), true))
	for i := 0; b.Loop(); i++ {
		change(2 + i%2)
		must(b, groups.Sync(b.Context(), false))
	}
}
