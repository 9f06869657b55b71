package offload_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestEBPFTranslation checks each kind of NAT, with partial and with complete checksums, and the counts.
func TestEBPFTranslation(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	sysctl(t, self, "netfilter/nf_conntrack_acct=1")
	sandbox.Run(t, "nft", "add rule inet host source iifname cali2 oifname cali2 masquerade")
	pods, local, masqueraded := n.pods, addresses("10.96.0.1", "fd96::1"), addresses("10.96.0.2", "fd96::2")
	all := slices.Concat(dial(t, pods[0], n.remote), dial(t, n.remote, pods[0]), dial(t, pods[0], pods[1]),
		dial(t, pods[0], pods[1], local...), dial(t, pods[0], n.remote, masqueraded...),
		dialPort(t, pods[0], n.remote, 80, local...), dialPort(t, n.remote, pods[1], 81, local...),
		dial(t, pods[1], pods[1], local[0]))
	awaitLeases(t, all...)
	if st := n.status(); st.Path != "eBPF" || !slices.Equal(st.Interfaces, []string{"eth1", "eth2"}) || len(n.Faults()) > 0 {
		t.Errorf("status %+v, faults %v", st, n.Faults())
	}
	checksumInSoftware(t, self, "eth1")
	awaitLeases(t, all...)
	checksumInSoftware(t, n.remote.ns, "eth1")
	for _, p := range pods {
		checksumInSoftware(t, p.ns, "eth0")
	}
	awaitLeases(t, all...)

	n.stop()
	must(t, conntrack.NewTable().Flows(t.Context(), nil, func(f *conntrack.Flow) {
		i := slices.IndexFunc(all, func(c *conn) bool { return c.port == f.Destination.Port() })
		if i < 0 || f.Protocol != model.ProtocolUDP {
			return
		}
		size, counted, bypassed := uint64(20+8+8), f.Usage(), n.bypassed[all[i].port]
		if f.Source.Addr().Is6() {
			size += 20
		}
		for d := range 2 {
			if sent := all[i].sent; counted.Packets[d]+bypassed.Packets[d] != sent || counted.Bytes[d]+bypassed.Bytes[d] != sent*size {
				t.Errorf("%s has sent %d packets; conntrack has %+v, and the offload %+v", all[i].name, sent, counted, bypassed)
			}
		}
	}))
	if len(n.bypassed) != len(all) {
		t.Errorf("%d of %d connections were counted", len(n.bypassed), len(all))
	}
}

// TestEBPFRouting checks that the first packet after a change follows it.
func TestEBPFRouting(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	conns := slices.Concat(dial(t, n.pods[0], n.remote), dial(t, n.remote, n.pods[0]))
	const toRemote, toPods = "route replace 10.9.0.0/24 %s\nroute replace fd09::/64 %s", "route replace 10.0.0.0/24 %s\nroute replace fd00::/64 %s"
	step := func(name, accepted string, change func()) {
		t.Helper()
		t.Log(name)
		awaitLeases(t, conns...)
		change()
		acceptOnly(t, n.remote, accepted)
		echoAll(t, 8, conns...)
		awaitLeases(t, conns...)
	}
	step("another uplink; the replies stay", "eth2", func() { ip(t, self, toRemote, "via 10.1.2.2", "via fd01:2::2") })
	step("the replies follow", "eth2", func() { ip(t, n.remote.ns, toPods, "via 10.1.2.1", "via fd01:2::1") })
	step("a routing rule", "eth1", func() {
		ip(t, self, "route add default via 10.1.1.2 table 9\nroute add ::/0 via fd01:1::2 table 9\nrule add iif cali1 table 9")
		sandbox.Run(t, "ip", "-6", "rule", "add", "iif", "cali1", "table", "9")
	})
	step("another MAC address", "eth1", func() {
		ip(t, n.remote.ns, "link set eth1 address 02:00:00:00:00:09")
		ip(t, self, "neighbour replace 10.1.1.2 dev eth1 lladdr 02:00:00:00:00:09\nneighbour replace fd01:1::2 dev eth1 lladdr 02:00:00:00:00:09")
	})
	step("the neighbours are removed", "eth1", func() { ip(t, self, "neighbour flush all nud all") })
	step("VXLAN", "vxlan.calico", func() {
		const vxlan = "link add vxlan.calico up mtu 1450 type vxlan id 4096 dstport 4789 remote 10.1.1.%d\naddress add 10.2.0.%d/24 dev vxlan.calico\naddress add fd02::%[2]d/64 dev vxlan.calico"
		ip(t, self, vxlan, 2, 1)
		ip(t, n.remote.ns, vxlan, 1, 2)
		ip(t, self, "route flush table 9\nroute delete ::/0 table 9\n"+toRemote, "via 10.2.0.2", "via fd02::2")
		ip(t, n.remote.ns, toPods, "via 10.2.0.1", "via fd02::1")
	})

	t.Log("the tunnel's MTU is smaller than the pods'")
	for _, c := range conns {
		awaitLeases(t, c)
		wait.Succeeds(t, func() error { return c.echo(20000, time.Second) }) // the first datagram only finds the MTU
	}
	if routes := sandbox.In(t, n.pods[0].ns, "sh", "-c", "ip route get 10.9.0.1; ip route get fd09::1"); strings.Count(routes, "mtu 1450") != 2 {
		t.Errorf("the pod has not learned the MTU:\n%s", routes)
	}
}

