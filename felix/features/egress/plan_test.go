package egress

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
)

// TestTunnels checks the outer addresses and the MTU in each mode of WireGuard.
func TestTunnels(t *testing.T) {
	snap := &model.Snapshot{}
	for i, name := range []string{"a", "b", "keyless"} {
		n := model.Node{Name: name, IPv4: netip.PrefixFrom(numbered(0, i, 2)[ipv4], 24)}
		if name != "keyless" {
			n.WireGuard[ipv4].Addr = numbered(1, i, 0)[ipv4]
		}
		snap.Nodes = append(snap.Nodes, n)
	}
	plain := func(i int) tunnel { return tunnel{local: numbered(0, 0, 2)[ipv4], remote: numbered(0, i, 2)[ipv4]} }
	encrypted := tunnel{numbered(1, 0, 0)[ipv4], numbered(1, 1, 0)[ipv4], true}
	for _, c := range []struct {
		enabled, required bool
		b, keyless        tunnel
		mtu               int
	}{{false, false, plain(1), plain(2), 1450}, {true, false, encrypted, plain(2), 1390}, {true, true, encrypted, tunnel{}, 1390}} {
		snap.Felix.WireGuard.Devices[ipv4].Enabled, snap.Felix.WireGuard.Required = c.enabled, c.required
		p := planner{view: newView(snap, nil, "a", ipv4)}
		if mtu := tunnelMTU(snap, "a", 1500); p.tunnels["b"] != c.b || p.tunnels["keyless"] != c.keyless || mtu != c.mtu {
			t.Errorf("%+v: tunnels %v, MTU %d", c, p.tunnels, mtu)
		}
		if routes := p.routeTo("keyless", 1, ipv4.everything()); (len(routes) == 0) != c.required {
			t.Errorf("%+v: routes to a node without a key: %v", c, routes)
		}
	}
}

// TestSelection checks which Pod object applies to an attached pod.
func TestSelection(t *testing.T) {
	in, name := newInput("a", true), model.PodName{Namespace: "ns", Name: "p"}
	ep := model.Endpoint{Namespace: "ns", Pod: "p", PodUID: "runtime"}
	in.attach(ep, false)
	for _, c := range []struct {
		what   string
		object *model.EgressPod
		want   []model.EgressRule // nil: unknown
	}{
		{"an earlier pod of that name", &model.EgressPod{UID: "earlier"}, nil},
		{"the mirror of a static pod", &model.EgressPod{UID: "mirror", StaticUID: "runtime", Rules: via(first)}, via(first)},
		{"a changed annotation", &model.EgressPod{UID: "runtime", Rules: via(second)}, via(second)},
		{"a forced deletion", nil, via(second)},
		{"a later pod of that name", &model.EgressPod{UID: "later"}, via(second)},
	} {
		in.update(&model.EgressUpdate{Pods: map[model.PodName]*model.EgressPod{name: c.object}, PodsKnown: true})
		if p := in.pods[ep.Key]; p.known != (c.want != nil) || !slices.Equal(p.rules, c.want) {
			t.Errorf("%s: known %t, rules %v", c.what, p.known, p.rules)
		}
	}
}

// TestSlotsExhausted checks that an address beyond the limit is blocked, and gets a released slot.
func TestSlotsExhausted(t *testing.T) {
	p := planner{view: &view{}, dialect: newDialect(ipv4)}
	for i := range maxAddresses {
		if s := p.slots.get(numbered(3, i/256, i%256)[ipv4]); s != slot(i+1) {
			t.Fatalf("address %d has the slot %d", i, s)
		}
	}
	if chains := p.selectionChains(via(first)[:1]); !p.slots.exhausted || chains[0] != p.sharedChain("pod", []string{"jump internal", "jump exempt", "goto drop-blocked", "accept"}) {
		t.Errorf("chains %v", chains)
	}
	p.slots.release(numbered(3, 0, 6)[ipv4])
	if s := p.slots.get(first[ipv4]); s != 7 {
		t.Errorf("slot %d, want 7", s)
	}
}

func TestOffDuringTakeover(t *testing.T) {
	snap := &model.Snapshot{Egress: []model.EgressAddress{{Addr: first[ipv4]}}}
	snap.Felix.Egress.Support = model.EgressPerNamespace
	e := New(Config{Env: features.Env{Log: slog.New(slog.DiscardHandler), Takeover: true, Namespace: func(func() error) error { return nil }}})
	if out := e.Complete(snap); out.Felix.Egress.Enabled() || len(out.Egress) > 0 || len(out.Problems) != 1 || !snap.Felix.Egress.Enabled() {
		t.Errorf("snapshot %+v", out)
	}
}
