package balancer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// absentAgent changes the endpoints and the routes while n3 keeps forwarding by its old table.
func (b *bed) absentAgent(t *testing.T) {
	b.start(t, true, 1, 1, 1)
	n := b.Node("n3")
	must(t, n.Daemon("agent").Kill(b.labContext()))
	start := sync.OnceFunc(func() { b.startAgent(t, n, n.Daemon("agent")) })
	defer start()
	conns := b.hold(t, targets...)
	// A new UDP flow is searched for first. The search ends on n3, which never chooses n4.
	b.survive(t, slices.DeleteFunc(slices.Clone(targets), func(to target) bool { return to.network == "udp" })...)
	conns = append(conns, b.hold(t, targets...)...) // some are on n4
	b.whileDrained(t, b.Node("n4"), func() {
		exchanged := make(chan error, 1)
		go func() { exchanged <- exchangeAll(conns) }()
		began := time.Now()
		select {
		case err := <-exchanged:
			must(t, err)
		case <-time.After(3 * time.Second):
			start()
			must(t, <-exchanged)
			t.Logf("connections have stalled for %.1f s, and the agent has started meanwhile", time.Since(began).Seconds())
		}
	})
	start()
	must(t, exchangeAll(conns))
}

// kubeProxyRestart keeps UDP flows through kube-proxy's cleanup of conntrack (kubernetes#122740).
func (b *bed) kubeProxyRestart(t *testing.T) {
	b.start(t, true, 2, 2, 1)
	conns := b.hold(t, targets...)
	for i, proxy := range b.proxies {
		must(t, proxy.Stop(b.labContext()))
		must(t, proxy.Start(b.labContext()))
		scenario.Eventually(t, time.Minute, "kube-proxy's first sync", func() error {
			_, err := b.nodes[i].Exec(b.labContext(), "sh", "-c", "curl -s http://127.0.0.1:10249/metrics | grep '^kubeproxy_sync_proxy_rules_duration_seconds_count.* [1-9]'")
			return err
		})
	}
	b.survive(t, targets...)
	must(t, exchangeAll(conns))
}

func (b *bed) strictRPFilter(t *testing.T) {
	const script = "for link in all default eth1 eth2; do sysctl net.ipv4.conf.$link.rp_filter=%d; done"
	b.start(t, true, 1, 1, 1)
	b.onAllNodes(t, fmt.Sprintf(script, 1), fmt.Sprintf(script, 0))
	b.survive(t, targets...)
}

// firewall drops by default, as with Docker or ufw. It has no rule for the balancer.
func (b *bed) firewall(t *testing.T) {
	const script = `for iptables in iptables ip6tables; do
  for match in "-i lo" "-m conntrack --ctstate ESTABLISHED,RELATED" "-p tcp --dport 179" "-p udp --dport 7179" "-p icmpv6"; do
    $iptables %s INPUT $match -j ACCEPT
  done
  $iptables -P INPUT %[2]s
  $iptables -P FORWARD %[2]s
done`
	b.start(t, true, 1, 1, 1)
	b.onAllNodes(t, fmt.Sprintf(script, "-A", "DROP"), fmt.Sprintf(script, "-D", "ACCEPT"))
	b.survive(t, targets...)
}

// strayRule drops new TCP packets without SYN, and then follows the remedy in the agents' warning.
func (b *bed) strayRule(t *testing.T) {
	const rule = "%s -t mangle %s PREROUTING %s -p tcp ! --syn -m conntrack --ctstate NEW -j DROP"
	add := func(t *testing.T, program, match string) {
		b.onAllNodes(t, fmt.Sprintf(rule, program, "-A", match), fmt.Sprintf(rule, program, "-D", match))
	}
	awaitProblems := func(t *testing.T, want int) {
		for _, n := range b.nodes {
			scenario.Eventually(t, 2*time.Minute, fmt.Sprintf("%d warnings on %s", want, n), func() error {
				out, err := n.Exec(b.labContext(), "sh", "-c", "causewayctl problems 2>&1 || true")
				if err == nil && strings.Count(out, "exclude the destination") != want {
					err = errors.New(out)
				}
				return err
			})
		}
	}
	b.start(t, true, 1, 1, 1)
	t.Run("reported", func(t *testing.T) {
		add(t, "iptables", "")
		add(t, "ip6tables", "")
		awaitProblems(t, len(ranges))
	})
	add(t, "iptables", "! -d "+ranges[0])
	add(t, "ip6tables", "! -d "+ranges[1])
	b.survive(t, targets...)
	awaitProblems(t, 0)
}