// TestEBPFStaleNeighbour_Slow gives the next hop an outdated MAC address, without an announcement of the right one. Only the
// packets that renew the leases can make the kernel probe that entry (cilium#34503).
func TestEBPFStaleNeighbour_Slow(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	conns := dial(t, n.pods[0], n.remote)
	awaitLeases(t, conns...)
	// Without static entries, a request of the other end would correct the node's.
	uplink, err := netlink.LinkByName("eth1")
	must(t, err)
	const replace = "neighbour replace %s dev eth1 lladdr %s nud %s\nneighbour replace %s dev eth1 lladdr %[2]s nud %[3]s"
	ip(t, n.remote.ns, replace, "10.1.1.1", uplink.Attrs().HardwareAddr, "permanent", "fd01:1::1")
	ip(t, self, replace, "10.1.1.2", "02:00:00:00:00:09", "stale", "fd01:1::2")

	udp := []*conn{conns[1], conns[3]}
	echoes := func() error {
		return errors.Join(udp[0].echo(8, 100*time.Millisecond), udp[1].echo(8, 100*time.Millisecond))
	}
	if echoes() == nil {
		t.Fatal("the outdated entries have no effect")
	}
	wait.Succeeds(t, echoes)
	awaitLeases(t, conns...)
}

// TestEBPFMultipath checks that the connections keep the uplinks that the kernel's hash selects.
func TestEBPFMultipath(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	sysctl(t, self, "ipv4/fib_multipath_hash_policy=1")
	ip(t, self, "route replace 10.9.0.0/24 nexthop via 10.1.1.2 nexthop via 10.1.2.2")
	var conns []*conn
	for range 12 {
		conns = append(conns, dial(t, n.pods[0], n.remote, n.remote.addrs[0])...)
	}
	awaitLeases(t, conns...)
	feed(t, n.remote.ns, "table ip seen {\nchain in {\ntype filter hook input priority 0\niifname eth1 counter\niifname eth2 counter\n}\n}", "nft", "-f", "-")
	burst(t, conns)
	for _, line := range strings.Split(sandbox.In(t, n.remote.ns, "nft", "list", "table", "ip", "seen"), "\n") {
		if f := strings.Fields(line); len(f) > 4 && f[0] == "iifname" {
			if packets, _ := strconv.Atoi(f[4]); packets < burstRounds {
				t.Errorf("an uplink is unused: %s", line)
			}
		}
	}
}

// TestEBPFFirewall checks that the host's rules keep their effect on offloaded connections.
func TestEBPFFirewall(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	conns := dial(t, n.pods[0], n.remote)
	udp := []*conn{conns[1], conns[3]}
	awaitLeases(t, conns...)
	for _, c := range udp {
		spoof(t, n.pods[2], c, func() {
			sandbox.Run(t, "nft", "add chain inet host source-check { type filter hook prerouting priority raw; }; add rule inet host source-check iifname cali3 meta l4proto udp drop")
			awaitLeases(t, c)
		})
	}

	t.Log("the TTL is decremented")
	feed(t, n.remote.ns, "table inet ttl {\nchain in {\ntype filter hook input priority 0\nth dport > 7000 ip ttl != 63 drop\nth dport > 7000 ip6 hoplimit != 63 drop\n}\n}", "nft", "-f", "-")
	awaitLeases(t, conns...)

	t.Log("a new rule drops the next packet")
	sandbox.Run(t, "nft", "add chain inet host late { type filter hook postrouting priority 500; }; add rule inet host late meta l4proto udp drop")
	for _, c := range udp {
		before := c.received.Load()
		if c.echo(8, 100*time.Millisecond) == nil || c.received.Load() != before {
			t.Errorf("%s passes", c.name)
		}
	}

	t.Log("a rule replaces the DSCP")
	sandbox.Run(t, "nft", "flush chain inet host late; add rule inet host late ip dscp set 46; add rule inet host late ip6 dscp set 46")
	awaitNoLeases(t, conns...)
}

