package audit

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

func pod(name, container string, addrs ...string) model.Endpoint {
	ep := model.Endpoint{Namespace: "x", Pod: name}
	ep.Key.ContainerID = container
	for _, a := range addrs {
		ep.Addresses = append(ep.Addresses, netip.MustParseAddr(a))
	}
	return ep
}

func slot(handle, node string) ipam.Slot {
	return ipam.Slot{Handle: handle, Attrs: map[string]string{ipam.AttrNode: node}}
}

func TestAudit(t *testing.T) {
	resting := ipam.Slot{ReleasedAt: time.Unix(1, 0)}
	in := Input{
		Nodes: []string{"a", "b", "silent"},
		Pools: map[string]netip.Prefix{"p": netip.MustParsePrefix("10.0.0.0/28"), "empty": netip.MustParsePrefix("fd00::/64")},
		Blocks: []*ipam.Block{{CIDR: netip.MustParsePrefix("10.0.0.0/29"), Slots: []ipam.Slot{
			slot("k8s-pod-network.c0", "a"), slot("causeway-stash-a", "a"), slot("k8s-pod-network.gone", "a"), slot("k8s-pod-network.late", "silent"),
			slot("k8s-pod-network.old", "dismissed"), slot("vxlan-tunnel-addr-a", "a"), resting, {},
		}}},
		Held: map[string][]model.Endpoint{
			"a": {pod("well", "c0", "10.0.0.0"), pod("starting", "c1", "10.0.0.1"), pod("lost", "c2", "10.0.0.7"), pod("foreign", "c3", "192.0.2.1")},
			"b": {pod("twin", "c4", "10.0.0.0")},
		},
	}
	got := []string{}
	for _, f := range Check(in) {
		got = append(got, f.Kind+" "+f.Address.String())
	}
	want := []string{"used twice 10.0.0.0", "unrecorded 10.0.0.7", "leaked 10.0.0.2", "leaked 10.0.0.4"}
	if !slices.Equal(got, want) {
		t.Errorf("found %q, wanted %q", got, want)
	}
	use := Usage(in)
	if len(use) != 2 || use[0] != (Pool{Name: "p", CIDR: in.Pools["p"], Blocks: 1, Addresses: 8, InUse: 5, Preallocated: 1, CoolingDown: 1, Unclaimed: 50}) || use[1].Unclaimed != 100 {
		t.Errorf("pools: %+v", use)
	}
}

// TestEgressAddress checks that an address without a pod and a node is not taken for a leak.
func TestEgressAddress(t *testing.T) {
	in := Input{
		Nodes: []string{"a"}, Held: map[string][]model.Endpoint{"a": nil},
		Blocks: []*ipam.Block{{CIDR: netip.MustParsePrefix("198.51.100.0/32"), Affinity: "virtual:egress", Slots: []ipam.Slot{
			{Handle: "egress-1", Attrs: map[string]string{"egressGateway": "partner", ipam.AttrNamespace: "x"}},
		}}},
	}
	if found := Check(in); len(found) > 0 {
		t.Errorf("found %v", found)
	}
}
