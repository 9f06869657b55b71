package encryption

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongRequired runs two nodes with their addresses on loopbacks under two ToRs. A capture on both ToRs and streams
// between the pods run through all scenarios, and one clear packet fails the test.
func TestLongRequired(t *testing.T) {
	t.Parallel()
	f := up(t, "two-tors", false, "tor1", "tor2")
	f.manifests.Edit(t, "bgp.yaml", "  name: default\n", "  name: default\n  annotations: {causeway-net.github.io/announce-interfaces: lo}\n")
	// A busy machine must not look like a dead path.
	f.manifests.Write(t, "bfd.yaml", fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: BFDConfiguration, metadata: {name: default}, spec: {interfaces: "+
		"[{matchPattern: '*', minimumSendInterval: %s, minimumRecvInterval: %[1]s}]}}\n", lab.Slow(500*time.Millisecond)))
	f.manifests.Write(t, "felix.yaml", required)
	stop := f.capture(t)
	bfd := map[*lab.Node]*exec.Cmd{}
	f.restartBFD = func(n *lab.Node) {
		if old := bfd[n]; old != nil {
			_, _ = old.Process.Signal(syscall.SIGTERM), old.Wait()
		}
		bfd[n] = operator.StartBFD(t, n)
	}
	for _, n := range f.Agents() {
		f.restartBFD(n)
	}
	f.start(t, f.Agents()...)
	f.AddPods(t, 1)
	awaitTunnels(t, 1, f.Agents()...)
	streams := f.streams(t, "n2")
	f.run(t,
		step{"the tools show the encryption", tools},
		step{"BFD and a drain move the tunnel", failover},
		step{"a key is rotated", rotate},
		step{"other programs remove rules, routes and devices", damage},
		step{"a node without a key or a handshake is reported", faults},
		step{"a node reboots, and its configuration is unreadable", reboot},
	)
	must(t, stop().Err())
	for _, s := range streams {
		s.Stop()
	}
	f.run(t, step{"switching off loses nothing", leave}, step{"cleanup removes everything", cleanup})
}

// TestRequiredServices_Slow shows that required mode breaks no path of hosts and Services.
func TestRequiredServices_Slow(t *testing.T) {
	f := up(t, "one-subnet", true, "sw")
	f.manifests.Write(t, "felix.yaml", required)
	stop := f.capture(t)
	f.start(t, f.Agents()...)
	f.AddPods(t, 1)
	awaitTunnels(t, 2, f.Agents()...)
	f.WaitEstablished(t, time.Minute)
	f.PodsTalk(t, time.Minute)
	f.run(t, step{"hosts and Services", hostsAndServices}, step{"addresses move between nodes", borrow})
	must(t, stop().Err())
}

func (f *fabric) explain(t *testing.T) string {
	return sh(t, f.Node("n1"), "causewayctl explain %s %s || true", f.pod("n1").Address(false), f.pod("n2").Address(false))
}

func tools(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	f.WaitEstablished(t, time.Minute)
	contains(t, sh(t, n1, "causewayctl status"), "IPv4 WireGuard, required, to 1 of 1 node;")
	contains(t, sh(t, n1, "curl -sS --unix-socket /run/causeway/agent.sock http://agent/metrics"), "causeway_wireguard_required 1",
		`causeway_wireguard_nodes{family="IPv6",state="encrypted"} 1`, `wireguard_meta{hostname="n1",iface="wireguard.cali",listen_port="51820"`,
		`wireguard_bytes_sent{hostname="n1",peer_endpoint="10.0.0.12:51820"`, "wireguard_bytes_rcvd{", "wireguard_latest_handshake_seconds{")
	explained := f.explain(t)
	if contains(t, explained, "encrypted by WireGuard for n2 at 10.0.0.12:51820"); strings.Contains(explained, "foreign") {
		t.Error(explained)
	}
	// The peers keep the loopbacks as endpoints, although the packets leave by links with other addresses.
	contains(t, sh(t, n1, "wg show all endpoints"), "10.0.0.12:51820", "[fd00::12]:51821")
	for _, private := range strings.Fields(sh(t, n1, "wg show all private-key | cut -f2")) {
		operator.Hidden(t, scenario.Context(t, time.Minute), n1, private)
		if found := sh(t, n1, "grep -rlF -e '%s' /etc/causeway /var/lib/causeway /run/causeway || true", private); found != "" {
			t.Errorf("a private key is in %s", found)
		}
	}
}