// TestEBPFNewEndpoint deletes the entries of a Service, as kube-proxy does for UDP. The flows must reach the new endpoint.
func TestEBPFNewEndpoint(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	old := dial(t, n.pods[0], n.pods[1], netip.MustParseAddr("10.96.0.1"))[1]
	awaitLeases(t, old)
	next := &conn{}
	must(t, sandbox.Do(n.pods[2].ns, func() error { return next.serve(t, "udp", netip.AddrPortFrom(n.pods[2].addrs[0], old.port)) }))
	sandbox.Run(t, "nft", "insert rule inet host services ip daddr 10.96.0.1 dnat ip to 10.0.0.3")
	awaitLeases(t, old)
	sandbox.Run(t, "conntrack", "-D", "-p", "udp", "-d", "10.96.0.1")
	wait.Until(t, "the new endpoint", func() bool { return old.echo(8, time.Second) == nil && next.received.Load() > 0 })
	before := old.received.Load()
	awaitLeases(t, old)
	if old.received.Load() != before {
		t.Error("the old endpoint has received packets again")
	}
}

// TestEBPFExclusions_Slow checks the connections and links that stay out, and the repair of an attachment.
func TestEBPFExclusions_Slow(t *testing.T) {
	n := startEBPF(t, func(cfg *fastpath.Config) { cfg.Resync = time.Second })
	if n == nil {
		return
	}
	service := addresses("10.96.0.10", "fd96::10")
	standard, custom := dialPort(t, n.pods[0], n.pods[1], 53, service...), dialPort(t, n.pods[0], n.pods[1], 5300, service...)
	burst(t, standard)
	awaitLeases(t, custom...)
	awaitNoLeases(t, standard...)
	for _, snap := range []*model.Snapshot{
		{DNSServers: model.DNSServers{Trusted: []netip.AddrPort{netip.AddrPortFrom(service[0], 5300)}}},
		{BGP: model.BGPConfig{Balancer: model.Balancer{Ranges: []netip.Prefix{netip.PrefixFrom(service[0], 32), netip.PrefixFrom(service[1], 128)}}}},
		{Blocks: []model.Block{{Shared: []model.SharedAddress{{Addr: n.pods[1].addrs[0]}}}}},
	} {
		n.Set(snap)
		awaitNoLeases(t, custom...)
		n.Set(&model.Snapshot{})
		awaitLeases(t, custom...)
	}

	for _, qdisc := range []string{"root tbf rate 1gbit burst 1mb latency 25ms", "ingress", "clsact"} {
		t.Log("the qdisc", qdisc)
		feed(t, self, "qdisc add dev cali2 "+qdisc, "tc", "-batch", "-")
		awaitNoLeases(t, custom...)
		feed(t, self, "qdisc delete dev cali2 "+strings.Fields(qdisc)[0], "tc", "-batch", "-")
		awaitLeases(t, custom...)
	}

	t.Log("a conntrack helper")
	feed(t, self, fmt.Sprintf("table inet helpers {\nct helper ftp { type \"ftp\" protocol tcp; }\n"+
		"chain in { type filter hook prerouting priority 0; tcp dport %d ct helper set \"ftp\"; }\n}", 7001+lastPort.Load()), "nft", "-f", "-")
	awaitNoLeases(t, dial(t, n.pods[0], n.pods[1])[0])

	t.Log("another program on an uplink")
	routed := dial(t, n.pods[0], n.remote)
	awaitLeases(t, routed...)
	foreign, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, -1), asm.Return()}})
	must(t, err)
	defer foreign.Close()
	attached, err := link.AttachTCX(link.TCXOptions{Interface: linkIndex(t, "eth1"), Program: foreign, Attach: ebpf.AttachTCXIngress})
	must(t, err)
	awaitNoLeases(t, routed...)
	if faults := fmt.Sprint(n.Faults().Messages()); !strings.Contains(faults, "eth1 is excluded: it has tc filters or programs") {
		t.Errorf("faults: %s", faults)
	}
	must(t, attached.Close())
	awaitLeases(t, routed...)

	t.Log("another program detaches ours")
	id, _ := attachedPrograms(t, "cali1")[0].LinkID()
	ours, err := link.NewFromID(id)
	must(t, err)
	must(t, ours.Detach(), ours.Close())
	wait.Until(t, "the repair", func() bool { return len(attachedPrograms(t, "cali1")) == 2 })
	awaitLeases(t, routed...)
}

