package offload_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	must = kerneltest.Must
	wait = sandbox.Wait{Timeout: time.Minute, Interval: 100 * time.Millisecond}
)

// self is the network namespace of the test process, which is the node.
const self = "/proc/self/ns/net"

// feed runs a program in a namespace, with the text as its input.
func feed(t *testing.T, ns, text string, command ...string) {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = strings.NewReader(text + "\n")
	var out []byte
	if err := sandbox.Do(ns, func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
		t.Fatalf("%s: %v\n%s\n%s", command, err, out, text)
	}
}

func ip(t *testing.T, ns, format string, args ...any) {
	t.Helper()
	feed(t, ns, sandbox.NoDAD(fmt.Sprintf(format, args...)), "ip", "-batch", "-")
}

func sysctl(t *testing.T, ns string, settings ...string) {
	t.Helper()
	for _, s := range append(settings, "ipv4/conf/all/rp_filter=0", "ipv4/conf/default/rp_filter=0", "ipv6/conf/default/accept_dad=0") {
		name, value, _ := strings.Cut(s, "=")
		must(t, sandbox.Do(ns, func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0o644) }))
	}
}

// host is a namespace with an IPv4 and an IPv6 address.
type host struct {
	ns, link string // link is the node's end
	addrs    []netip.Addr
}

func addresses(v4, v6 string) []netip.Addr {
	return []netip.Addr{netip.MustParseAddr(v4), netip.MustParseAddr(v6)}
}

// watchTable has the counters of the packets that traverse the forward hook.
var watchTable = nft.Table{Family: nft.INet, Name: "watch"}

// newNode prepares the test's namespace, and returns a remote host that the uplinks eth1 and eth2 lead to. Both
// directions use eth1.
func newNode(t *testing.T) *host {
	remote := &host{ns: sandbox.NetNS(t), addrs: addresses("10.9.0.1", "fd09::1")}
	sysctl(t, self, "ipv4/ip_forward=1", "ipv6/conf/all/forwarding=1")
	sysctl(t, remote.ns)
	const end = "address add 10.1.%[1]d.%[2]d/24 dev eth%[1]d\naddress add fd01:%[1]d::%[2]d/64 dev eth%[1]d\nlink set eth%[1]d up\n"
	ip(t, self, "link add eth1 type veth peer eth1 netns %[1]s\nlink add eth2 type veth peer eth2 netns %[1]s\n%s%s"+
		"route add 10.9.0.0/24 via 10.1.1.2\nroute add fd09::/64 via fd01:1::2", remote.ns, fmt.Sprintf(end, 1, 1), fmt.Sprintf(end, 2, 1))
	ip(t, remote.ns, "%s%saddress add 10.9.0.1/32 dev lo\naddress add fd09::1/128 dev lo\nroute add default via 10.1.1.1\nroute add ::/0 via fd01:1::1",
		fmt.Sprintf(end, 1, 2), fmt.Sprintf(end, 2, 2))
	must(t, nft.Run(t.Context(), "add table inet watch\nadd chain inet watch forward { type filter hook forward priority -10 ; }"))
	return remote
}

// newPod creates the pod with the addresses 10.0.0.N and fd00::N, without the node's routes to it.
func newPod(t *testing.T, n int) *host {
	p := &host{ns: sandbox.NetNS(t), link: fmt.Sprint("cali", n), addrs: addresses(fmt.Sprint("10.0.0.", n), fmt.Sprint("fd00::", n))}
	sysctl(t, p.ns)
	ip(t, self, "link add %[1]s up type veth peer eth0 netns %s\naddress add 169.254.1.1/32 dev %[1]s\naddress add fe80::1/64 dev %[1]s", p.link, p.ns)
	ip(t, p.ns, "link set eth0 up\naddress add %s dev eth0\naddress add %s dev eth0\n"+
		"route add default via 169.254.1.1 dev eth0 onlink\nroute add ::/0 via fe80::1 dev eth0", p.addrs[0], p.addrs[1])
	return p
}

