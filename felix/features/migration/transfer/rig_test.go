package transfer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

var poll = sandbox.Wait{Timeout: time.Minute, Interval: 5 * time.Millisecond}

// The rig's networks. Host 1 of network netNodes+i is the router, and host 2 is node i.
const (
	netNodes    = 0
	netPods     = 2 // host i is a pod on node i
	netGuest    = 3
	netOutside  = 4 // on the router; host 2 is reached with masquerading
	netServices = 5 // hosts 0 and 1 lead to the pods, 2 to the outside, 3 to the guest, 4 to the guest with masquerading
)

// rig has two nodes behind a router. The guest is behind a bridge, and only one node's link is a port of it.
type rig struct {
	t             *testing.T
	v6            bool
	router, guest string
	nodes         [2]*node
}

// node also implements Policy and Names.
type node struct {
	*Transfers
	index   int
	ns, pod string
	machine Machine
	key     atomic.Value
	denied  atomic.Uint32 // a destination port
	ports   atomic.Value  // the failsafe ports, as text
	cut     atomic.Uint64
	answers sync.Map
}

func (n *node) Programmed() <-chan struct{}   { return alreadyLive() }
func (n *node) Cut() uint64                   { return n.cut.Load() }
func (n *node) Marks() policy.Marks           { return policy.Marks{Forbidden: 0x100000 << n.index} }
func (n *node) ReconsiderCopies([]netip.Addr) {}

func (n *node) AllowsCopy(p trace.Packet, _, _ bool) bool {
	return p.DstPort == 0 || uint32(p.DstPort) != n.denied.Load()
}

func (n *node) SetMigrationPorts(in, out []model.FailsafePort) { n.ports.Store(fmt.Sprint(in, out)) }

func (n *node) Export(netip.Addr, ...netip.Addr) (out []cache.Answer) {
	for a := range n.answers.Range {
		out = append(out, a.(cache.Answer))
	}
	return out
}

func (n *node) Import(_ netip.Addr, answers []cache.Answer) {
	for _, a := range answers {
		n.answers.Store(a, true)
	}
}

func alreadyLive() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

func (r *rig) addr(network, host int) netip.Addr {
	if r.v6 {
		return netip.MustParseAddr(fmt.Sprintf("fd00:%d::1%d", network, host))
	}
	return netip.MustParseAddr(fmt.Sprintf("10.0.%d.1%d", network, host))
}

// sh runs a script in a namespace. @NH is host H of network N, and # is the index of node n.
func (r *rig) sh(ns string, n int, script string) string {
	r.t.Helper()
	script = strings.ReplaceAll(script, "#", fmt.Sprint(n))
	words := []string{"$ip", "ip", "/len", "/24", "$gw", "169.254.1.1"}
	if r.v6 {
		words = []string{"$ip", "ip6", "/len", "/64", "$gw", "fe80::1"}
	}
	for i := range 60 {
		words = append(words, fmt.Sprintf("@%02d", i), r.addr(i/10, i%10).String())
	}
	script = strings.NewReplacer(words...).Replace(script)
	return sandbox.In(r.t, ns, "sh", "-ec", sandbox.NoDAD(script))
}

func (r *rig) namespace() string {
	ns := sandbox.NetNS(r.t)
	r.sh(ns, 0, "cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding; echo 0 >ipv6/conf/default/accept_dad")
	return ns
}