// connectTCP returns both ends of a connection from the first pod's port 4000 to the second pod.
func (n *ebpfNode) connectTCP(t *testing.T) (client, server *net.TCPConn) {
	var listener *net.TCPListener
	at := &net.TCPAddr{IP: n.pods[1].addrs[0].AsSlice(), Port: 80}
	must(t, sandbox.Do(n.pods[1].ns, func() (err error) { listener, err = net.ListenTCP("tcp", at); return err }))
	defer listener.Close()
	must(t, sandbox.Do(n.pods[0].ns, func() (err error) { client, err = net.DialTCP("tcp", &net.TCPAddr{Port: 4000}, at); return err }))
	server, err := listener.AcceptTCP()
	must(t, err)
	t.Cleanup(func() {
		client.Close()
		server.Close()
	})
	return client, server
}

// transfer sends chunks of 1 MiB, and discards them at the receiver without a copy.
func transfer(t *testing.T, from, to *net.TCPConn, chunks int) {
	t.Helper()
	const chunk = 1 << 20
	go func() {
		data := make([]byte, chunk)
		for range chunks {
			if _, err := from.Write(data); err != nil {
				return
			}
		}
	}()
	raw, err := to.SyscallConn()
	must(t, err, to.SetDeadline(time.Now().Add(sandbox.Slow(wait.Timeout))))
	buf, left := make([]byte, chunk), chunk*chunks
	must(t, raw.Read(func(fd uintptr) bool {
		for left > 0 {
			n, _, err := unix.Recvfrom(int(fd), buf, unix.MSG_TRUNC)
			if err != nil || n == 0 {
				return !errors.Is(err, unix.EAGAIN)
			}
			left -= n
		}
		return true
	}))
	if left != 0 {
		t.Fatalf("%d bytes are missing", left)
	}
}

// TestEBPFConntrack_Slow checks TCP connections whose data conntrack has missed. The node drops invalid packets.
func TestEBPFConntrack_Slow(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	sysctls := func() string { return sandbox.Run(t, "sh", "-c", "grep . /proc/sys/net/netfilter/nf_conntrack_tcp_*") }
	timeout := func() int {
		seconds, _ := strconv.Atoi(strings.Fields(sandbox.Run(t, "conntrack", "-L", "-p", "tcp", "--dport", "80"))[2])
		return seconds
	}
	offload := func(client, server *net.TCPConn) {
		before := n.status().Packets
		wait.Until(t, "offloaded packets", func() bool {
			transfer(t, client, server, 20)
			return n.status().Packets > before
		})
	}
	reset := func(client, server *net.TCPConn) {
		must(t, client.SetLinger(0), client.Close())
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("the read returned %v, want a reset", err)
		}
	}
	if text := sysctls(); !strings.Contains(text, "be_liberal:0") || !strings.Contains(text, "ignore_invalid_rst:0") {
		t.Errorf("a sysctl has changed:\n%s", text)
	}

	t.Log("a RST arrives although its sequence number seems old, and the entry expires")
	client, server := n.connectTCP(t)
	offload(client, server)
	transfer(t, client, server, 2100)
	reset(client, server)
	wait.Until(t, "the leases are removed", func() bool { return *n.status().Connections == 0 })
	if seconds := timeout(); seconds > 10 {
		t.Errorf("a closed connection has the timeout %d", seconds)
	}

	t.Log("a new connection has the ports of an offloaded one")
	client, server = n.connectTCP(t)
	offload(client, server)
	reset(client, server)
	client, server = n.connectTCP(t)
	transfer(t, client, server, 100)
	wait.Until(t, "the old leases are removed", func() bool { return *n.status().Connections == 0 })
	offload(client, server)

	t.Log("an idle connection keeps its entry")
	wait.Until(t, "the leases are removed", func() bool { return *n.status().Connections == 0 })
	if seconds := timeout(); seconds < 3600 {
		t.Errorf("an idle connection has the timeout %d", seconds)
	}

	t.Log("the agent stops")
	offload(client, server)
	n.stop()
	if seconds := timeout(); seconds < 3600 {
		t.Errorf("after the stop the timeout is %d", seconds)
	}
	transfer(t, client, server, 100)
	transfer(t, server, client, 100)
	for _, name := range []string{"cali1", "cali2", "eth1"} {
		if left := attachedPrograms(t, name); len(left) > 0 {
			t.Errorf("%s has the programs %v", name, left)
		}
	}
}

