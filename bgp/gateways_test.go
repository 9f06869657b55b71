package bgp

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// gatewayInput has a node whose management network has the best default route.
func gatewayInput() Input {
	a, p := netip.MustParseAddr, netip.MustParsePrefix
	return Input{
		Node: "n1",
		Snapshot: &model.Snapshot{
			Nodes: []model.Node{{Name: "n1", IPv4: p("10.0.1.11/24")}, {Name: "n2", IPv4: p("10.0.2.11/24")}},
			BGP:   model.BGPConfig{ASN: 64512, ListenPort: 179},
			Peers: []model.BGPPeer{{Name: "tor", DefaultGateway: model.GatewayDualStack, SourceNodeIP: true}},
		},
		Gateways: []Gateway{
			{Addr: a("192.0.2.1"), Link: "mgmt", Metric: 10},
			{Addr: a("10.0.1.1"), Link: "eth1", Metric: 100, NodeLink: true},
			{Addr: a("10.0.1.2"), Link: "eth1", Metric: 200, NodeLink: true},
			{IPv6: true, Addr: a("fe80::1%eth1"), Link: "eth1", Metric: 1024, NodeLink: true},
		},
	}
}

func TestDefaultGateways(t *testing.T) {
	a, p := netip.MustParseAddr, netip.MustParsePrefix
	for name, c := range map[string]struct {
		change         func(*Input)
		peers, problem string
	}{
		"the node's link": {func(*Input) {}, "tor 10.0.1.1", ""},
		"any link":        {func(in *Input) { in.Snapshot.Peers[0].SourceNodeIP = false }, "tor 192.0.2.1", ""},
		"another node":    {func(in *Input) { in.Snapshot.Peers[0].Node = "n2" }, "", ""},
		"equal metrics":   {func(in *Input) { in.Gateways[2].Metric = 100 }, "tor 10.0.1.1, tor 10.0.1.2", ""},
		"dual stack":      {func(in *Input) { in.Snapshot.Nodes[0].IPv6 = p("fd00::11/64") }, "tor 10.0.1.1, tor fe80::1%eth1", ""},
		"IPv6":            {func(in *Input) { in.Snapshot.Peers[0].DefaultGateway = model.GatewayIPv6 }, "tor fe80::1%eth1", ""},
		"no route":        {func(in *Input) { in.Gateways = nil }, "", "no IPv4 default route"},
		"only management": {func(in *Input) { in.Gateways = in.Gateways[:1] }, "", "such as mgmt"},
		"vanished":        {func(in *Input) { in.Gateways[1].Vanished = true }, "tor 10.0.1.1, tor 10.0.1.2", "has vanished"},
		"diverted": {func(in *Input) {
			in.Gateways[1].Vanished = true
			in.Gateways[1].Diverted = true
		}, "tor 10.0.1.2", ""},
		"standby vanished": {func(in *Input) { in.Gateways[2].Vanished = true }, "tor 10.0.1.1", ""},
		"all vanished": {func(in *Input) {
			in.Gateways[1].Vanished = true
			in.Gateways[2].Vanished = true
		}, "tor 10.0.1.1", "has vanished"},
		"via a global IPv6": {func(in *Input) { in.Gateways[1].Addr = a("fd00::1") }, "", "cannot carry IPv4"},
		"via a node":        {func(in *Input) { in.Gateways[1].Addr = a("10.0.2.11") }, "", "is a node"},
		"loopback": {func(in *Input) {
			in.Snapshot.Nodes[0].IPv4 = p("10.9.9.9/32")
			in.Gateways = in.Gateways[:1]
		}, "tor 192.0.2.1", ""},
		"explicit peer": {func(in *Input) {
			in.Snapshot.Peers = append(in.Snapshot.Peers, model.BGPPeer{Name: "x", PeerIP: a("10.0.1.1"), ASN: 65001})
		}, "x 10.0.1.1", ""},
		"explicit peer without its password": {func(in *Input) {
			in.Snapshot.BGP.Locked = []string{"x"}
			in.Snapshot.BGP.Routers = []netip.Addr{a("10.0.1.1")}
		}, "", ""},
	} {
		in := gatewayInput()
		c.change(&in)
		s, problems := Desired(in)
		var peers []string
		for _, peer := range s.Peers {
			peers = append(peers, peer.Resource+" "+peer.Addr.String())
		}
		if got := strings.Join(peers, ", "); got != c.peers {
			t.Errorf("%s: peers %q, want %q", name, got, c.peers)
		}
		if (len(problems) == 0) != (c.problem == "") || !strings.Contains(fmt.Sprint(problems), c.problem) {
			t.Errorf("%s: problems %v, want %q", name, problems, c.problem)
		}
	}
}

func TestGatewayLimit(t *testing.T) {
	in := gatewayInput()
	g := in.Gateways[1]
	for range 100 {
		g.Addr = g.Addr.Prev()
		in.Gateways = append(in.Gateways, g)
	}
	s, problems := Desired(in)
	if len(s.Peers) != maxGateways || s.Peers[maxGateways-1].Addr != in.Gateways[1].Addr || len(problems) != 1 {
		t.Errorf("peers %v, problems %v", s.Peers, problems)
	}
}

// TestGatewaysOfOtherNodes checks that only nodes without such a BGPPeer have their routes re-advertised.
func TestGatewaysOfOtherNodes(t *testing.T) {
	in := gatewayInput()
	check := func(want string) {
		t.Helper()
		if s, _ := Desired(in); fmt.Sprint(s.Direct) != want {
			t.Errorf("direct: %v, want %s", s.Direct, want)
		}
	}
	check("[{10.0.1.1 [10.0.2.11]}]")
	in.Snapshot.Peers[0].Node = "n1"
	check("[]")
	in.Snapshot.BGP.Elsewhere = []model.RouterSession{{Node: "n2", Router: model.AnyGateway(false)}}
	check("[{10.0.1.1 [10.0.2.11]}]")
}
