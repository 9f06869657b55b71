package encryption

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongSurroundings runs WireGuard beside other programs and outdated objects, with strict reverse path checks. It is
// not parallel, because its lab has the same name as that of TestLongSwitching.
func TestLongSurroundings(t *testing.T) {
	f := up(t, "one-subnet", true, "sw")
	sh(t, f.Node("sw"), "ip address add 10.10.0.1/24 dev br0; ip address add fd00:10:10::1/64 dev br0")
	f.start(t, f.Agents()...)
	f.AddPods(t, 1)
	f.PodsTalk(t, time.Minute)
	f.run(t,
		step{"older connections are reported, and required mode ends them", oldConnections},
		step{"foreign rules and marks bypass nothing", foreignRules},
		step{"a deleted Node keeps its tunnel", deletedNode},
		step{"a stale Node does not take a tunnel, also after a reboot", staleNode},
		step{"a blocked port is reported", blockedPort},
		step{"a path that drops large packets is reported", narrowPath},
		step{"one node switches off", oneNodeOff},
		step{"pools over the nodes' network cut no host off", poolsOverHosts},
	)
}

func (f *fabric) awaitNoProblems(t *testing.T) {
	t.Helper()
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "no problems", func(st status.Status) error {
			if len(st.Problems)+len(st.Warnings) > 0 {
				return fmt.Errorf("%v %q", st.Problems, st.Warnings)
			}
			return nil
		})
	}
}

func awaitProblem(t *testing.T, n *lab.Node, words ...string) {
	t.Helper()
	operator.Await(t, time.Minute, n, "the problem", func(st status.Status) error { return operator.Problem(st, words...) })
}

func oldConnections(t *testing.T, f *fabric) {
	n1, backend := f.Node("n1"), f.pod("n2")
	serve(t, backend, 8080)
	var masqueraded, direct []net.Conn
	dial := func(from traffic.Space, to netip.AddrPort) (c net.Conn) {
		must(t, from.Do(func() (err error) { c, err = net.DialTimeout("tcp", to.String(), lab.Slow(10*time.Second)); return err }))
		t.Cleanup(func() { c.Close() })
		return c
	}
	for family := range 2 {
		s := serviceOf(family, backend)
		s.install(t, n1, nftablesProxy)
		masqueraded = append(masqueraded, dial(f.pod("n1"), netip.AddrPortFrom(host(family, 11), 30080)))
		direct = append(direct, dial(n1, s.backend))
	}
	f.manifests.Write(t, "felix.yaml", enabled)
	awaitTunnels(t, 2, f.Agents()...)
	for _, field := range []string{"wireguardEnabled:", "wireguardEnabledV6:"} {
		awaitProblem(t, n1, field, "2 connections", "is not encrypted")
	}
	for _, c := range append(masqueraded, direct...) {
		_, err := c.Write([]byte("x"))
		must(t, err)
	}

	f.manifests.Write(t, "felix.yaml", required)
	for _, field := range []string{"wireguardEnabled:", "wireguardEnabledV6:"} {
		awaitProblem(t, n1, field, "1 connection ", "is dropped")
	}
	for _, c := range masqueraded {
		scenario.Eventually(t, time.Minute, "the connection is reset", func() error {
			if _, err := c.Write([]byte("x")); err == nil {
				return errors.New("it is open")
			}
			return nil
		})
	}
	for _, c := range direct {
		c.Close()
	}
	f.awaitNoProblems(t)
	f.manifests.Write(t, "felix.yaml", enabled)
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "required mode has ended", func(st status.Status) error {
			if st.WireGuard.Required {
				return errors.New("it has not")
			}
			return nil
		})
	}
}