// TestEBPFIPsec checks that encrypted connections stay on the normal path, which refuses their clear packets.
func TestEBPFIPsec(t *testing.T) {
	const state = "xfrm state add src 10.1.1.%d dst 10.1.1.%d proto esp spi %[1]d mode tunnel enc cipher_null \"\" auth sha256 0x0123456789abcdef\n"
	const policy = "xfrm policy add src %s dst %s dir %s tmpl src 10.1.1.%d dst 10.1.1.%d proto esp mode tunnel\n"
	n := startEBPF(t)
	if n == nil {
		return
	}
	probe := exec.Command("ip", "-batch", "-")
	probe.Stdin = strings.NewReader(fmt.Sprintf(state, 1, 2))
	if probe.Run() != nil {
		sandbox.SkipFeature(t, "ESP")
		return
	}
	const pods, remote = "10.0.0.0/24", "10.9.0.0/24"
	conns := dial(t, n.pods[0], n.remote, n.remote.addrs[0])
	awaitLeases(t, conns...)
	ip(t, self, "%s", fmt.Sprintf(state, 2, 1)+fmt.Sprintf(policy, pods, remote, "out", 1, 2)+fmt.Sprintf(policy, remote, pods, "fwd", 2, 1))
	ip(t, n.remote.ns, "%s", fmt.Sprintf(state, 1, 2)+fmt.Sprintf(state, 2, 1)+fmt.Sprintf(policy, remote, pods, "out", 2, 1)+fmt.Sprintf(policy, pods, remote, "in", 1, 2))
	echoAll(t, 8, conns...)
	awaitNoLeases(t, conns...)
}

// TestEBPFGuest moves a pod's address behind a bridge, as KubeVirt does. The guest accepts only its own MAC address.
func TestEBPFGuest(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	pod := n.pods[1]
	guest := &host{ns: sandbox.NetNS(t), addrs: pod.addrs[:1]}
	ip(t, pod.ns, "address flush dev eth0\nlink add br0 up type bridge\nlink add tap0 type veth peer eth0 netns %s\n"+
		"link set tap0 up master br0\nlink set eth0 master br0", guest.ns)
	ip(t, guest.ns, "link set eth0 up\naddress add %s dev eth0\nroute add default via 169.254.1.1 dev eth0 onlink", guest.addrs[0])
	conns := slices.Concat(dial(t, n.pods[0], guest), dial(t, n.remote, guest))
	awaitLeases(t, conns...)
	echoAll(t, 1400, conns...)
}

// TestEBPFHost checks that the node's own connections work, and that a pod counts its offloaded packets.
func TestEBPFHost(t *testing.T) {
	n := startEBPF(t)
	if n == nil {
		return
	}
	node := &host{ns: self, addrs: addresses("10.1.1.1", "fd01:1::1")}
	own := slices.Concat(dial(t, n.pods[0], node), dial(t, node, n.pods[0]), dial(t, n.remote, node))
	// Istio's ambient mode gives the kubelet's probes these sources, so their replies need conntrack (cilium#36022).
	sandbox.Run(t, "nft", "add chain inet host probes { type nat hook postrouting priority srcnat; }; "+
		"add rule inet host probes oifname cali2 fib saddr type local snat ip to 169.254.7.127; "+
		"add rule inet host probes oifname cali2 fib saddr type local snat ip6 to fd16:9254:7127:1337:ffff:ffff:ffff:ffff")
	own = append(own, dial(t, node, n.pods[1])...)
	routed := dial(t, n.remote, n.pods[0])
	awaitLeases(t, routed...)
	for range 3 {
		burst(t, own)
	}
	received := func() (packets uint64) {
		must(t, sandbox.Do(n.pods[0].ns, func() error {
			l, err := netlink.LinkByName("eth0")
			if err == nil {
				packets = l.Attrs().Statistics.RxPackets
			}
			return err
		}))
		return packets
	}
	before := received()
	burst(t, routed)
	if got, want := received()-before, uint64(burstRounds*len(routed)); got < want {
		t.Errorf("the pod has counted %d of %d packets", got, want)
	}
}