// hostEndpoints deny by default. Their policies are those that work without the balancer, and have no rule for it.
// A node with host endpoints for single interfaces needs one for the tunnel too.
func (b *bed) hostEndpoints(t *testing.T) {
	allow := func(destinations ...string) (rules string) {
		for i, a := range firstClient {
			rules += fmt.Sprintf(`{action: Allow, source: {nets: ["%s/%d"]}, destination: {nets: [%q]}}, `, a, a.BitLen(), destinations[i])
		}
		return rules
	}
	forward := "applyOnForward: true, egress: [{action: Allow}], ingress: [" + allow("10.244.0.0/16", "fd00:244::/64") + "{action: Deny}]"
	preDNAT := "applyOnForward: true, preDNAT: true, ingress: [" + allow(ranges[:]...) + "{action: Deny}]"
	for _, c := range []struct {
		name       string
		interfaces []string
		policy     string // denies the second client
	}{
		{"no-policy", []string{"*"}, ""},
		{"forward", []string{"*"}, forward},
		{"preDNAT", []string{"*"}, preDNAT},
		{"uplinks-forward", []string{"balance.cali", "eth1", "eth2"}, forward},
		{"uplinks-preDNAT", []string{"balance.cali", "eth1", "eth2"}, preDNAT},
	} {
		t.Run(c.name, func(t *testing.T) {
			b.start(t, true, 1, 1, 1)
			b.awaitSecondClient(t, true)
			b.addHostEndpoints(t, c.interfaces)
			if c.policy != "" {
				b.create(t, "globalnetworkpolicies", "{%s, kind: GlobalNetworkPolicy, metadata: {name: hosts}, spec: {selector: has(host), %s}}", calico, c.policy)
				b.awaitSecondClient(t, false)
			}
			b.survive(t, targets...)
		})
	}
}

func (b *bed) addHostEndpoints(t *testing.T, interfaces []string) {
	for _, n := range b.nodes {
		for i, name := range interfaces {
			b.create(t, "hostendpoints", `{%s, kind: HostEndpoint, metadata: {name: %s-%d, labels: {host: ""}}, spec: {node: %s, interfaceName: %q}}`, calico, n, i, n, name)
		}
		operator.Await(t, time.Minute, n, "host endpoints", func(st status.Status) error {
			if st.Policy.Endpoints != len(b.podsOn(n))+len(interfaces) {
				return fmt.Errorf("%+v", st.Policy)
			}
			return nil
		})
	}
}

// rotation changes the tunnel's cookie under open connections. The cookie is the address of the tunnel's neighbour.
func (b *bed) rotation(t *testing.T) {
	b.start(t, true, 1, 1, 1)
	conns := b.hold(t, targets...)
	const neighbours = "ip neighbour show dev balance.cali nud permanent"
	before, err := b.nodes[0].Exec(b.labContext(), "sh", "-c", neighbours)
	must(t, err)
	cookie := strings.Fields(before)[2]
	b.setBalanced(t, true, `causeway-net.github.io/balance-rotation: "1"`)
	for _, n := range b.nodes {
		scenario.Eventually(t, time.Minute, fmt.Sprint(n, " has another cookie"), func() error {
			state, err := n.Exec(b.labContext(), "sh", "-c", neighbours+"; nft list ruleset | grep drop-not-node")
			if err == nil && (strings.Contains(state, cookie) || strings.Contains(state, strings.ReplaceAll(cookie[1:], ":", ""))) {
				err = errors.New(state)
			}
			return err
		})
	}
	must(t, exchangeAll(conns))
	b.awaitPods(t, true, targets...)
}

