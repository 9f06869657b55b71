package balancer

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestLargePackets sends full segments, full datagrams and fragments through a search, also to a pod with a small MTU.
func TestLargePackets(t *testing.T) {
	l := newLab(t, endpoints{"", "", "", "r"})
	streams, flows := l.open(1, "tcp"), l.open(1, "udp")
	l.set(endpoints{"", "r", "r", "t"})
	for _, c := range streams {
		must(t, c.exchange(60000, replyTimeout()))
	}
	if out := l.sh(l.nodes[0].ns, "nstat -as IpFragOKs Icmp6OutPktTooBigs IcmpOutDestUnreachs"); strings.TrimSpace(out) != "#kernel" {
		t.Errorf("TCP segments exceed the tunnel's MTU:\n%s", out)
	}
	for _, size := range []int{1471, 5000} {
		must(t, flows[ipv4].exchange(size, replyTimeout()))
		// The first datagram of IPv6 is lost to path MTU discovery.
		wait.Until(t, "a large datagram of IPv6", func() bool { return flows[ipv6].exchange(size-20, silenceTimeout) == nil })
	}
	l.sh(l.nodes[3].ns, "ip link set cali1 mtu 1300")
	l.sh(l.nodes[3].pods, "ip link set eth0 mtu 1300")
	if err := flows[ipv4].exchange(1400, replyTimeout()); err != nil {
		t.Log("this kernel keeps Don't Fragment:", err)
		must(t, flows[ipv4].exchange(1400, replyTimeout()))
	}
}

// TestSmallPath needs the router's ICMP errors, which arrive on a node without the connection.
func TestSmallPath(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "r", "r"})
	l.sh(l.router, "ip route replace 10.0.9.0/24 dev client mtu lock 1280; ip route add fd00:0:9::/64 dev client metric 1 mtu lock 1280")
	for _, c := range l.open(8, "tcp") {
		must(t, c.exchange(20000, replyTimeout()))
	}
	if out := l.sh(l.router, "nstat -as IcmpOutDestUnreachs Icmp6OutPktTooBigs"); strings.Count(out, "Icmp") != 2 {
		t.Errorf("the router has not sent errors in both families:\n%s", out)
	}
}

func TestSourceRanges(t *testing.T) {
	l := newLab(t, endpoints{})
	for _, addr := range clientAddr(0) {
		l.forwarding.SourceRanges = append(l.forwarding.SourceRanges, hostPrefix(addr))
	}
	l.set(endpoints{"", "r", "", ""})
	for receiver := range 2 {
		l.route(receiver)
		l.open(1, "tcp", "udp")
		for f, network := range []string{"tcp", "udp"} {
			l.dialDropped("another source through "+l.nodes[receiver].name, network, clientAddr(1)[f], "source")
		}
	}
}

func TestStrictReversePath(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	l.sh(l.nodes[0].ns, "ip route add %s dev cali1", clientAddr(0)[ipv4])
	if _, err := l.dial("udp", clientAddr(0)[ipv4], silenceTimeout); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a source that is routed to another link: %v", err)
	}
	wait.Until(t, "the packet is dropped", func() bool { return l.count("source") == 1 })
}

// TestLoop has an endpoint with the Service's own address, as a tenant can write it.
func TestLoop(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	n := l.nodes[1]
	service := n.service()
	for _, f := range families {
		service.Forwarding.Ports[1].Backends[f].Local = []netip.AddrPort{netip.AddrPortFrom(serviceAddr[f], servicePort)}
	}
	n.SetService(serviceID, service)
	l.settle()
	for _, from := range clientAddr(0) {
		_, _ = l.dial("udp", from, silenceTimeout)
	}
	wait.Until(t, "both packets are dropped", func() bool { return l.count("no-endpoint") == 2 })
	if sent := l.count("sent"); sent != 2 {
		t.Errorf("2 packets have entered the tunnel %d times", sent)
	}
}

// TestManyEndpoints_Slow has more endpoints on a node than one chain takes.
func TestManyEndpoints_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	n := l.nodes[1]
	service := n.service()
	const count, mean = 40, 60
	backends := &service.Forwarding.Ports[1].Backends[ipv4]
	backends.Local = nil
	l.sh(n.pods, "ip route add local 10.1.1.128/25 dev lo")
	for i := range count {
		at := netip.AddrPortFrom(numbered(1, 1, 128+i)[ipv4], podPort)
		serve(t, n.pods, at)
		backends.Local = append(backends.Local, at)
	}
	n.SetService(serviceID, service)
	l.settle()
	flows := map[string]int{}
	for range count * mean {
		c, err := l.dial("udp", clientAddr(0)[ipv4], time.Minute)
		must(t, err)
		flows[c.pod]++
	}
	for pod, got := range flows {
		if len(flows) != count || got < mean/3 || got > mean*2 {
			t.Errorf("%s is one of %d pods and has %d flows, want about %d", pod, len(flows), got, mean)
		}
	}
}

