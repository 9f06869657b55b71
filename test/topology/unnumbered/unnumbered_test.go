// Package unnumbered runs BGP unnumbered between four nodes and two FRR ToRs. The scenarios run in order, and each
// restores the fabric.
package unnumbered

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// TestUnnumbered_Slow starts no BFD process.
func TestUnnumbered_Slow(t *testing.T) {
	f := newFabric(scenario.UpWithLongHoldTime(t, "unnumbered"))
	f.AddPods(t, 1)
	scenario.Run(t, f, "01 nodes and ToRs find each other", found)
	scenario.Run(t, f, "02 pods and loopbacks are reachable", talk)
	scenario.Run(t, f, "03 the stock gobgp CLI", uplinks.GoBGPCLI)
	scenario.Run(t, f, "04 an edit bounces only the session it must", uplinks.EditPeer)
	scenario.Run(t, f, "09 a ToR is replaced", torReplaced)
	scenario.Run(t, f, "10 VXLAN over ToRs without pod routes", tunnels)
	scenario.Run(t, f, "11 the host's packets start from its loopback", source)
}

func TestUnnumbered_Timing(t *testing.T) {
	f := newFabric(scenario.Up(t, "unnumbered"))
	f.BFD = true
	for _, n := range f.Agents() {
		operator.StartBFD(t, n)
	}
	f.AddPods(t, 1)
	scenario.Run(t, f, "01 nodes and ToRs find each other", found)
	scenario.Run(t, f, "05 an uplink is cut", uplinks.UplinkCut)
	scenario.Run(t, f, "06 a ToR restarts gracefully", uplinks.ToRRestart)
	scenario.Run(t, f, "07 the agent is killed", uplinks.AgentKilled)
	scenario.Run(t, f, "08 a ToR is dead, its links are not", func(t *testing.T, f *uplinks.Fabric) { f.Silent(t, "tor2", 1, "prerouting") })
	scenario.Run(t, f, "09 a ToR is replaced", torReplaced)
}

func newFabric(up *scenario.Fabric) *uplinks.Fabric {
	f := &uplinks.Fabric{
		Fabric: up, ToR: "tor1", Port: "eth1", Far: "n3", ASN: "65011", FarASN: "65013",
		PeerLine: "  peerInterface: eth1\n",
		Learned:  func(n *lab.Node, v6 bool) []netip.Prefix { return []netip.Prefix{loopback(n, v6)} },
	}
	f.Peers = func(n *lab.Node, _ bool) ([]netip.Addr, error) { return routers(f, n) }
	return f
}

// routers returns the link-local addresses of both ToRs on their links to a node, with the node's interfaces as zones.
func routers(f *uplinks.Fabric, n *lab.Node) ([]netip.Addr, error) {
	var out []netip.Addr
	for tor := 1; tor <= 2; tor++ {
		a, err := linkLocal(f.Node(fmt.Sprint("tor", tor)), "eth"+strings.TrimPrefix(n.Name(), "n"))
		if err != nil {
			return nil, err
		}
		out = append(out, a.WithZone(fmt.Sprint("eth", tor)))
	}
	return out, nil
}

// linkLocal returns a node's link-local address on a link. It fails if the link has any other address.
func linkLocal(n *lab.Node, link string) (out netip.Addr, err error) {
	err = n.Do(func() error {
		i, err := net.InterfaceByName(link)
		if err != nil {
			return err
		}
		addrs, err := i.Addrs()
		if err != nil || len(addrs) != 1 {
			return fmt.Errorf("%s has the addresses %v on %s: %w", n, addrs, link, errors.Join(err, errors.New("want one")))
		}
		p, err := netip.ParsePrefix(addrs[0].String())
		out = p.Addr()
		return err
	})
	return out, err
}

func loopback(n *lab.Node, v6 bool) netip.Prefix {
	number := strings.TrimPrefix(n.Name(), "n")
	if v6 {
		return netip.MustParsePrefix("fd00::1" + number + "/128")
	}
	return netip.MustParsePrefix("10.0.0.1" + number + "/32")
}