// oldAgent switches the balancer on while n3 runs 0.5.0, and then upgrades n3.
func (b *bed) oldAgent(t *testing.T) {
	if *oldAgent == "" {
		t.Skip("needs -old-agent, which `make test-balancer` sets")
	}
	b.start(t, false, 1, 1, 1)
	n := b.Node("n3")
	sandbox.Until(t, "the balancer's link is deleted", func() bool {
		return n.Do(func() error { _, err := net.InterfaceByName("balance.cali"); return err }) != nil
	})
	var conns []*conn
	func() {
		old := n.NewDaemon("old-agent", *oldAgent, "agent")
		must(t, n.Daemon("agent").Stop(b.labContext()))
		defer b.startAgent(t, n, n.Daemon("agent"))
		defer func() { must(t, old.Stop(b.labContext())) }()
		b.startAgent(t, n, old)
		b.awaitPods(t, false, targets...)
		// The balancer gives a masqueraded UDP flow another pod.
		lasting := append(targetsOf(local), target{"tcp", cluster[0]}, target{"tcp", cluster[1]})
		conns = b.hold(t, lasting...)
		b.setBalanced(t, true)
		scenario.Eventually(t, time.Minute, "a node balances", func() error {
			_, sources, err := b.client.sample(target{"tcp", cluster[0]}, 40, hangTimeout)
			must(t, err)
			if sources[firstClient[0].String()] == 0 {
				return fmt.Errorf("connections by source: %v", sources)
			}
			return nil
		})
		b.awaitPods(t, false, targets...)
		conns = append(conns, b.hold(t, lasting...)...)
		must(t, exchangeAll(conns))
		b.logProblems(t)
	}()
	b.awaitPods(t, true, targets...)
	must(t, exchangeAll(conns))
}

// wireGuard hides the clients' requests between nodes. It is the last scenario, because wireguard-go keeps running.
func (b *bed) wireGuard(t *testing.T) {
	b.start(t, true, 1, 1, 1)
	if b.clearRequests(t, func() { b.hold(t, targets...) }) == 0 {
		t.Fatal("the capture sees no request between nodes without WireGuard")
	}
	for _, n := range b.nodes {
		must(t, n.ProvideWireGuard(b.labContext(), "wireguard.cali", "wg-v6.cali"))
	}
	b.create(t, "felixconfigurations", `{%s, kind: FelixConfiguration, spec: {wireguardEnabled: true, wireguardEnabledV6: true},
  metadata: {name: default, annotations: {causeway-net.github.io/wireguard-required: "true"}}}`, calico)
	for _, n := range b.nodes {
		operator.Await(t, time.Minute, n, "tunnels to all nodes", func(st status.Status) error {
			w := st.WireGuard
			if w == nil || !w.Required || len(w.Devices) != 2 || min(w.Devices[0].Encrypted, w.Devices[1].Encrypted) < len(b.nodes)-1 {
				return fmt.Errorf("%+v", w)
			}
			return nil
		})
	}
	if count := b.clearRequests(t, func() { b.survive(t, targets...) }); count > 0 {
		t.Errorf("nodes have sent %d requests in clear text", count)
	}
}

// clearRequests counts the packets with a readable request that the ToRs receive from nodes while f runs.
func (b *bed) clearRequests(t *testing.T, f func()) (count int) {
	var sockets []int
	for _, tor := range []string{"tor1", "tor2"} {
		for _, n := range b.nodes {
			must(t, b.Node(tor).Do(func() error {
				fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
				if err != nil {
					return err
				}
				t.Cleanup(func() { unix.Close(fd) })
				sockets = append(sockets, fd)
				return captureIncoming(fd, "eth"+number(n))
			}))
		}
	}
	f()
	packet := make([]byte, 2048)
	for _, fd := range sockets {
		for {
			n, err := unix.Read(fd, packet)
			if errors.Is(err, unix.EAGAIN) {
				break
			}
			must(t, err)
			if bytes.Contains(packet[:n], []byte(requestMark)) {
				count++
			}
		}
		stats, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
		must(t, err)
		if stats.Drops > 0 {
			t.Errorf("the capture has missed %d packets", stats.Drops)
		}
	}
	return count
}

func captureIncoming(fd int, name string) error {
	link, err := net.InterfaceByName(name)
	if err != nil {
		return err
	}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	return errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 128<<20),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: link.Index}),
	)
}
