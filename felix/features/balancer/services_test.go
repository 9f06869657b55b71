package balancer

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
)

// TestServiceIndex moves a Service from a shared address to its own, and then deletes it.
func TestServiceIndex(t *testing.T) {
	shared, own := numbered(2, 0, 1)[ipv4], numbered(2, 0, 2)[ipv4]
	stays, moves := testService("shop", shared, 80, 1), testService("shop", shared, 443, 1)
	x := newServiceIndex()
	expect := func(all bool, want map[netip.Addr]int) {
		t.Helper()
		got := x.take(all)
		for addr, count := range want {
			if services, taken := got[addr]; !taken || len(services) != count {
				t.Errorf("%s has the Services %v, want %d; taken: %t", addr, services, count, taken)
			}
		}
		if len(got) != len(want) {
			t.Errorf("took %v, want %v", got, want)
		}
	}
	x.set(stays.ID, stays)
	x.set(moves.ID, moves)
	expect(true, map[netip.Addr]int{shared: 2})
	expect(false, nil)
	x.set(moves.ID, testService("shop", own, 443, 1))
	expect(false, map[netip.Addr]int{shared: 1, own: 1})
	x.set(moves.ID, nil)
	expect(false, map[netip.Addr]int{own: 0})
	expect(true, map[netip.Addr]int{shared: 1})
}

// TestAddressOfNode checks that a Service cannot take the packets to a node.
func TestAddressOfNode(t *testing.T) {
	v := testView(2)
	addr := v.peers[nodeName(1)]
	s := testService("shop", addr, 22, 1)
	if a := newAddress(v, addr, []*model.Service{s}); len(a.frontends) > 0 || !strings.Contains(a.omitted[s.ID], "belongs to a node") {
		t.Errorf("%+v", a)
	}
}

func TestOffDuringTakeover(t *testing.T) {
	b := &Balancer{cfg: Config{Env: features.Env{Takeover: true}}}
	if err := b.obstacle(nil, &model.Snapshot{}, false); err == nil {
		t.Error("the node balances beside Calico's rules")
	}
}