func failover(t *testing.T, f *fabric) {
	ctx, n1 := scenario.Context(t, 2*time.Minute), f.Node("n1")
	bfd := func(check func(status.Status, ...netip.Addr) error, tors ...int) {
		for i, n := range f.Agents() {
			var peers []netip.Addr
			for _, tor := range tors {
				peers = append(peers, netip.MustParseAddr(fmt.Sprintf("10.%d.%d.0", tor, i+1)), netip.MustParseAddr(fmt.Sprintf("fd00:%d:%d::1", tor, i+1)))
			}
			operator.Await(t, time.Minute, n, "BFD", func(st status.Status) error { return check(st, peers...) })
		}
	}
	bfd(operator.BFDUp, 1, 2)
	for tor := 1; tor <= 2; tor++ { // one of the two carries the tunnel
		operator.Silence(ctx, t, f.Node(fmt.Sprint("tor", tor)), "prerouting")
		bfd(operator.BFDDown, tor)
		f.PodsTalk(t, time.Minute)
		operator.Unsilence(ctx, t, f.Node(fmt.Sprint("tor", tor)))
		bfd(operator.BFDUp, 1, 2)
		f.WaitEstablished(t, time.Minute)
	}
	streams := f.streams(t, "n2")
	sh(t, n1, "causewayctl drain")
	f.PodsTalk(t, time.Minute)
	sh(t, n1, "causewayctl drain --undo")
	// wireguard-go sends on the interface of the peer's last packet, and can lose packets when the route moves.
	if native, err := n1.HasWireGuard(); native || err != nil {
		streams.LostNothing(t)
	} else {
		sandbox.SkipFeature(t, "WireGuard")
	}
	f.PodsTalk(t, time.Minute)
}

func rotate(t *testing.T, f *fabric) {
	n1, n2 := f.Node("n1"), f.Node("n2")
	old := operator.Status(t, n1).WireGuard.Devices[0].PublicKey
	streams := f.streams(t, "n2")
	out := sh(t, n1, "causewayctl rotate-key")
	key := strings.TrimSpace(sh(t, n1, "wg show wireguard.cali public-key"))
	if contains(t, out, "wireguard.cali of n1 has the public key "+key); key == old {
		t.Fatal("the key is unchanged")
	}
	scenario.Eventually(t, time.Minute, "n2 has only the new key", func() error {
		if peers := sh(t, n2, "wg show wireguard.cali peers"); peers != key+"\n" {
			return errors.New(peers)
		}
		return nil
	})
	f.PodsTalk(t, time.Minute)
	for _, s := range streams {
		t.Logf("longest outage %s", s.Stop().LongestOutage)
	}
}

// damage removes each protection while the agent is down. The remaining ones must hold, and the next agent repairs it.
func damage(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	for _, script := range []string{
		"ip rule del priority 99; ip -6 rule del priority 99",
		"ip route flush table 7179; ip -6 route flush table 7179",
		"nft delete table ip causeway-wireguard; nft delete table ip6 causeway-wireguard; ip link del wireguard.cali; ip link del wg-v6.cali",
	} {
		f.kill(t, n1)
		sh(t, n1, "%s", script)
		for _, v6 := range []bool{false, true} {
			if operator.Ping(t.Context(), f.pod("n1"), f.pod("n2").Address(v6)) == nil {
				t.Errorf("the pods reach each other after: %s", script)
			}
		}
		f.start(t, n1)
		awaitTunnels(t, 1, n1)
		f.PodsTalk(t, time.Minute)
	}
	// A running agent repairs a device at once.
	sh(t, n1, "ip address flush dev wireguard.cali; ip link set wireguard.cali down; ip link del wg-v6.cali")
	f.PodsTalk(t, time.Minute)
	contains(t, sh(t, n1, "ip address show wireguard.cali"), operator.Status(t, n1).WireGuard.Devices[0].Address.String())
}

