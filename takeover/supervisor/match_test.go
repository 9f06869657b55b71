package supervisor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
)

func addrs(list ...string) (out []netip.Addr) {
	for _, s := range list {
		out = append(out, netip.MustParseAddr(s))
	}
	return out
}

func testSnapshot() *model.Snapshot {
	return &model.Snapshot{Revision: 1, Nodes: []model.Node{{Name: "n1"}}, Pools: []model.Pool{
		{Name: "v4", CIDR: netip.MustParsePrefix("10.1.0.0/16"), BlockSize: 26},
		{Name: "v6", CIDR: netip.MustParsePrefix("fd00:1::/64"), BlockSize: 122},
	}}
}

// allocated returns an allocation of a sandbox of the pod ns/NAME.
func allocated(addr, name, container, timestamp string) allocation {
	a := netip.MustParseAddr(addr)
	return allocation{a, blockOf(testSnapshot(), a), "calico.net." + container, "ns", name, timestamp, nil}
}

func TestMatch(t *testing.T) {
	web := func(container string, status ...string) []pod {
		return []pod{{Namespace: "ns", Name: "web", UID: "uid", Running: true, ContainerID: container, Addresses: addrs(status...), Annotated: addrs(status...)}}
	}
	old, current := allocated("10.1.0.1", "web", "old", "1"), allocated("10.1.0.2", "web", "new", "2")
	for _, c := range []struct {
		name     string
		routes   []netip.Addr
		inv      inventory
		endpoint string // container, UID and addresses
		problem  string
		notes    int
	}{
		{"dual stack", addrs("fd00:1::1", "10.1.0.2"), inventory{[]allocation{allocated("fd00:1::1", "web", "new", "2"), current}, web("new", "10.1.0.2")}, "new uid [10.1.0.2 fd00:1::1]", "", 0},
		{"old sandbox not released", addrs("10.1.0.2"), inventory{[]allocation{current, old}, web("new", "10.1.0.2")}, "new uid [10.1.0.2]", "", 1},
		{"both sandboxes routed", addrs("10.1.0.1", "10.1.0.2"), inventory{[]allocation{current, old}, web("")}, "new  [10.1.0.2]", "has routes to", 1},
		{"ADD ended before the route", nil, inventory{[]allocation{current}, web("")}, "new  [10.1.0.2]", "has routes to", 0},
		{"successor with the same name", addrs("10.1.0.1"), inventory{[]allocation{old}, web("")}, "old  [10.1.0.1]", "", 0},
		{"pod gone", addrs("10.1.0.1"), inventory{[]allocation{old}, nil}, "old  [10.1.0.1]", "is gone", 0},
		{"address without IPAM", addrs("198.51.100.1"), inventory{nil, web("c", "198.51.100.1")}, "c uid [198.51.100.1]", "", 0},
		{"allocation freed by mistake", addrs("10.1.0.2"), inventory{nil, web("new", "10.1.0.2")}, "new uid [10.1.0.2]", "is not allocated", 0},
		{"annotation without a route", addrs("10.1.0.2"), inventory{nil, web("c", "10.1.0.9")}, "", "has no allocation", 0},
		{"inventory between the families", addrs("10.1.0.2", "fd00:1::1"), inventory{[]allocation{current}, web("")}, "new  [10.1.0.2 fd00:1::1]", "is not allocated", 0},
		{"other family of another pod", addrs("10.1.0.2", "fd00:1::1"), inventory{[]allocation{current, allocated("fd00:1::1", "db", "c", "1")}, web("")}, "new  [10.1.0.2]", "has routes to", 1},
		{"outdated inventory", addrs("10.1.0.2"), inventory{[]allocation{old}, web("old", "10.1.0.1")}, "", "has no allocation", 1},
	} {
		m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: "calico.net"}}, testSnapshot(), []link{{veth.PodHostName("ns", "web"), 1450, c.routes}}, c.inv)
		var got string
		for _, ep := range m.Endpoints {
			got = fmt.Sprint(ep.Key.ContainerID, " ", ep.PodUID, " ", ep.Addresses)
			if ep.Network != "calico.net" || ep.Pod != "web" || ep.MTU != 1450 {
				t.Errorf("%s: %+v", c.name, ep)
			}
		}
		problems := strings.Join(m.problems, "\n")
		if got != c.endpoint || !strings.Contains(problems, c.problem) || (c.problem == "") != (problems == "") || len(m.notes) != c.notes {
			t.Errorf("%s: endpoint %q, problems %q, notes %q", c.name, got, problems, m.notes)
		}
	}
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, testSnapshot(), nil, inventory{Pods: web("c", "10.1.0.2")}); len(m.problems) != 1 {
		t.Errorf("a pod without a link: %q", m.problems)
	}
}