func newRig(t *testing.T, v6 bool) *rig {
	r := &rig{t: t, v6: v6}
	r.router = r.namespace()
	r.guest = r.namespace()
	const gateway = `; ip link set eth0 up; ip route add $gw dev eth0; ip route add default via $gw dev eth0
		ip neigh add $gw lladdr ee:ee:ee:ee:ee:ee dev eth0`
	r.sh(r.guest, 0, "ip link add eth0 address 02:00:00:00:00:01 type bridge mcast_snooping 0; ip addr add @30 dev eth0"+gateway)
	for i := range r.nodes {
		n := &node{index: i, ns: r.namespace(), pod: r.namespace()}
		r.nodes[i] = n
		r.sh(n.ns, i, `ip -b - <<E
			link add eth0 up type veth peer name node# netns `+r.router+`
			link add calivm up address ee:ee:ee:ee:ee:ee type veth peer name port# netns `+r.guest+`
			link add calipod up address ee:ee:ee:ee:ee:ee type veth peer name eth0 netns `+n.pod+`
			addr add @#2/len dev eth0
			route add default via @#1
			route add @2# dev calipod`+"\nE")
		r.sh(n.pod, i, "ip addr add @2# dev eth0"+gateway)
		r.sh(r.router, i, "ip link set node# up; ip addr add @#1/len dev node#; ip route add @2# via @#2")
		r.sh(r.guest, i, "ip link set port# up")
		r.sh(n.ns, i, `nft 'table $ip t {
			chain open { accept; }
			chain forward { type filter hook forward priority 0; policy drop
				ct mark `+fmt.Sprint(n.Marks().Forbidden)+` drop; ct state established,related accept; ct state new jump open; }
			chain services { type nat hook prerouting priority -100
				dnat to $ip daddr map { @50 : @20, @51 : @21, @52 : @41, @53 : @30, @54 : @30 }; }
			chain outgoing { type nat hook postrouting priority 100
				$ip daddr @42 masquerade; ct original $ip daddr @54 masquerade fully-random; }
		}'`)
		// Idle UDP flows must outlast a slow run.
		r.sh(n.ns, i, "cd /proc/sys/net/netfilter; echo 3600 >nf_conntrack_udp_timeout; echo 3600 >nf_conntrack_udp_timeout_stream")
		n.key.Store(bytes.Repeat([]byte{1}, minKey))
		n.machine = Machine{
			Endpoint: model.Endpoint{Namespace: "vms", HostInterface: "calivm", Addresses: []netip.Addr{r.addr(netGuest, 0)}},
			Local:    r.addr(netNodes+i, 2), Peer: r.addr(netNodes+1-i, 2),
		}
		n.Transfers = New(Config{
			Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Key: func() []byte { return n.key.Load().([]byte) },
			Forbidden: n.Marks().Forbidden, Policy: n, Names: n, Enter: sandbox.Runner(n.ns),
		})
	}
	r.sh(r.router, 0, "ip addr add @41 dev lo; ip addr add @42 dev lo; ip route add @30 via @02; ip route add @54 via @02; ip route add @53 via @02")
	r.sh(r.router, 0, "echo 1 >/proc/sys/net/ipv4/conf/all/accept_local") // a node may return the router's own packets
	r.sh(r.guest, 0, "ip link set port0 master eth0")
	r.sh(r.nodes[0].ns, 0, "ip route add @30 dev calivm")
	return r
}

// denyNew makes both nodes drop every packet that has no conntrack entry.
func (r *rig) denyNew() {
	for _, n := range r.nodes {
		r.sh(n.ns, 0, "nft flush chain $ip t open")
	}
}

// start runs f until stop is called or the test ends.
func (r *rig) start(f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })
	r.t.Cleanup(wg.Wait)
	return func() {
		cancel()
		wg.Wait()
	}
}

type migration struct {
	*rig
	from, to              *node
	live                  chan struct{}
	signals               atomic.Int32
	stopSend, stopReceive func()
}

func (r *rig) migrate(from int) *migration {
	m := &migration{rig: r, from: r.nodes[from], to: r.nodes[1-from], live: make(chan struct{})}
	m.receive()
	m.send()
	return m
}

func (m *migration) send() {
	m.stopSend = m.start(func(ctx context.Context) { m.from.Send(ctx, m.from.machine, func() { m.signals.Add(1) }) })
}

func (m *migration) receive() {
	m.stopReceive = m.start(func(ctx context.Context) { m.to.Receive(ctx, m.to.machine, m.live) })
}

func (m *migration) awaitCopies(least int) {
	m.t.Helper()
	for _, n := range m.nodes {
		poll.Eventually(m.t, func() string {
			if got, err := n.Status(n.machine.Endpoint.Key); err != nil || got < least {
				return fmt.Sprintf("%d of %d connections: %v", got, least, err)
			}
			return ""
		})
	}
}

