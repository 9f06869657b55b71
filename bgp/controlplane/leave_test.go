package controlplane

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

func TestLeaveRouters(t *testing.T) { synctest.Test(t, testLeaveRouters) }

func testLeaveRouters(t *testing.T) {
	tor := netip.MustParseAddr("192.0.2.254")
	twins := []netip.Addr{netip.MustParseAddr("fe80::1%eth1"), netip.MustParseAddr("fe80::1%eth2")}
	snap := testSnapshot()
	for _, a := range []netip.Addr{tor, twins[0], twins[1]} {
		snap.Peers = append(snap.Peers, model.BGPPeer{Name: a.String(), PeerIP: a, ASN: 65001})
	}
	r := newRig(t, t.TempDir())
	check := func(when string, warnings int, left ...netip.Addr) {
		t.Helper()
		time.Sleep(detourDelay)
		synctest.Wait()
		if got := r.status().warnings; len(got) != warnings || !slices.Equal(r.applied.Left, left) || !slices.Equal(r.applied.Detoured, left) {
			t.Errorf("%s: left %v, warnings %q", when, r.applied.Left, got)
		}
	}
	r.setLeft([]netip.Addr{tor})
	r.set(snap)
	check("before the first snapshot", 0, tor)
	was := r.applied
	r.setLeft([]netip.Addr{tor})
	if r.applied != was {
		t.Error("an unchanged list was applied again")
	}
	for _, addrs := range [][]netip.Addr{nil, {tor}} {
		r.setLeft(addrs)
		r.mu.Lock() // the timer of the second step is running
		if len(r.applied.Left) != 1 || len(r.applied.Detoured) != 0 {
			t.Errorf("the first step towards %v: %+v", addrs, r.applied)
		}
		r.mu.Unlock()
		check("the second step", 0, addrs...)
	}
	r.setLeft(twins[:1])
	check("one of two peers with the same address", 1)
	r.setLeft(twins)
	check("both of them", 0, twins...)
	r.setLeft([]netip.Addr{tor.Prev()})
	check("no peer", 0)
}
