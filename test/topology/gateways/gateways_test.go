// Package gateways peers the nodes of two racks with their default gateways, by one BGPPeer.
package gateways

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

func sh(t *testing.T, n *lab.Node, script string) string {
	t.Helper()
	out, err := n.Exec(t.Context(), "sh", "-ec", script)
	must(t, err)
	return out
}

// peersAre waits until a node has exactly these sessions, and no problem.
func peersAre(t *testing.T, n *lab.Node, peers ...string) {
	t.Helper()
	var addrs []netip.Addr
	for _, p := range peers {
		addrs = append(addrs, netip.MustParseAddr(p))
	}
	operator.Await(t, time.Minute, n, "sessions", func(st status.Status) error {
		if len(st.Problems) > 0 || !st.Speaker.Synced {
			return fmt.Errorf("in sync: %t, problems: %v", st.Speaker.Synced, st.Problems)
		}
		return operator.Established(st, addrs...)
	})
}

func reports(t *testing.T, n *lab.Node, text string) {
	t.Helper()
	operator.Await(t, time.Minute, n, "the problem", func(st status.Status) error { return operator.Problem(st, "peerDefaultGateway", text) })
}

// watchRoutes returns a function that fails the test if a route of FRR or Causeway has changed in the kernel of n.
func watchRoutes(t *testing.T, n *lab.Node) (check func()) {
	events := make(chan netlink.RouteUpdate, 1000)
	must(t, n.Do(func() error { return netlink.RouteSubscribe(events, t.Context().Done()) }))
	return func() {
		for range len(events) {
			if e := <-events; e.Protocol == unix.RTPROT_BGP || e.Protocol == felix.RouteProtocol {
				t.Errorf("route event on %s: %v", n, e.Route)
			}
		}
	}
}

// The gateways of n1.
const v4, v6 = "10.50.1.1", "fd00:50:1::1"

// learnGateway returns the gateway that n2 has from router advertisements, and adds n2 to that router's peers.
func learnGateway(t *testing.T, f *scenario.Fabric) string {
	n2 := f.Node("n2")
	scenario.Eventually(t, time.Minute, "a router advertisement", func() error {
		if sh(t, n2, "ip -6 route show default") == "" {
			return errors.New("no default route")
		}
		return nil
	})
	advertised := strings.Fields(sh(t, n2, "ip -6 route show default"))[2]
	// FRR has no listen ranges for link-local addresses.
	own := netip.MustParsePrefix(strings.Fields(sh(t, n2, "ip -6 -brief address show eth1 scope link"))[2]).Addr()
	sh(t, f.Node("tor2"), fmt.Sprintf("vtysh -c configure -c 'router bgp' -c 'neighbor %s peer-group NODES' -c 'neighbor %[1]s interface eth2'", own))
	return advertised
}

// peerWithToRs checks the sessions and the routes after the start.
func peerWithToRs(t *testing.T, f *scenario.Fabric, advertised string) {
	n1, n2 := f.Node("n1"), f.Node("n2")
	peersAre(t, n1, v4, v6)
	peersAre(t, n2, "10.50.2.1", advertised+"%eth1")
	for n, asn := range map[*lab.Node]uint32{n1: 65001, n2: 65002} {
		if got := operator.Status(t, n).Peers[0].ASN; got != asn {
			t.Errorf("%s shows AS %d, want %d", n, got, asn)
		}
	}
	f.PodsTalk(t, time.Minute)
	if routes := sh(t, n1, "ip route"); strings.Contains(routes, "10.50.1.0/30") || !strings.Contains(routes, "10.50.2.0/30") {
		t.Errorf("only the learned route that covers the node's own gateway must be omitted:\n%s", routes)
	}
}

// TestGateways_Slow is the first scenario of TestLongGateways, without BFD.
func TestGateways_Slow(t *testing.T) {
	f := scenario.UpFile(t, scenario.LongHoldTime(t, write(t)))
	advertised := learnGateway(t, f)
	f.AddPods(t, 1)
	peerWithToRs(t, f, advertised)
}