// tunnelPacket returns the VXLAN payload of a UDP packet to the Service.
func tunnelPacket(cookie [5]byte, source netip.Addr) []byte {
	ip := slices.Concat([]byte{0x45, 0, 0, 28, 0, 0, 0, 0, byte(phaseFinal), model.ProtocolUDP, 0, 0}, source.AsSlice(), serviceAddr[ipv4].AsSlice())
	binary.BigEndian.PutUint16(ip[10:], checksum.Internet(ip))
	return slices.Concat(receiverMAC(cookie), senderMAC("n0"), []byte{8, 0}, ip, []byte{4, 0, 0, servicePort, 0, 8, 0, 0})
}

func TestInjection(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	target, unguarded := l.nodes[1], l.nodes[3]
	unguarded.stop()
	must(t, sandbox.Do(unguarded.ns, func() error {
		var r features.Removal
		Remove(t.Context(), &r)
		return r.Err
	}))
	cookie := l.snap.BGP.Balancer.Cookie
	valid := tunnelPacket(cookie, clientAddr(0)[ipv4])
	for _, c := range []struct {
		name, from string
		packet     []byte
		counter    string
	}{
		{"an outside host", l.client, valid, "not-node"},
		{"a pod of the node", target.pods, valid, "not-node"},
		{"a masqueraded pod", l.nodes[0].pods, valid, "not-node"},
		{"a process of a node", l.nodes[0].ns, valid, "not-node"},
		{"a masqueraded pod of an older agent", unguarded.pods, tunnelPacket([5]byte{}, clientAddr(0)[ipv4]), "not-node"},
		{"the source of a pod", unguarded.ns, tunnelPacket(cookie, unguarded.pod(0)[ipv4]), "not-balanced"},
		{"the source of a node", unguarded.ns, tunnelPacket(cookie, unguarded.addr[ipv4]), "not-balanced"},
		{"a node", unguarded.ns, valid, "received"}, // it shows that the packet is valid
	} {
		for _, addr := range target.addr {
			before := l.count(c.counter)
			header := binary.BigEndian.AppendUint32([]byte{8, 0, 0, 0}, vniOf(addr)<<8)
			must(t, sandbox.Do(c.from, func() error {
				conn, err := net.Dial("udp", netip.AddrPortFrom(addr, numbers.BalancerPort).String())
				if err != nil {
					return err
				}
				_, _ = conn.Write(append(header, c.packet...)) // a local drop is an error
				return conn.Close()
			}))
			wait.Until(t, c.name+" counts as "+c.counter, func() bool { return l.count(c.counter) > before })
		}
		delivered := strings.Contains(l.sh(target.ns, "cat /proc/net/nf_conntrack"), "sport=8080")
		if delivered != (c.counter == "received") {
			t.Errorf("%s: delivered is %t", c.name, delivered)
		}
	}
}

// TestFlood_Slow sends TCP packets without a connection from many ports.
func TestFlood_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "r", "r"})
	connections := l.open(5, "tcp")
	from, to := clientAddr(9)[ipv4].AsSlice(), serviceAddr[ipv4].AsSlice()
	var raw *net.IPConn
	must(t, sandbox.Do(l.client, func() (err error) {
		raw, err = net.DialIP("ip4:6", &net.IPAddr{IP: from}, &net.IPAddr{IP: to})
		return err
	}))
	defer raw.Close()
	const packets = 3000
	for port := range packets {
		ack := append(binary.BigEndian.AppendUint16(nil, uint16(1+port)), 0, servicePort, 0, 0, 0, 1, 0, 0, 0, 1, 0x50, 0x10, 1, 0, 0, 0, 0, 0)
		binary.BigEndian.PutUint16(ack[16:], checksum.Internet(slices.Concat(from, to, []byte{0, model.ProtocolTCP, 0, 20}, ack)))
		_, err := raw.Write(ack)
		must(t, err)
		if port%20 == 0 { // it also keeps the queues from overflowing
			l.use(connections[:1])
		}
	}
	l.use(connections)
	if dropped := l.count("no-connection"); dropped < packets/2 {
		t.Errorf("%d of %d packets have ended their search", dropped, packets)
	}
	for _, n := range l.nodes {
		state := l.sh(n.ns, "cat /proc/net/nf_conntrack; nft list map ip causeway-balancer locations")
		if strings.Contains(state, clientAddr(9)[ipv4].String()) || strings.Contains(state, "elements") {
			t.Errorf("%s keeps state:\n%.500s", n.name, state)
		}
	}
}

// TestTimestamps has the qdisc fq on an uplink, and a socket with receive timestamps, as an NTP server has.
func TestTimestamps(t *testing.T) {
	if out, err := sandbox.Output("tc", "-n", sandbox.NetNS(t), "qdisc", "add", "dev", "lo", "root", "fq"); err != nil {
		t.Skipf("the kernel lacks sch_fq; make test-vm runs this test: %s %v", out, err)
	}
	l := newLab(t, endpoints{"", "r", "", ""})
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(fd)
	must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMP, 1))
	n := l.nodes[0]
	l.sh(n.ns, "tc qdisc add dev eth0 root fq")
	wait.Until(t, "the tunnel's qdisc", func() bool { return strings.Contains(l.sh(n.ns, "tc qdisc show dev balance.cali"), "fq") })
	connections := l.open(5, "udp", "tcp")
	n.stop()
	l.sh(n.ns, "tc qdisc del dev balance.cali root")
	t.Log("without the tunnel's qdisc:", connections[0].exchange(0, sandbox.Slow(silenceTimeout)))
}
