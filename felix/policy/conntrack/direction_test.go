package conntrack_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/test/sandbox"
)

// The ends of TestDirection. The first three index node.pods.
const (
	endPod = iota
	endRemote
	endOtherRemote
	endHost
)

// oldConnection is a connection whose entry is created in mid-connection, unless handshake is set.
type oldConnection struct {
	name                   string
	udp                    bool
	client, server         int
	clientPort, serverPort uint16
	handshake              bool // conntrack sees its start
	clientListens          bool // on its source port
	serverCloses           bool // its listener
	// want is the required policy, by the sender of the first tracked packet: the client, the server.
	want [2]required
}

// required is the direction that policy must allow.
type required int

const (
	actual required = iota
	both
	opposite
)

// silentPort and the ports above it drop SYNs in the pod.
const silentPort = 60000

var oldConnections = []oldConnection{
	{name: "host as client", client: endHost, server: endRemote, clientPort: 40000, serverPort: 6443},
	{name: "host as client, low ports", client: endHost, server: endRemote, clientPort: 800, serverPort: 2049},
	{name: "host as client, high ports", client: endHost, server: endRemote, clientPort: 40100, serverPort: 50100},
	{name: "host as server", client: endRemote, server: endHost, clientPort: 40200, serverPort: 22},
	{name: "host as server, misleading ports", client: endRemote, server: endHost, clientPort: 443, serverPort: 50200},
	{name: "host as server, no listener", client: endRemote, server: endHost, clientPort: 40300, serverPort: 7000, serverCloses: true, want: [2]required{both, both}},
	{name: "pod as client", client: endPod, server: endRemote, clientPort: 40400, serverPort: 7100},
	{name: "pod as client, high ports", client: endPod, server: endRemote, clientPort: 40500, serverPort: 50300},
	{name: "pod as client, misleading ports", client: endPod, server: endRemote, clientPort: 80, serverPort: 50400, want: [2]required{both, both}},
	{name: "pod poses as server", client: endPod, server: endRemote, clientPort: 90, serverPort: 7200, clientListens: true, want: [2]required{both, both}},
	{name: "pod poses as the host's server", client: endPod, server: endHost, clientPort: 100, serverPort: 50500, clientListens: true, want: [2]required{both, both}},
	{name: "pod poses as server, with handshake", client: endPod, server: endRemote, clientPort: 110, serverPort: 50600, clientListens: true, handshake: true},
	{name: "pod as server", client: endRemote, server: endPod, clientPort: 40600, serverPort: 7300},
	{name: "pod as server, high ports", client: endRemote, server: endPod, clientPort: 40700, serverPort: 50700},
	{name: "pod as server, misleading ports", client: endRemote, server: endPod, clientPort: 453, serverPort: 50800, want: [2]required{both, both}},
	{name: "forwarded", client: endRemote, server: endOtherRemote, clientPort: 40800, serverPort: 7400},
	{name: "forwarded, low ports", client: endRemote, server: endOtherRemote, clientPort: 810, serverPort: 7500, want: [2]required{both, both}},
	{name: "UDP, host as client", udp: true, client: endHost, server: endRemote, clientPort: 40900, serverPort: 7600},
	{name: "UDP, host as server", udp: true, client: endRemote, server: endHost, clientPort: 53, serverPort: 50900, want: [2]required{actual, opposite}},
	{name: "UDP, pod with a low source port", udp: true, client: endPod, server: endRemote, clientPort: 63, serverPort: 51000, handshake: true},
}

// TestDirection flushes conntrack under open connections, and lets either end send first. Policy then allows one
// direction of each connection.
func TestDirection(t *testing.T) {
	t.Parallel()
	checkDirections(t, oldConnections, true)
}

var silentClient = []oldConnection{
	{name: "silent client", client: endPod, server: endRemote, clientPort: silentPort, serverPort: 443, want: [2]required{actual, both}},
}

func TestDirectionOfSilentPod(t *testing.T) {
	t.Parallel()
	checkDirections(t, silentClient, true)
}

func TestDirectionOfSilentPod_Timing(t *testing.T) { checkDirections(t, silentClient, false) }