// move switches the guest. The fabric still leads to the source.
func (m *migration) move() {
	m.sh(m.guest, m.from.index, "ip link set port# nomaster")
	m.sh(m.guest, m.to.index, "ip link set port# master eth0")
	close(m.live)
	m.to.Arrive(m.t.Context(), m.to.machine.Endpoint)
	m.sh(m.to.ns, 0, "ip neigh flush dev calivm; ip route add @30 dev calivm")
	poll.Until(m.t, "the source relays", func() bool {
		return m.signals.Load() > 0 && strings.Contains(m.sh(m.from.ns, 0, "cat /proc/net/packet"), " 0003 ")
	})
}

// finish lets the fabric converge, and ends the transfer. The addresses of Services keep their routes.
func (m *migration) finish() {
	m.sh(m.router, m.to.index, "ip route replace @30 via @#2")
	m.sh(m.from.ns, 0, "ip route del @30")
	m.stopSend()
	m.stopReceive()
}

// entriesOf returns the machine's entries on a node.
func (r *rig) entriesOf(n *node) (out []conntrack.Entry) {
	r.must(n.table.Flows(r.t.Context(), n.machine.Endpoint.Addresses, func(f *conntrack.Flow) {
		if e, ok := f.Entry(); ok {
			out = append(out, e)
		}
	}))
	return out
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// pair is the client's and the server's end of a connection.
type pair [2]net.Conn

type udpServer struct {
	*net.UDPConn
	client *net.UDPAddr
}

func (s udpServer) Write(b []byte) (int, error) { return s.WriteToUDP(b, s.client) }

var lastPort atomic.Uint32

// connect opens a connection through the address via.
func (r *rig) connect(network, client, server string, via, serve netip.Addr) (p pair) {
	r.t.Helper()
	port := uint16(10000 + lastPort.Add(1))
	local := netip.AddrPortFrom(serve, port)
	var tcp net.Listener
	var udp *net.UDPConn
	r.must(sandbox.Do(server, func() (err error) {
		if network == "udp" {
			udp, err = net.ListenUDP(network, net.UDPAddrFromAddrPort(local))
		} else {
			tcp, err = net.Listen(network, local.String())
		}
		return err
	}))
	r.must(sandbox.Do(client, func() (err error) {
		p[0], err = net.DialTimeout(network, netip.AddrPortFrom(via, port).String(), time.Minute)
		return err
	}))
	r.must(sandbox.Do(server, func() (err error) {
		if tcp != nil {
			defer tcp.Close()
			p[1], err = tcp.Accept()
			return err
		}
		_, _ = p[0].Write([]byte{0})
		_ = udp.SetReadDeadline(time.Now().Add(time.Minute))
		_, from, err := udp.ReadFromUDP(make([]byte, 1))
		p[1] = udpServer{udp, from}
		return err
	}))
	r.t.Cleanup(func() {
		p[0].Close()
		p[1].Close()
	})
	r.must(p.exchange(0))
	return p
}

// exchange sends data in both directions, first from the given end. TCP's data exceeds the initial window.
func (p pair) exchange(first int) error {
	data := bytes.Repeat([]byte("0123456789"), 30_000)
	if p[0].LocalAddr().Network() == "udp" {
		data = data[:1000]
	}
	for _, from := range []int{first, 1 - first} {
		go func() { _, _ = p[from].Write(data) }()
		got := make([]byte, len(data))
		_ = p[1-from].SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.ReadFull(p[1-from], got); err != nil {
			return err
		}
		if !bytes.Equal(got, data) {
			return fmt.Errorf("corrupt data from %s", p[from].LocalAddr())
		}
	}
	return nil
}

func (r *rig) exchangeAll(when string, pairs map[string]pair, first int) {
	r.t.Helper()
	var wg sync.WaitGroup
	for name, p := range pairs {
		wg.Go(func() {
			if err := p.exchange(first); err != nil {
				r.t.Errorf("%s: %s: %v", when, name, err)
			}
		})
	}
	wg.Wait()
	if r.t.Failed() {
		r.t.FailNow()
	}
}
