package controlplane

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

var egress4, egress6 = netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8:e::1")

func egressSnapshot() *model.Snapshot {
	snap := testSnapshot()
	snap.Pools = append(snap.Pools, model.Pool{
		Name: "egress", CIDR: netip.MustParsePrefix("203.0.113.0/24"), BlockSize: 32, RouteAttributes: model.RouteAttributes{Communities: []string{"65000:7"}},
	})
	return snap
}

func (r *rig) wantPadding(t *testing.T, when string, want map[netip.Addr]int) {
	t.Helper()
	got := map[netip.Addr]int{}
	for _, a := range r.applied.Adverts {
		if slices.Contains(r.applied.Egress, a.Prefix) {
			got[a.Prefix.Addr()] = a.Padding
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s: padding %v, want %v", when, got, want)
	}
}

func TestEgressRanksAndRestart(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir)
	r.set(egressSnapshot())
	r.setEgress([]model.EgressHold{{Addr: egress6, Rank: 3}, {Addr: egress4}})
	held := map[netip.Addr]int{egress4: 0, egress6: 24}
	r.wantPadding(t, "held", held)
	if a := r.applied.Adverts[1]; !slices.Equal(a.Communities, []string{"65000:7"}) {
		t.Errorf("the route lacks its pool's community: %+v", a)
	}
	r.draining = true
	r.recompute()
	r.servicesChanged()
	r.wantPadding(t, "draining", map[netip.Addr]int{egress4: 32, egress6: 56})

	r = newRig(t, dir)
	r.set(egressSnapshot())
	r.wantPadding(t, "after a restart", held)
	r.setEgress(nil)
	r.wantPadding(t, "released", nil)
	r = newRig(t, dir)
	r.set(egressSnapshot())
	r.wantPadding(t, "released before a restart", nil)
}

func TestEgressPoolWithoutExport(t *testing.T) {
	r, snap := newRig(t, t.TempDir()), egressSnapshot()
	snap.Pools[1].DisableBGPExport = true
	r.setEgress([]model.EgressHold{{Addr: egress4}})
	r.set(snap)
	if st := r.status(); len(st.adverts) != 1 || len(st.problems) != 1 || st.problems[0].Object.Name != "egress" || !strings.Contains(st.problems[0].Message, egress4.String()) {
		t.Errorf("%+v", st)
	}
}

// TestEgressWithoutUplinks checks that a holder in the mesh ranks last while all its sessions with routers are down.
func TestEgressWithoutUplinks(t *testing.T) {
	r, snap := newRig(t, t.TempDir()), egressSnapshot()
	a, b := netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("198.51.100.2")
	snap.BGP.Mesh = true
	snap.Nodes = append(snap.Nodes, model.Node{Name: "n2", IPv4: netip.MustParsePrefix("192.0.2.2/24")})
	snap.Peers = []model.BGPPeer{{Name: "a", PeerIP: a, ASN: 65001}, {Name: "b", PeerIP: b, ASN: 65001}}
	r.set(snap)
	r.setEgress([]model.EgressHold{{Addr: egress4}})
	now := time.Now()
	for _, step := range []struct {
		name    string
		up      map[netip.Addr]time.Time
		lasts   time.Duration
		padding int
	}{
		{"both down briefly", nil, sessionDelay / 2, 0},
		{"one down", map[netip.Addr]time.Time{a: now}, sessionDelay, 0},
		{"both down", nil, sessionDelay, 32},
		{"one is back", map[netip.Addr]time.Time{b: now}, sessionDelay, 0},
	} {
		established := func() map[netip.Addr]time.Time { return step.up }
		r.checkSessions(established, now)
		now = now.Add(step.lasts)
		r.checkSessions(established, now)
		r.wantPadding(t, step.name, map[netip.Addr]int{egress4: step.padding})
	}
}

func TestEgressAfterBoot(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.cold = true
	r.set(egressSnapshot())
	r.setEgress([]model.EgressHold{{Addr: egress4}})
	r.wantPadding(t, "without learned routes", map[netip.Addr]int{egress4: 32})
	r.warmedUp()
	r.wantPadding(t, "with them", map[netip.Addr]int{egress4: 0})
}