// noSilentProbes fails a probe of a silent port at once. Simulated time stands still during a read, so the real probe
// would never time out.
type noSilentProbes struct{ conntrack.Listeners }

func (l noSilentProbes) Listens(ctx context.Context, to netip.AddrPort) (bool, error) {
	if to.Port() >= silentPort {
		return false, context.DeadlineExceeded
	}
	return l.Listeners.Listens(ctx, to)
}

// checkDirections uses real connections. In simulated time, a busy machine cannot make the Cutter's probes time out.
func checkDirections(t *testing.T, cases []oldConnection, simulatedTime bool) {
	n := newNode(t)
	n.feed(t, "nft -f -", "table inet t { chain c { type filter hook prerouting priority 0; ct state new counter; }; }\n")
	shell(t, fmt.Sprintf("ip netns exec %s nft table inet t { chain c { type filter hook input priority 0; tcp dport >= %d tcp flags == syn drop; }; }", n.pods[endPod], silentPort))
	type opened struct {
		oldConnection
		first int
		speak func()
	}
	byClient := map[netip.AddrPort]opened{}
	open := func(handshake bool) {
		for _, c := range cases {
			for i := 0; i < 4 && c.handshake == handshake; i++ {
				client, speak := c.open(t, n, i)
				byClient[client] = opened{c, i % 2, speak}
			}
		}
	}
	open(false)
	if _, err := n.table.Delete(t.Context(), 0, func(*conntrack.Flow) bool { return true }); err != nil {
		t.Fatal(err)
	}
	open(true)
	for _, c := range byClient {
		c.speak()
	}
	for _, allowed := range []required{actual, opposite} {
		// Each Cutter begins without knowledge, as after the agent's restart.
		check := func(t *testing.T, listeners conntrack.Listeners) {
			cutter := run(t, conntrack.Config{
				Log: slog.New(slog.DiscardHandler), Bit: bit, Kernel: n.table, Listeners: listeners,
				IsPod: func(a netip.Addr) bool { return a == podAddr(a.Is6(), endPod) },
				Verdict: func(f *conntrack.Flow) conntrack.Verdict {
					if _, fromClient := byClient[f.Source]; fromClient == (allowed == actual) {
						return conntrack.Pass
					}
					return conntrack.Cut
				},
			})
			cutter.InSync()
			poll.Until(t, "two rounds", func() bool { return cutter.Stats().Rounds >= 2 })
			seen := 0
			for _, f := range n.flows(t) {
				c, ok := byClient[f.Source]
				if !ok {
					c, ok = byClient[f.Destination]
				}
				if !ok || f.Protocol == unix.IPPROTO_TCP && f.Midstream == c.handshake {
					continue // a probe
				}
				seen++
				if cut, want := f.Mark&bit != 0, c.want[c.first] != allowed; cut != want {
					t.Errorf("%s (%s): cut is %v, want %v", c.name, &f, cut, want)
				}
			}
			if seen != len(byClient) {
				t.Errorf("found %d entries of %d connections", seen, len(byClient))
			}
		}
		t.Run(fmt.Sprint("allowed ", allowed), func(t *testing.T) {
			if simulatedTime {
				synctest.Test(t, func(t *testing.T) { check(t, noSilentProbes{n.table}) })
			} else {
				check(t, n.table)
			}
		})
	}
}