// conn is a connection to an echo server with a port of its own.
type conn struct {
	net.Conn
	port     uint16
	name     string
	sent     uint64
	received atomic.Int64 // bytes at the server
}

var lastPort atomic.Uint32

// dial connects over TCP and UDP with both families. via has the addresses of a Service, if the connections use one.
func dial(t *testing.T, from, to *host, via ...netip.Addr) []*conn {
	t.Helper()
	return dialPort(t, from, to, 0, via...)
}

// dialPort is dial with a port that the node translates to each server's port, or 0.
func dialPort(t *testing.T, from, to *host, port uint16, via ...netip.Addr) (out []*conn) {
	t.Helper()
	if via == nil {
		via = to.addrs
	}
	for i, target := range via {
		for _, network := range []string{"tcp", "udp"} {
			c := &conn{port: uint16(7000 + lastPort.Add(1))}
			c.name = fmt.Sprintf("%s from %s to %s", network, from.addrs[i], netip.AddrPortFrom(target, c.port))
			must(t, nft.Run(t.Context(), fmt.Sprintf("add rule inet watch forward th dport %[1]d counter comment \"%[1]d\"\n"+
				"add rule inet watch forward th sport %[1]d counter comment \"%[1]d\"", c.port)))
			if port != 0 {
				sandbox.Run(t, "nft", fmt.Sprintf("insert rule inet host services %s daddr %s %s dport %d dnat %[1]s to %[5]s",
					[]string{"ip", "ip6"}[i], target, network, port, netip.AddrPortFrom(to.addrs[i], c.port)))
			}
			must(t, sandbox.Do(to.ns, func() error { return c.serve(t, network, netip.AddrPortFrom(to.addrs[i], c.port)) }))
			must(t, sandbox.Do(from.ns, func() (err error) {
				dialer := net.Dialer{Timeout: sandbox.Slow(wait.Timeout), KeepAlive: -1}
				dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from.addrs[i], 0))
				if network == "udp" {
					dialer.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(from.addrs[i], 0))
				}
				c.Conn, err = dialer.Dial(network, netip.AddrPortFrom(target, cmp.Or(port, c.port)).String())
				return err
			}))
			t.Cleanup(func() { c.Close() })
			out = append(out, c)
		}
	}
	return out
}

func (c *conn) serve(t *testing.T, network string, at netip.AddrPort) error {
	buf := make([]byte, 1<<16)
	if network == "udp" {
		socket, err := net.ListenPacket(network, at.String())
		if err != nil {
			return err
		}
		t.Cleanup(func() { socket.Close() })
		go func() {
			for n, from, err := socket.ReadFrom(buf); err == nil; n, from, err = socket.ReadFrom(buf) {
				c.received.Add(int64(n))
				_, _ = socket.WriteTo(buf[:n], from)
			}
		}()
		return nil
	}
	listener, err := (&net.ListenConfig{KeepAlive: -1}).Listen(t.Context(), network, at.String())
	if err != nil {
		return err
	}
	go func() {
		defer listener.Close()
		socket, err := listener.Accept()
		if err != nil {
			return
		}
		defer socket.Close()
		for n, err := socket.Read(buf); err == nil; n, err = socket.Read(buf) {
			c.received.Add(int64(n))
			_, _ = socket.Write(buf[:n])
		}
	}()
	return nil
}

