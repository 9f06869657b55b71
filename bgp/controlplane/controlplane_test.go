package controlplane

import (
	"net/netip"
	"slices"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// fakeFIB records the static routes, the owners in sync and the Service addresses.
type fakeFIB struct {
	mu         sync.Mutex
	peerRoutes []model.Route
	synced     []model.Owner
	served     []netip.Addr
}

func (f *fakeFIB) Update(model.RouteUpdate)                     {}
func (f *fakeFIB) ByGateway() map[netip.Addr][]netip.Prefix     { return nil }
func (f *fakeFIB) NextHops(netip.Prefix) map[model.NextHop]bool { return nil }
func (f *fakeFIB) GuardGateways([]netip.Addr)                   {}
func (f *fakeFIB) Avoid([]netip.Addr)                           {}
func (f *fakeFIB) HasLearned() bool                             { return false }
func (f *fakeFIB) Replace(_ model.Owner, routes []model.Route)  { f.peerRoutes = routes }
func (f *fakeFIB) InSync(owner model.Owner)                     { f.synced = append(f.synced, owner) }

func (f *fakeFIB) SetServiceAddress(addr netip.Addr, inUse bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if inUse {
		f.served = append(f.served, addr)
	}
}

// TestControlPlane runs all parts except the speaker's process. It follows a snapshot, a Service and a drain to the
// desired state and the status.
func TestControlPlane(t *testing.T) {
	dir, fib := runDir(t, t.TempDir()), new(fakeFIB)
	var c *ControlPlane
	drainer, err := drain.New(drain.Config{Log: discard, File: dir.Path("drain"), Changed: func(drain.Reason) { c.Recompute() }})
	if err != nil {
		t.Fatal(err)
	}
	if c, err = New(Config{Log: discard, Node: "n1", RunDir: dir, FIB: fib, Host: new(fakeHost), Drain: drainer}); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- task.Run(t.Context(), discard, c.Tasks()...) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	read := func() (st status.Status) {
		c.AddStatus(&st, false)
		return st
	}

	c.Set(&model.Snapshot{Revision: 1})
	if len(fib.synced) > 0 || c.Reachable() == nil {
		t.Errorf("without the Node object: in sync %v, reachable: %v", fib.synced, c.Reachable())
	}

	snap := testSnapshot()
	snap.Nodes[0].Drain = true
	snap.BGP.Services.ExternalIPs = []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
	snap.Peers = []model.BGPPeer{{Name: "tor", PeerIP: netip.MustParseAddr("203.0.113.1"), ASN: 65001, ReachableBy: netip.MustParseAddr("192.0.2.254")}}
	c.Set(snap)
	if len(fib.peerRoutes) != 1 || !slices.Equal(fib.synced, []model.Owner{model.OwnerPeer}) {
		t.Errorf("routes to peers %v, in sync %v", fib.peerRoutes, fib.synced)
	}
	if st := read(); st.Drain == nil || !slices.Contains(st.Adverts, snap.Blocks[0].CIDR) {
		t.Errorf("status %+v", st)
	}

	id, addr := model.ServiceID{Namespace: "shop", Name: "web"}, netip.MustParseAddr("198.51.100.7")
	c.SetService(id, &model.Service{ID: id, ExternalIPs: []netip.Addr{addr}, Local: true, Ready: [2][]string{{"n1"}}})
	c.ServicesInSync()
	route := netip.PrefixFrom(addr, 32)
	sandbox.Until(t, "the Service's route", func() bool { return slices.Contains(read().Adverts, route) })
	fib.mu.Lock()
	defer fib.mu.Unlock()
	if !slices.Contains(fib.served, addr) || c.origins()[route] != "a Service" {
		t.Errorf("served %v, origins %v", fib.served, c.origins())
	}
}
