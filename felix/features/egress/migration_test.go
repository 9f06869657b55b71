package egress

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestMigratingClient(t *testing.T) {
	c := newClients()
	vm, held := netip.MustParseAddr("10.0.0.1"), []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	admits := func(want string) {
		t.Helper()
		got := ""
		for _, node := range []string{"a", "b", "c"} {
			if len(c.addressesOf(node, ipv4)) > 0 {
				got += node
			}
		}
		if got != want {
			t.Errorf("admits the nodes %q, want %q", got, want)
		}
	}
	c.setRemote(hostPrefix(vm), &model.EgressClient{Node: "b", Addresses: held, OtherNodes: []string{"c"}})
	admits("bc")
	c.setRemote(hostPrefix(vm), &model.EgressClient{Node: "b", Addresses: held})
	c.setLocal(vm, "a", held)
	admits("ab")
	c.setRemote(hostPrefix(vm), nil)
	admits("a")
}