func TestMatchInterruptedDeletion(t *testing.T) {
	inv := inventory{[]allocation{allocated("10.1.0.2", "web", "c", "1")}, []pod{{Namespace: "ns", Name: "web", ContainerID: "c", Deleting: true}}}
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, testSnapshot(), nil, inv); len(m.Deleted) != 1 || !slices.Equal(m.Deleted[0].Addresses, addrs("10.1.0.2")) {
		t.Errorf("the address is not released: %+v", m)
	}
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, testSnapshot(), []link{{"cali1", 1450, addrs("10.1.0.2")}}, inv); len(m.Deleted) != 0 {
		t.Errorf("the address of another link is released: %+v", m)
	}
	inv.Pods[0].Deleting = false
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, testSnapshot(), nil, inv); len(m.Deleted) != 0 {
		t.Errorf("the address of a starting pod is released: %+v", m)
	}
}

func TestMatchTunnels(t *testing.T) {
	snap, addr := testSnapshot(), netip.MustParseAddr("10.1.0.7")
	snap.Nodes[0].Tunnels[model.TunnelVXLAN4].Addr = addr
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, snap, nil, inventory{}); len(m.problems) != 1 || m.Tunnels[model.TunnelVXLAN4].IsValid() {
		t.Errorf("without an allocation: %+v", m)
	}
	inv := inventory{Allocations: []allocation{{Addr: addr.Next(), Handle: "vxlan-tunnel-addr-n1"}, {Addr: addr, Handle: "vxlan-tunnel-addr-n1"}}}
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, snap, nil, inv); len(m.problems) != 0 || m.Tunnels[model.TunnelVXLAN4] != addr {
		t.Errorf("with two allocations: %+v", m)
	}
}

func TestOnlyLastingDisagreementsCount(t *testing.T) {
	var a auditor
	start := time.Unix(1000, 0)
	a.age([]string{"stays", "flaps"}, start)
	a.age([]string{"stays"}, start.Add(lasting/2))
	if old := a.age([]string{"stays", "flaps"}, start.Add(lasting)); !slices.Equal(old, []string{"stays"}) {
		t.Errorf("lasting: %q", old)
	}
}

func TestMatchBorrowedWireGuardAddress(t *testing.T) {
	addr, block := netip.MustParseAddr("fd01::1"), netip.MustParsePrefix("fd01::/122")
	snap := &model.Snapshot{Nodes: []model.Node{{Name: "n1", WireGuard: [2]model.WireGuardEnd{1: {Addr: addr}}}}, Blocks: []model.Block{{CIDR: block, Node: "n2"}}}
	if got := blocksToRead("n1", snap, nil, nil); len(got) != 1 || got[0] != block {
		t.Errorf("the blocks to read are %v", got)
	}
	inv := inventory{Allocations: []allocation{{Addr: addr, Block: block, Handle: "wireguard-v6-tunnel-addr-n1"}}}
	if m := match("n1", takeover.Calico{CNI: takeover.CNI{Network: ""}}, snap, nil, inv); len(m.problems) != 0 || m.Tunnels[model.TunnelWireGuard6] != addr {
		t.Errorf("%+v", m)
	}
}