// foreignRules adds the rules of wg-quick, and a mark that has WireGuard's bit.
func foreignRules(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	before := sh(t, n1, "ip rule; ip -6 rule")
	const rules = "for v in -4 -6; do ip $v rule %[1]s not fwmark 51820 table 51820; ip $v rule %[1]s table main suppress_prefixlength 0; done"
	sh(t, n1, rules, "add")
	sh(t, n1, "nft 'table inet other { chain c { type filter hook prerouting priority mangle; iifname \"cali*\" meta mark set 0x200000; }; }'")
	scenario.Eventually(t, time.Minute, "Causeway's rules are first", func() error {
		if out := sh(t, n1, "for v in -4 -6; do ip $v rule | grep -m1 -E '7179|51820|suppress'; done"); strings.Count(out, "lookup 7179") != 2 {
			return errors.New(out)
		}
		return nil
	})
	f.allEncrypted(t)
	f.awaitNoProblems(t)
	sh(t, n1, rules+"; nft delete table inet other", "del")
	scenario.Eventually(t, time.Minute, "the default priority", func() error {
		if after := sh(t, n1, "ip rule; ip -6 rule"); after != before {
			return errors.New(after)
		}
		return nil
	})
}

// deletedNode deletes n2, restarts the agent of n1, and registers n2 again without its key.
func deletedNode(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	streams, stop := f.streams(t, "n2"), f.capture(t)
	nodes := f.manifests.Read(t, "nodes.yaml")
	others := slices.DeleteFunc(strings.Split(nodes, "---\n"), func(document string) bool { return strings.Contains(document, "name: n2\n") })
	f.manifests.Write(t, "nodes.yaml", strings.Join(others, "---\n"))
	awaitTunnels(t, 1, n1)
	f.kill(t, n1)
	f.start(t, n1)
	awaitTunnels(t, 1, n1)
	streams.Afterwards(t, 500*time.Millisecond)
	const keys = "/etc/causeway/manifests/ipam/wireguard/n2.yaml"
	sh(t, n1, "mv %s /run/keys", keys)
	f.manifests.Write(t, "nodes.yaml", nodes)
	streams.Afterwards(t, 2*time.Second)
	sh(t, n1, "test -e %s || cp /run/keys %[1]s", keys)
	awaitTunnels(t, 2, f.Agents()...)
	streams.LostNothing(t)
	must(t, stop().Err())
}

func staleNode(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	streams, stop := f.streams(t, "n2"), f.capture(t)
	// Without a handshake this name and this key would come first.
	f.manifests.Write(t, "stale.yaml", `{apiVersion: v1, kind: Node, metadata: {name: m2, annotations: {projectcalico.org/IPv4Address: 10.10.0.12/24,
  projectcalico.org/WireguardPublicKey: AAAAAAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA=}}}`)
	awaitProblem(t, n1, "Node n2", "which is that of Node m2")
	streams.Afterwards(t, time.Second)
	streams.LostNothing(t)
	must(t, stop().Err())

	f.kill(t, n1)
	sh(t, n1, "ip link delete wireguard.cali; ip route flush table 7179")
	f.start(t, n1)
	awaitTunnels(t, 2, n1)
	f.PodsTalk(t, time.Minute)
	f.allEncrypted(t)
	awaitProblem(t, n1, "Node m2", "no WireGuard handshake")
	f.manifests.Remove(t, "stale.yaml")
	f.awaitNoProblems(t)
}

// blockedPort drops the packets of a tunnel in use between the nodes. Its last handshake is recent.
func blockedPort(t *testing.T, f *fabric) {
	n1, n2 := f.Node("n1"), f.Node("n2")
	contains(t, sh(t, n1, "wg show all persistent-keepalive"), "\t25\n")
	f.streams(t, "n2")
	sh(t, n2, "for a in 10.10.0.11/32 fd00:10:10::11/128; do ip route add blackhole $a; done")
	for _, family := range []string{"IPv4", "IPv6"} {
		awaitProblem(t, n1, "Node n2", family, "stopped replying")
	}
	sh(t, n2, "for a in 10.10.0.11/32 fd00:10:10::11/128; do ip route delete blackhole $a; done")
	f.PodsTalk(t, time.Minute)
	f.awaitNoProblems(t)
}