func TestLongGateways(t *testing.T) {
	f := scenario.UpFile(t, write(t))
	n1, n2 := f.Node("n1"), f.Node("n2")
	advertised := learnGateway(t, f)
	operator.StartBFD(t, n1)
	operator.StartBFD(t, n2)
	f.AddPods(t, 1)
	step := func(name string, run func(*testing.T)) {
		if !t.Run(name, run) {
			t.FailNow()
		}
	}

	step("01 each node peers with its ToR", func(t *testing.T) {
		peerWithToRs(t, f, advertised)
		for _, n := range f.Agents() {
			operator.Await(t, time.Minute, n, "BFD", func(st status.Status) error {
				return operator.BFDUp(st, st.Peers[0].Address, st.Peers[1].Address)
			})
		}
	})
	step("02 the route vanishes and the agent restarts", func(t *testing.T) {
		streams := operator.StartStreams(t.Context(), t, n1.Pods()[0], n2.Pods()[0])
		defer watchRoutes(t, n1)()
		defer watchRoutes(t, f.Node("tor1"))()
		since := operator.SinceOf(operator.Status(t, n1))
		sh(t, n1, "ip route del default via "+v4)
		reports(t, n1, "has vanished")
		t.Log(sh(t, n1, "causewayctl problems || true"))
		since.Undisturbed(t, operator.Status(t, n1))
		agent := n1.Daemons()[0]
		must(t, agent.Kill(t.Context()))
		must(t, agent.Start(t.Context()))
		reports(t, n1, "has vanished")
		f.WaitEstablished(t, time.Minute)
		sh(t, n1, "ip route add default metric 100 via "+v4)
		peersAre(t, n1, v4, v6)
		streams.Afterwards(t, time.Second)
		streams.LostNothing(t)
	})
	step("03 the gateway changes", func(t *testing.T) {
		for _, gateway := range []string{"10.50.1.2", v4} {
			sh(t, n1, "ip route replace default metric 100 via "+gateway)
			peersAre(t, n1, gateway, v6)
			f.PodsTalk(t, time.Minute)
		}
	})
	step("04 the route stays away", func(t *testing.T) {
		sh(t, n1, "ip route del default via "+v4)
		reports(t, n1, "sourceAddress: None")
		sh(t, n1, "ip route del default")
		reports(t, n1, "no IPv4 default route")
		must(t, operator.Established(operator.Status(t, n1), netip.MustParseAddr(v6)))
		t.Log(sh(t, n1, "causewayctl peers; causewayctl problems || true"))
		sh(t, n1, "ip route add default via "+v4)
		peersAre(t, n1, v4, v6)
	})
	step("05 the carrier flaps", func(t *testing.T) {
		sh(t, f.Node("tor1"), "ip link set eth2 down; sleep 2; ip link set eth2 up")
		peersAre(t, n1, v4, v6)
		f.PodsTalk(t, time.Minute)
	})
	step("06 the mesh is on", func(t *testing.T) {
		operator.ManifestsOf(f).Restore(t, "bgp.yaml")
		operator.ManifestsOf(f).Edit(t, "bgp.yaml", "MeshEnabled: false", "MeshEnabled: true")
		peersAre(t, n1, v4, v6, "10.50.2.11", "fd00:50:2::11")
		f.PodsTalk(t, time.Minute)
		block := operator.BlocksOf(operator.Status(t, n2), false)[0].String()
		out, err := operator.GoBGP(t.Context(), n1, "neighbor", v4, "adj-out")
		if err != nil || strings.Contains(out, block) {
			t.Errorf("n1 must not re-advertise %s: %v\n%s", block, err, out)
		}
		t.Log(sh(t, n1, "causewayctl routes "+block))
	})
	step("07 IPv4 via IPv6", func(t *testing.T) {
		sh(t, n2, "ip -4 route replace default via inet6 "+advertised+" dev eth1")
		peersAre(t, n2, advertised+"%eth1")
		f.PodsTalk(t, time.Minute)
	})
	step("08 two uplinks", func(t *testing.T) {
		sh(t, n1, "ip route replace default nexthop via 10.50.3.1 nexthop via "+v4)
		operator.ManifestsOf(f).Edit(t, "bgp.yaml", "UseNodeIP", "None")
		peersAre(t, n1, v4, v6, "10.50.3.1")
		f.PodsTalk(t, time.Minute)
	})
	step("09 only a learned default route is left", func(t *testing.T) {
		sh(t, n1, "ip route del default")
		reports(t, n1, "has vanished")
		for _, tor := range []string{"tor1", "tor2"} {
			sh(t, f.Node(tor), "vtysh -c configure -c 'router bgp' -c 'address-family ipv4' -c 'network 0.0.0.0/0'")
		}
		peersAre(t, n1, v4, v6, "10.50.3.1")
		f.PodsTalk(t, time.Minute)
	})
}
