package ipam_test

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

// TestTunnelAddressLeavesTheKernelFirst keeps a former address on the device through a restart. No pod may get it.
func TestTunnelAddressLeavesTheKernelFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ipamtest.NewStore()
		e := &ear{}
		var removed atomic.Bool
		first := pool(t, "a", "10.1.0.0/30", 30, vxlan(model.EncapAlways))
		b := open(t, "n1", s, snapshot(first), e.listen, func(c *ipam.Config) {
			c.InKernel = func(netip.Addr) bool { return !removed.Load() }
		})
		b.SetTunnels(justVXLAN)
		b.flush()
		old := e.last(t, model.TunnelVXLAN4)

		first.AllowedUses = []model.Use{model.UseWorkload}
		snap := snapshot(first, pool(t, "z", "10.9.0.0/30", 30, vxlan(model.EncapAlways), uses(model.UseTunnel)))
		b.Set(snap)
		for _, id := range []string{"1", "2", "3"} {
			b.flush()
			b.add(req(id))
		}
		byName := req("named")
		byName.Addresses = []netip.Addr{netip.MustParseAddr(old)}
		for range 2 {
			b.flush()
			for _, r := range []model.AddressRequest{req("4"), byName} {
				if ep, err := b.Assign(ctx, r); err == nil {
					t.Fatalf("a pod got %v while the device has %s", ep.Addresses, old)
				}
			}
			b.reopen(snap)
			b.SetTunnels(justVXLAN)
		}

		run, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() { _ = b.Run(run) }()
		time.Sleep(10 * time.Second)
		if got := handle(t, s, old); got != "vxlan-tunnel-addr-n1" {
			t.Fatalf("%s has the handle %q while the device has it", old, got)
		}
		removed.Store(true)
		time.Sleep(5 * time.Second)
		if got := b.add(req("4")); got[0] != old {
			t.Errorf("the last pod got %v, want %s", got, old)
		}
	})
}

// TestTunnelOfATerminatingPool checks that the address stays until the node's last pod has left the pool.
func TestTunnelOfATerminatingPool(t *testing.T) {
	s := ipamtest.NewStore()
	e := &ear{}
	p := pool(t, "a", "10.1.0.0/24", 26, vxlan(model.EncapAlways))
	b := open(t, "n1", s, snapshot(p), e.listen)
	b.SetTunnels(justVXLAN)
	b.add(req("pod"))
	b.flush()
	p.Disabled = true
	p.AllowedUses = []model.Use{model.UseWorkload}
	b.Set(snapshot(p))
	b.flush()
	if got := e.last(t, model.TunnelVXLAN4); !strings.HasPrefix(got, "10.1.0.") {
		t.Fatalf("vxlan.calico has %q while a pod runs", got)
	}
	if _, err := b.Release(ctx, "pod", ""); err != nil {
		t.Fatal(err)
	}
	b.flush()
	if got := e.last(t, model.TunnelVXLAN4); got != "" || len(blocks(t, s)) != 0 {
		t.Errorf("vxlan.calico has %q, and %d blocks are left", got, len(blocks(t, s)))
	}
}
