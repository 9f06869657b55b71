package machines

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/test/topology/machines/wire"
)

const closedPort = 9000

var networks = []string{"tcp4", "tcp6", "udp4", "udp6"}

// peers returns the peers that have a route to the machine.
func (b *bed) peers() []peer {
	if b.BGP == "" {
		return b.pods
	}
	return append(slices.Clone(b.pods), b.outside)
}

func (m *machine) paths() (paths []path) {
	add := func(p path, to pair, port uint16) {
		for i, network := range networks {
			p.network = network
			p.to = netip.AddrPortFrom(to[i%2], port)
			paths = append(paths, p)
		}
	}
	clusterIPs := func(s *corev1.Service) pair {
		return pair{netip.MustParseAddr(s.Spec.ClusterIPs[0]), netip.MustParseAddr(s.Spec.ClusterIPs[1])}
	}
	for _, p := range m.peers() {
		add(path{peer: p}, m.addresses, wire.EchoPort)
		add(path{peer: p, outbound: true}, p.addresses, wire.PeerPort)
	}
	for _, p := range m.pods {
		add(path{peer: p, via: " via a ClusterIP"}, clusterIPs(m.clusterIP), servicePort)
	}
	add(path{peer: m.pods[1], via: " via a ClusterIP", outbound: true}, clusterIPs(m.peerService), servicePort)
	add(path{peer: m.outside, via: " via n1's NodePort"}, m.Hosts()[0].Addresses, uint16(m.nodePort.Spec.Ports[0].NodePort))
	return paths
}

// measured reports whether the interruptions of a path are logged.
func (p path) measured() bool { return !p.outbound && p.via == "" }

// command runs a command of the guest.
func (m *machine) command(words ...any) (string, error) {
	conn, err := m.pods[1].dial("tcp", netip.AddrPortFrom(m.addresses[0], wire.ControlPort))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	fmt.Fprintln(conn, words...)
	reply, err := io.ReadAll(conn)
	result, ok := strings.CutPrefix(string(reply), "ok ")
	if err != nil || !ok {
		return "", errors.Join(fmt.Errorf("the guest's reply to %v is %q", words, reply), err)
	}
	return result, nil
}

func (m *machine) mustCommand(t *testing.T, words ...any) (result string) {
	t.Helper()
	eventually(t, "the guest takes a command", func() (err error) {
		result, err = m.command(words...)
		return err
	})
	return result
}

func (m *machine) newToken() uint64 {
	m.tokens++
	return firstToken + m.tokens
}

// connect opens a connection, and has one message echoed.
func (m *machine) connect(p path, first uint64) (conn net.Conn, err error) {
	if p.outbound {
		conn, err = m.accept(p)
	} else {
		conn, err = p.peer.dial(p.network, p.to)
	}
	if err == nil {
		_, err = conn.Write(wire.Encode(first))
	}
	if err == nil {
		err = expect(conn, first)
	}
	if err != nil && conn != nil {
		conn.Close()
	}
	return conn, err
}

func (m *machine) accept(p path) (conn net.Conn, err error) {
	accept := acceptTCP
	if p.udp() {
		accept = acceptUDP
	}
	token := m.newToken()
	err = p.peer.Do(func() error {
		conn, err = accept(p.network, token, func() error {
			_, err := m.command("dial", p.network, p.to, token)
			return err
		})
		return err
	})
	return conn, err
}

// open adds a flow. It is idle if interval is zero.
func (m *machine) open(t *testing.T, p path, interval time.Duration) {
	t.Helper()
	f := &flow{path: p, interval: interval}
	first := m.newToken()
	if f.subscribes() {
		first = wire.Subscribe
	}
	eventually(t, "a new connection: "+p.String(), func() (err error) {
		f.conn, err = m.connect(p, first)
		return err
	})
	f.start()
	m.flows = append(m.flows, f)
}

func (f *flow) subscribes() bool { return f.interval == 0 && !f.outbound }

// openIdle adds an idle flow on each path.
func (m *machine) openIdle(t *testing.T) {
	t.Helper()
	for _, p := range m.paths() {
		m.open(t, p, 0)
	}
}

// startTraffic opens an idle and a busy flow on each path, and starts the forbidden packets.
func (m *machine) startTraffic(t *testing.T) {
	t.Helper()
	slowInterval := 5 * *interval
	m.openIdle(t)
	for _, p := range m.paths() {
		if p.measured() {
			m.open(t, p, *interval)
		} else {
			m.open(t, p, slowInterval)
		}
	}
	forbid := func(from peer, port uint16) {
		must(t, from.Do(func() error { return m.detector.Listen(t.Context()) }))
		for i, address := range m.addresses {
			// Both source ports are allowed as destinations, so the packets look like replies.
			must(t, from.Do(func() error {
				return wire.SendForbidden(t.Context(), wire.PeerPort, netip.AddrPortFrom(address, port), slowInterval)
			}))
			m.mustCommand(t, "forbid", netip.AddrPortFrom(from.addresses[i], closedPort), int64(slowInterval))
			m.probes += 2 * len(wire.Kinds)
		}
	}
	for _, p := range m.peers() {
		forbid(p, closedPort)
	}
	forbid(m.stranger, wire.EchoPort)
	m.awaitAll(t, "at the start")
}

// forbidden returns the forbidden packets that have arrived on either side.
func (m *machine) forbidden(t *testing.T) []string {
	t.Helper()
	return append(m.detector.Seen(), strings.Fields(m.mustCommand(t, "seen"))...)
}

// awaitBusy waits for a new echo on each busy flow.
func (m *machine) awaitBusy(t *testing.T, when string) {
	t.Helper()
	start := time.Now()
	eventually(t, "the busy flows continue "+when, func() error {
		t.Helper()
		return m.silent(t, when, func(f *flow) bool { return f.interval == 0 || f.echoedSince(start) })
	})
}

// awaitAll also wakes the idle flows. Their servers send first, which policy allows only in a known connection.
func (m *machine) awaitAll(t *testing.T, when string) {
	t.Helper()
	m.awaitBusy(t, when)
	start, token := time.Now(), m.newToken()
	eventually(t, "the idle flows continue "+when, func() error {
		t.Helper()
		_, err := m.command("push", token)
		return errors.Join(err, m.silent(t, when, func(f *flow) bool {
			if f.subscribes() {
				return f.received(token)
			}
			if f.interval > 0 || f.echoedSince(start) {
				return true
			}
			f.send()
			return false
		}))
	})
	if passed := m.forbidden(t); len(passed) > 0 {
		t.Fatalf("forbidden packets have passed %s: %q", when, passed)
	}
}

// silent returns an error that lists the flows that are not alive. A broken flow fails the test.
func (m *machine) silent(t *testing.T, when string, alive func(*flow) bool) error {
	t.Helper()
	var silent, broken []error
	for _, f := range m.flows {
		if err := f.broken(); err != nil {
			broken = append(broken, fmt.Errorf("%s broke %s: %w", f, when, err))
		} else if !alive(f) {
			silent = append(silent, fmt.Errorf("%s is silent", f))
		}
	}
	must(t, errors.Join(broken...))
	return errors.Join(silent...)
}

// noLoss fails the test if a busy flow has lost a packet since start.
func (m *machine) noLoss(t *testing.T, start time.Time) {
	t.Helper()
	m.awaitBusy(t, "at the end")
	if m.allowLoss {
		return
	}
	for _, f := range m.flows {
		if _, loss := f.interruption(start); loss > 0 && f.interval > 0 {
			t.Errorf("%s lost its packets for %s", f, loss)
		}
	}
}
