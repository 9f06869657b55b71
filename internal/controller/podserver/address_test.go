package podserver

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

func TestOwnNodeAddress(t *testing.T) {
	local := map[netip.Addr]bool{}
	for _, a := range []string{"127.0.0.1", "192.0.2.1", "fd00::1"} {
		local[netip.MustParseAddr(a)] = true
	}
	node := func(kind corev1.NodeAddressType, addrs ...string) (n nodeshard.Node) {
		for _, a := range addrs {
			n.Addresses = append(n.Addresses, corev1.NodeAddress{Type: kind, Address: a})
		}
		return n
	}
	const internal, none = corev1.NodeInternalIP, "invalid IP"
	for name, c := range map[string]struct {
		nodes []nodeshard.Node
		want  string
	}{
		"the first local one": {[]nodeshard.Node{node(internal, "192.0.2.2"), node(internal, "192.0.2.9", "fd00::1", "192.0.2.1")}, "fd00::1"},
		"two Nodes":           {[]nodeshard.Node{node(internal, "192.0.2.1"), node(internal, "fd00::1")}, none},
		"an ExternalIP":       {[]nodeshard.Node{node(corev1.NodeExternalIP, "192.0.2.1")}, none},
		"loopback, malformed": {[]nodeshard.Node{node(internal, "127.0.0.1", "n1")}, none},
	} {
		if got := ownNodeAddress(c.nodes, local).String(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