// faults adds a node that runs no agent, and blocks the port of n2 during a key change.
func faults(t *testing.T, f *fabric) {
	n1, n2 := f.Node("n1"), f.Node("n2")
	f.manifests.Write(t, "n3.yaml", "{apiVersion: v1, kind: Node, metadata: {name: n3, annotations: {projectcalico.org/IPv4Address: 10.0.0.13/32}}}\n")
	sh(t, n2, "iptables -I INPUT -p udp --dport 51820 -j DROP; causewayctl rotate-key")
	operator.Await(t, time.Minute, n1, "the problems", func(st status.Status) error {
		return errors.Join(operator.Problem(st, "Node n3", "no WireGuard key for IPv4", "is dropped"), operator.Problem(st, "Node n2", "no WireGuard handshake for IPv4", "51820"))
	})
	contains(t, sh(t, n1, "causewayctl status"), "no key: n3; no handshake: n2")
	f.manifests.Remove(t, "n3.yaml")
	sh(t, n2, "iptables -D INPUT -p udp --dport 51820 -j DROP")
	f.PodsTalk(t, time.Minute)
	operator.Await(t, time.Minute, n1, "no problems", func(st status.Status) error {
		if len(st.Problems) > 0 {
			return fmt.Errorf("%v", st.Problems)
		}
		return nil
	})
}

// reboot gives n2 the state of a host that has just booted: only its state directory remains.
func reboot(t *testing.T, f *fabric) {
	ctx, n2 := scenario.Context(t, time.Minute), f.Node("n2")
	f.manifests.Write(t, "felix.yaml", strings.Replace(required, "spec: {}", "spec: {wireguardMTU: many}", 1))
	f.kill(t, n2)
	must(t, f.pod("n2").RemoveSandbox(ctx))
	sh(t, n2, "cp -a /var/lib/causeway /run/state; cp -a /etc/causeway/manifests/ipam/wireguard/n2.yaml /run; "+
		"causeway agent --cleanup; mkdir -p /var/lib/causeway /run/causeway; cp -a /run/state/. /var/lib/causeway; cp /run/n2.yaml /etc/causeway/manifests/ipam/wireguard")
	f.restartBFD(n2)
	f.start(t, n2)
	must(t, n2.AwaitCNI(ctx))
	pod, err := n2.AddPod(ctx, "after-boot", lab.PodOptions{})
	must(t, err)
	f.Pods = []*lab.Pod{f.pod("n1"), pod}
	// The pod sends from its first moment.
	stream, err := traffic.Start(ctx, traffic.Config{From: pod, To: f.pod("n1"), Target: f.pod("n1").Address(false), PPS: lab.SlowRate(500)})
	must(t, err)
	defer stream.Stop()
	if st := operator.Status(t, n2); st.WireGuard == nil || !st.WireGuard.Required {
		t.Errorf("required mode has ended: %+v", st.WireGuard)
	}
	f.PodsTalk(t, time.Minute)
	f.manifests.Write(t, "felix.yaml", "")
	operator.Await(t, time.Minute, n2, "the empty file", func(st status.Status) error {
		return errors.Join(operator.NoProblems(st), operator.Problem(st, "WireGuard stays required"))
	})
	f.PodsTalk(t, time.Minute)
	f.manifests.Write(t, "felix.yaml", required)
	awaitTunnels(t, 1, f.Agents()...)
}

func leave(t *testing.T, f *fabric) {
	f.WaitEstablished(t, time.Minute)
	streams := f.streams(t, "n2")
	f.manifests.Write(t, "felix.yaml", disabled)
	awaitRemoved(t, f)
	streams.LostNothing(t)
	clearText(t, f)
}

func cleanup(t *testing.T, f *fabric) {
	n1 := f.Node("n1")
	f.manifests.Write(t, "felix.yaml", required)
	awaitTunnels(t, 1, n1)
	f.kill(t, n1)
	contains(t, sh(t, n1, "causeway agent --cleanup"), "link wireguard.cali removed", "table ip6 causeway-wireguard removed")
	if left := leftovers(t, n1) + sh(t, n1, "ls /etc/causeway/manifests/ipam/wireguard | grep n1 || true"); left != "" {
		t.Error(left)
	}
}