// echo sends a message of at least 8 bytes and waits for its return.
func (c *conn) echo(size int, timeout time.Duration) error {
	c.sent++
	message, got := binary.BigEndian.AppendUint64(make([]byte, size-8), c.sent), make([]byte, size)
	err := c.SetDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = c.Write(message)
	}
	for err == nil && !bytes.Equal(got, message) { // skips the late replies to earlier messages
		_, err = io.ReadFull(c, got)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

// forwarded returns how many of each server port's packets have traversed the forward hook.
func forwarded(t *testing.T) map[string]uint64 {
	const attrPackets = 2 // NFTA_COUNTER_PACKETS
	out := map[string]uint64{}
	must(t, nft.With(func(c *nft.Conn) error {
		return c.Rules(watchTable, "forward", func(r nft.Rule) {
			for e := range r.Exprs() {
				if e.Name == "counter" {
					out[r.Comment] += e.Attrs().U64(attrPackets)
				}
			}
		})
	}))
	return out
}

// A path is the number of directions of a connection that traverse the forward hook.
const (
	fastPath = iota
	halfFastPath
	normalPath
)

// await waits until all connections take the path. No message may be lost meanwhile.
func await(t *testing.T, path uint64, conns ...*conn) {
	t.Helper()
	const rounds = 4
	wait.Eventually(t, func() string {
		before := forwarded(t)
		for _, c := range conns {
			for range rounds {
				must(t, c.echo(8, sandbox.Slow(wait.Timeout)))
			}
		}
		after := forwarded(t)
		for _, c := range conns {
			port := fmt.Sprint(c.port)
			if n := after[port] - before[port]; min(n/rounds, normalPath) != path || path == fastPath && n > 0 {
				return fmt.Sprintf("%s: %d packets of %d round trips traversed the forward hook, want %d", c.name, n, rounds, path*rounds)
			}
		}
		return ""
	})
}

// awaitCut waits until no message of the connections reaches the server.
func awaitCut(t *testing.T, conns ...*conn) {
	t.Helper()
	for _, c := range conns {
		wait.Until(t, c.name+" is cut", func() bool {
			before := c.received.Load()
			return c.echo(8, 500*time.Millisecond) != nil && c.received.Load() == before
		})
	}
}

// awaitOpen waits until connections that were cut work again.
func awaitOpen(t *testing.T, conns ...*conn) {
	t.Helper()
	for _, c := range conns {
		wait.Succeeds(t, func() error { return c.echo(8, 500*time.Millisecond) })
	}
}

// keepSending uses the connections until stop is called, and fails the test if a message is lost.
func keepSending(t *testing.T, conns ...*conn) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for i := 0; !stopped.Load(); i++ {
			<-tick.C
			if err := conns[i%len(conns)].echo(8, sandbox.Slow(wait.Timeout)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// openPods implements members.Policy for pods without policies and limits.
type openPods []*host

func (p openPods) Limits() (map[string]model.Limits, bool) { return nil, true }

func (p openPods) Endpoints() (out []policy.Endpoint) {
	for _, pod := range p {
		out = append(out, policy.Endpoint{Interface: pod.link, Addresses: pod.addrs})
	}
	return out
}

// hostRules drops invalid packets as policy does, and has two Services as kube-proxy has: one to a local pod, and one
// to the remote host with masquerade.
const hostRules = `table inet host {
	chain forward { type filter hook forward priority 0; ct state invalid drop; }
	chain services {
		type nat hook prerouting priority -100;
		ip daddr 10.96.0.1 dnat ip to 10.0.0.2
		ip6 daddr fd96::1 dnat ip6 to fd00::2
		ip daddr 10.96.0.2 meta mark set 0x4000 dnat ip to 10.9.0.1
		ip6 daddr fd96::2 meta mark set 0x4000 dnat ip6 to fd09::1
	}
	chain source { type nat hook postrouting priority 100; meta mark 0x4000 masquerade; }
}`

// newOpenNode returns the three pods and the remote host of a node with hostRules.
func newOpenNode(t *testing.T) (pods openPods, remote *host) {
	remote = newNode(t)
	for n := 1; n <= 3; n++ {
		p := newPod(t, n)
		ip(t, self, "route add %s dev %[3]s\nroute add %[2]s dev %[3]s", p.addrs[0], p.addrs[1], p.link)
		pods = append(pods, p)
	}
	feed(t, self, hostRules, "nft", "-f", "-")
	return pods, remote
}