// narrowPath drops the large packets for n2. A bridge with a smaller MTU would send Packet Too Big for IPv6.
func narrowPath(t *testing.T, f *fabric) {
	n1, n2 := f.Node("n1"), f.Node("n2")
	f.streams(t, "n2")
	sh(t, n2, "nft 'table inet narrow { chain c { type filter hook prerouting priority -500; iifname eth1 meta length > 1400 drop; }; }'")
	for _, family := range []string{"IPv4", "IPv6"} {
		awaitProblem(t, n1, "Node n2", family, "small packets", "lower wireguardMTU")
	}
	if err := operator.Problem(operator.Status(t, n1), "Node n3"); err == nil {
		t.Error("n3 is reported, too")
	}
	f.manifests.Write(t, "felix.yaml", strings.Replace(enabled, "spec: {", "spec: {wireguardMTU: 1300, wireguardMTUV6: 1300, ", 1))
	f.awaitNoProblems(t)
	sh(t, n2, "nft delete table inet narrow")
	f.manifests.Write(t, "felix.yaml", enabled)
}

// oneNodeOff shows that a held key ends, and that nothing is lost meanwhile.
func oneNodeOff(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	f.WaitEstablished(t, time.Minute)
	streams := f.streams(t, "n2")
	f.manifests.Write(t, "n2.yaml", header+"metadata: {name: node.n2}\nspec: {wireguardEnabled: false, wireguardEnabledV6: false}\n")
	awaitProblem(t, n1, "Node n2", "no WireGuard key", "is not encrypted")
	scenario.Eventually(t, time.Minute, "n1 has only the peer n3", func() error {
		if out := sh(t, n1, "wg show all peers"); strings.Count(out, "\n") != 2 {
			return errors.New(out)
		}
		return nil
	})
	streams.Afterwards(t, 300*time.Millisecond)
	streams.LostNothing(t)
	f.manifests.Remove(t, "n2.yaml")
	awaitTunnels(t, 2, f.Agents()...)
}

func poolsOverHosts(t *testing.T, f *fabric) {
	n1, sw := f.Node("n1"), f.Node("sw")
	serve(t, sw, 8080)
	serve(t, n1, 8080)
	serve(t, f.Node("n2"), 8080)
	serve(t, f.pod("n2"), 8080)
	pool := func(spec string) {
		const text = "---\n{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: company%d}, spec: {cidr: '%s', %s}}\n"
		f.manifests.Write(t, "company.yaml", fmt.Sprintf(text, 4, "10.10.0.0/16", spec)+fmt.Sprintf(text, 6, "fd00:10:10::/48", spec))
	}
	reach := func(from traffic.Space, to netip.Addr, port uint16) netip.Addr {
		t.Helper()
		seen, err := exchange(from, netip.Addr{}, netip.AddrPortFrom(to, port))
		must(t, err)
		return seen
	}
	pool("disabled: true")
	f.manifests.Write(t, "felix.yaml", required)
	operator.Await(t, time.Minute, n1, "required mode", func(st status.Status) error {
		if !st.WireGuard.Required || len(st.Pools) != 4 {
			return fmt.Errorf("%+v, %v", st.WireGuard, st.Pools)
		}
		return nil
	})
	for family := range 2 {
		sh(t, sw, "ip route add %s via %s", f.pod("n1").Address(family == 1), host(family, 11))
		reach(n1, host(family, 1), 8080)
		reach(sw, host(family, 11), 8080)
		reach(f.pod("n1"), host(family, 1), 8080)
	}
	f.awaitNoProblems(t)

	pool("nodeSelector: '!all()'")
	stop := f.capture(t)
	for family := range 2 {
		awaitProblem(t, n1, fmt.Sprint("IPPool company", 4+2*family), "overlaps a subnet of the nodes")
		serviceOf(family, f.pod("n2")).install(t, n1, nftablesProxy)
		reach(n1, host(family, 1), 8080)
		reach(sw, host(family, 11), 8080)
		reach(f.pod("n1"), host(family, 12), 8080)
		tunnel := operator.Status(t, n1).WireGuard.Devices[family].Address
		if seen := reach(sw, host(family, 11), 30080); seen != tunnel {
			t.Errorf("the backend of the NodePort saw %s, want %s", seen, tunnel)
		}
	}
	must(t, stop().Err())
}