func found(t *testing.T, f *uplinks.Fabric) {
	ctx := scenario.Context(t, time.Minute)
	f.AwaitHealthy(t)
	for _, n := range f.Agents() {
		st := operator.Status(t, n)
		if err := operator.NoProblems(st); err != nil {
			t.Error(err)
		}
		for _, p := range st.Peers {
			if want := map[string]uint32{"eth1": 65001, "eth2": 65002}[p.Address.Zone()]; p.ASN != want {
				t.Errorf("%s: %s is of AS %d, want %d from the peer's OPEN", n, p.Address, p.ASN, want)
			}
		}
		if st.MTU != 1500 {
			t.Errorf("%s: pods get MTU %d", n, st.MTU)
		}
		out, err := n.Exec(ctx, "ip", "-4", "-o", "address", "show", "scope", "global")
		if err != nil || strings.Count(out, "inet ") != 1 || !strings.Contains(out, loopback(n, false).String()) {
			t.Errorf("%s has other IPv4 addresses than that of its loopback: %v\n%s", n, err, out)
		}
	}
	// FRR identifies its neighbors only by interface name.
	out, err := f.Node("tor1").Exec(ctx, "vtysh", "-c", "show bgp ipv4 unicast summary established")
	if err != nil || !strings.Contains(out, "n1") && !strings.Contains(out, "eth1") {
		t.Errorf("%v\n%s", err, out)
	}
}

func talk(t *testing.T, f *uplinks.Fabric) {
	ctx := scenario.Context(t, time.Minute)
	f.PodsTalk(t, 20*time.Second)
	// The uplinks have no IPv4 address, so a host sends from its loopback address.
	for _, from := range f.Agents() {
		for _, to := range f.Agents() {
			for _, v6 := range []bool{false, true} {
				if from != to {
					scenario.Eventually(t, 10*time.Second, "hosts reach each other", func() error { return operator.Ping(ctx, from, loopback(to, v6).Addr()) })
				}
			}
		}
	}
}

// torReplaced changes the ToR's MAC and link-local address on its link to n1, as replacing the switch would.
func torReplaced(t *testing.T, f *uplinks.Fabric) {
	ctx := scenario.Context(t, time.Minute)
	for _, c := range [][]string{
		{"ip", "link", "set", "eth1", "down"}, {"ip", "link", "set", "eth1", "address", "02:00:00:00:99:01"}, {"ip", "link", "set", "eth1", "up"},
	} {
		if out, err := f.Node("tor1").Exec(ctx, c...); err != nil {
			t.Fatal(err, out)
		}
	}
	f.AwaitHealthy(t)
}

// source sets deviceRouteSourceAddress on one node.
func source(t *testing.T, f *uplinks.Fabric) {
	ctx := scenario.Context(t, time.Minute)
	m := operator.ManifestsOf(f.Fabric)
	m.Write(t, "felix.yaml", `apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: node.n1}
spec: {deviceRouteSourceAddress: 10.0.0.11, deviceRouteSourceAddressIPv6: "fd00::11"}
`)
	st := operator.Status(t, f.Node("n3"))
	for _, want := range []string{" src ", ""} {
		for _, v6 := range []bool{false, true} {
			family, addr := "-4", loopback(f.Node("n1"), v6).Addr().String()
			if v6 {
				family = "-6"
			}
			scenario.Eventually(t, 20*time.Second, "routes with the node's address", func() error {
				out, err := f.Node("n1").Exec(ctx, "ip", family, "route", "show", operator.BlocksOf(st, v6)[0].String())
				if err == nil && strings.Contains(out, " src "+addr) != (want != "") {
					err = errors.New(out)
				}
				return err
			})
		}
		if want != "" {
			f.PodsTalk(t, 20*time.Second)
			m.Remove(t, "felix.yaml")
		}
	}
}