// open opens variant i of a connection: odd ones have the server send first, and the upper two use IPv6. speak sends the
// first packet and its reply.
func (c oldConnection) open(t *testing.T, n *node, i int) (client netip.AddrPort, speak func()) {
	t.Helper()
	namespaces := append(n.pods[:], n.name)
	address := func(end, peer int, port uint16) netip.AddrPort {
		if end == endHost {
			return netip.AddrPortFrom(hostAddr(i >= 2, peer), port+uint16(i))
		}
		return netip.AddrPortFrom(podAddr(i >= 2, end), port+uint16(i))
	}
	in := func(end int, f func() error) {
		if err := sandbox.Do(namespaces[end], f); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
	}
	reuse := func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
	}
	listen := func(end int, at netip.AddrPort) (l net.Listener) {
		in(end, func() (err error) {
			l, err = (&net.ListenConfig{Control: reuse, KeepAlive: -1}).Listen(context.Background(), "tcp", at.String())
			return err
		})
		t.Cleanup(func() { l.Close() })
		return l
	}
	client = address(c.client, c.server, c.clientPort)
	server := address(c.server, c.client, c.serverPort)
	var ends [2]net.Conn
	if c.udp {
		in(c.client, func() (err error) {
			ends[0], err = net.DialUDP("udp", net.UDPAddrFromAddrPort(client), net.UDPAddrFromAddrPort(server))
			return err
		})
		in(c.server, func() error {
			conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(server))
			ends[1] = unconnected{conn, client}
			return err
		})
	} else {
		l := listen(c.server, server)
		in(c.client, func() (err error) {
			dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(client), Control: reuse, KeepAlive: -1}
			if ends[0], err = dialer.Dial("tcp", server.String()); err == nil {
				ends[1], err = l.Accept()
			}
			return err
		})
		if c.serverCloses {
			l.Close()
		}
		if c.clientListens {
			listen(c.client, client)
		}
	}
	t.Cleanup(func() {
		ends[0].Close()
		ends[1].Close()
	})
	first := i % 2
	if c.handshake {
		first = 0
	}
	return client, func() {
		for _, from := range []int{first, 1 - first} {
			_, err := ends[from].Write([]byte{0})
			if err == nil {
				_, err = ends[1-from].Read([]byte{0})
			}
			if err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
		}
	}
}

// unconnected is a UDP server's socket with one client.
type unconnected struct {
	*net.UDPConn
	client netip.AddrPort
}

func (u unconnected) Write(b []byte) (int, error) { return u.WriteToUDPAddrPort(b, u.client) }

// slowListeners finds no listener, and makes each probe take a third of a round's budget.
type slowListeners struct{ conntrack.Listeners }

func (slowListeners) Listens(context.Context, netip.AddrPort) (bool, error) {
	time.Sleep(350 * time.Millisecond)
	return false, nil
}

// reversedTable has reversed entries of a pod's connections to port 443. They are identified by the pod's port.
type reversedTable struct {
	conntrack.Kernel
	ports     int
	offloaded atomic.Bool
	marked    sync.Map
}

func (*reversedTable) Own(context.Context) (map[netip.Addr]struct{}, error) { return nil, nil }

func (k *reversedTable) Flows(_ context.Context, _ []netip.Addr, each func(*conntrack.Flow)) error {
	for i := range k.ports {
		f := flow("192.0.2.1:443", fmt.Sprint("10.0.0.1:", 40000+i), "")
		f.Offloaded = k.offloaded.Load()
		f.Midstream = !f.Offloaded
		if _, marked := k.marked.Load(f.Destination); marked {
			f.Mark = bit
		}
		each(f)
	}
	return nil
}

func (k *reversedTable) Mark(_ context.Context, _ uint32, set, allow []conntrack.Flow) ([]conntrack.Flow, error) {
	for i := range set {
		k.marked.Store(set[i].Destination, true)
	}
	for i := range allow {
		k.marked.Delete(allow[i].Destination)
	}
	return nil, nil
}

// TestDirectionIsKept has more connections than one round can probe. The next rounds must follow before the resync.
// The direction must then outlast the offload of the connections.
func TestDirectionIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &reversedTable{ports: 20}
		cutter := run(t, conntrack.Config{
			Log: slog.New(slog.DiscardHandler), Bit: bit, Kernel: k, Listeners: slowListeners{}, Resync: time.Hour,
			IsPod: func(a netip.Addr) bool { return a.IsPrivate() },
			Verdict: func(f *conntrack.Flow) conntrack.Verdict {
				if f.Destination.Port() == 443 {
					return conntrack.Pass
				}
				return conntrack.Cut
			},
		})
		cutter.InSync()
		time.Sleep(time.Minute)
		if s := cutter.Stats(); s.Rounds == 0 || s.Marked != 0 {
			t.Errorf("after the probes: %+v", s)
		}
		k.offloaded.Store(true)
		cutter.Poke()
		time.Sleep(time.Minute)
		if s := cutter.Stats(); s.Marked != 0 {
			t.Errorf("after the offload: %+v", s)
		}
	})
}
