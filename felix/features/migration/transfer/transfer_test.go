package transfer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

var manyEntries = flag.Int("entries", 1000, "number of conntrack entries in TestManyEntries_Slow")

func bothFamilies(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	for name, v6 := range map[string]bool{"IPv4": false, "IPv6": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newRig(t, v6))
		})
	}
}

func (r *rig) inbound(network string) pair {
	return r.connect(network, r.router, r.guest, r.addr(netGuest, 0), r.addr(netGuest, 0))
}

// connectAll opens each kind of connection that survives a migration.
func (r *rig) connectAll() map[string]pair {
	out := map[string]pair{}
	guest, outside := r.addr(netGuest, 0), r.addr(netOutside, 1)
	for _, network := range []string{"tcp", "udp"} {
		add := func(name, client, server string, via, serve netip.Addr) {
			out[network+" "+name] = r.connect(network, client, server, via, serve)
		}
		add("inbound", r.router, r.guest, guest, guest)
		add("inbound by a local Service", r.router, r.guest, r.addr(netServices, 3), guest)
		add("inbound with masquerading", r.router, r.guest, r.addr(netServices, 4), guest)
		add("outbound", r.guest, r.router, outside, outside)
		add("outbound by a Service", r.guest, r.router, r.addr(netServices, 2), outside)
		for i, n := range r.nodes {
			pod := r.addr(netPods, i)
			add(fmt.Sprint("from node ", i), n.ns, r.guest, guest, guest)
			add(fmt.Sprint("from pod ", i), n.pod, r.guest, guest, guest)
			add(fmt.Sprint("by a Service from pod ", i), n.pod, r.guest, r.addr(netServices, 3), guest)
			add(fmt.Sprint("with masquerading from pod ", i), n.pod, r.guest, r.addr(netServices, 4), guest)
			add(fmt.Sprint("to pod ", i), r.guest, n.pod, pod, pod)
			add(fmt.Sprint("by a Service to pod ", i), r.guest, n.pod, r.addr(netServices, i), pod)
		}
	}
	return out
}

// TestConnectionsSurvive moves the guest three times, so that it meets the stale entries of its earlier stays.
func TestConnectionsSurvive(t *testing.T) {
	bothFamilies(t, func(t *testing.T, r *rig) {
		r.sh(r.nodes[1].ns, 0, "echo 0 >/proc/sys/net/netfilter/nf_conntrack_tcp_loose")
		busy, idle := r.connectAll(), r.connectAll()
		r.denyNew()
		for round := range 3 {
			first := round % 2
			m := r.migrate(round % 2)
			m.awaitCopies(len(busy) + len(idle))
			r.exchangeAll(fmt.Sprint("before switch ", round), busy, first)
			m.move()
			r.exchangeAll(fmt.Sprint("during relay ", round), busy, first)
			m.finish()
			for _, e := range r.entriesOf(m.to) {
				if e.OneWay && e.DNAT() || e.Established() && e.Timeout < establishedTimeout/2 {
					t.Errorf("round %d: the entry would not last: %+v", round, e)
				}
			}
			r.exchangeAll(fmt.Sprint("busy after migration ", round), busy, first)
			r.sh(r.router, m.to.index, "ip route replace @53 via @#2")
			r.exchangeAll(fmt.Sprint("busy after the Service's move ", round), busy, first)
			r.exchangeAll(fmt.Sprint("idle after migration ", round), idle, first)
		}
	})
}

func TestFailureAfterSwitch(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	pairs := r.connectAll()
	r.denyNew()
	m := r.migrate(0)
	m.awaitCopies(len(pairs))
	m.move()
	m.finish()

	back := &migration{rig: r, from: m.to, to: m.from, live: alreadyLive()}
	r.sh(r.guest, 0, "ip link set port1 nomaster; ip link set port0 master eth0")
	r.sh(back.to.ns, 0, "ip route add @30 dev calivm")
	back.receive()
	back.send()
	back.awaitCopies(len(pairs))
	back.finish()
	r.exchangeAll("after the return", pairs, 1)
}

// TestLateConnections opens the connections between two full copies.
func TestLateConnections(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	r.inbound("tcp")
	m := r.migrate(0)
	m.awaitCopies(1)
	pairs := r.connectAll()
	r.denyNew()
	m.move()
	m.awaitCopies(len(pairs))
	m.finish()
	r.exchangeAll("after the migration", pairs, 0)
}

func TestRestarts(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	m := r.migrate(0)
	m.awaitCopies(0)
	pairs := r.connectAll()
	r.denyNew()
	m.stopReceive()
	m.receive()
	m.awaitCopies(len(pairs))
	m.move()
	m.stopSend()
	m.send()
	m.awaitCopies(len(pairs))
	poll.Until(t, "the second signal", func() bool { return m.signals.Load() == 2 })
	m.finish()
	r.exchangeAll("after the migration", pairs, 1)
}

// TestNewConnectionDuringRelay needs the events, because the source has sent its last full copy.
func TestNewConnectionDuringRelay(t *testing.T) {
	bothFamilies(t, func(t *testing.T, r *rig) {
		r.inbound("tcp")
		r.sh(r.nodes[1].ns, 0, "nft flush chain $ip t open")
		m := r.migrate(0)
		m.awaitCopies(1)
		m.move()
		pairs := map[string]pair{"udp": r.inbound("udp"), "tcp": r.inbound("tcp")}
		r.sh(r.router, 0, "ping -c 1 -W 60 @30")
		m.finish()
		r.exchangeAll("after the migration", pairs, 1)
	})
}

func TestMasqueradedConnectionIsReset(t *testing.T) {
	bothFamilies(t, func(t *testing.T, r *rig) {
		p := r.connect("tcp", r.guest, r.router, r.addr(netOutside, 2), r.addr(netOutside, 2))
		r.denyNew() // the server cannot reset it
		r.migrate(0).move()
		if _, err := p[0].Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("the idle guest reads %v, want a reset", err)
		}
	})
}

// TestSessionEndsDuringScan checks that the next scan pins a connection that an interrupted scan has missed.
func TestSessionEndsDuringScan(t *testing.T) {
	bothFamilies(t, func(t *testing.T, r *rig) {
		source := r.nodes[0]
		p := r.connect("tcp", r.router, r.guest, r.addr(netServices, 4), r.addr(netGuest, 0))
		x := &transfer{Machine: source.machine, node: source.Transfers, log: source.cfg.Log}
		r.must(x.openEntries())
		defer x.entries.close(t.Context())
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		x.entries.pin(ended, r.entriesOf(source))
		_, err := x.entries.scan(t.Context())
		r.must(err)

		r.sh(r.guest, 0, "ip link set port0 nomaster; ip link set port1 master eth0")
		r.sh(r.nodes[1].ns, 0, "ip route add @30 dev calivm")
		r.sh(r.router, 0, "ip route replace @30 via @12")
		r.sh(source.ns, 0, "ip route del @30")
		r.must(p.exchange(0))
	})
}

// entry returns an established connection from a port of an outside client to the same port of the guest.
func (r *rig) entry(port uint16) conntrack.Entry {
	from, to := netip.AddrPortFrom(r.addr(netOutside, 1), port), netip.AddrPortFrom(r.addr(netGuest, 0), port)
	return conntrack.Entry{
		Tuples:  conntrack.Tuples{Protocol: unix.IPPROTO_TCP, Source: from, First: to, Destination: to, ReplyTo: from},
		Timeout: 300, Replied: true, Assured: true, State: 3, Scales: [2]uint8{7, 9},
	}
}

func (r *rig) create(n *node, entries ...conntrack.Entry) {
	editor, err := n.table.Editor()
	r.must(err)
	defer editor.Close()
	for _, e := range entries {
		_, err := editor.Apply(r.t.Context(), []conntrack.Edit{{Do: conntrack.Create, Entry: e}})
		r.must(err)
	}
}

// TestLimitsOfCopies lets the source translate the address of a pod on the target's node, for 46 days.
func TestLimitsOfCopies(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	e := r.entry(1)
	e.First = netip.AddrPortFrom(r.addr(netPods, 1), 443)
	e.Timeout = 4_000_000
	r.create(r.nodes[0], e)
	r.migrate(0).awaitCopies(1)
	if got := r.entriesOf(r.nodes[1]); len(got) != 1 || got[0].DNAT() || got[0].Timeout > 5*24*60*60 {
		t.Errorf("want one entry without DNAT, for at most five days: %+v", got)
	}
}

func TestContentOfCopies(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	source, target := r.nodes[0], r.nodes[1]
	entries := []conntrack.Entry{r.entry(1), r.entry(2), r.entry(3), r.entry(4), r.entry(0)}
	entries[0].Mark = ^source.Marks().Forbidden
	entries[1].Mark = source.Marks().Forbidden
	target.denied.Store(3)
	entries[3] = conntrack.Entry{Tuples: entries[3].Tuples, Timeout: 300, State: 4, Tags: [2]uint32{5, 6}}
	entries[3].Protocol = unix.IPPROTO_SCTP
	entries[4] = conntrack.Entry{Tuples: entries[4].Tuples, Timeout: 300, Replied: true}
	entries[4].Protocol = unix.IPPROTO_ESP
	r.create(source, entries...)
	answer := cache.Answer{Address: r.addr(netOutside, 1), Chain: "a.test", Remaining: time.Minute}
	source.answers.Store(answer, true)

	r.migrate(0).awaitCopies(len(entries))

	entries[0].Mark = 0
	entries[1].Mark = target.Marks().Forbidden
	entries[2].Mark = target.Marks().Forbidden
	got := r.entriesOf(target)
	for _, want := range entries {
		same := func(e conntrack.Entry) bool {
			e.Timeout = want.Timeout
			return e == want
		}
		if !slices.ContainsFunc(got, same) {
			t.Errorf("the target lacks %+v; it has %+v", want, got)
		}
	}
	if _, ok := target.answers.Load(answer); !ok {
		t.Error("the target lacks the DNS answer")
	}

	target.denied.Store(1)
	source.cut.Add(1)
	poll.Until(t, "the marks follow the changed policy", func() bool {
		return !slices.ContainsFunc(r.entriesOf(target), func(e conntrack.Entry) bool {
			forbidden := e.First.Port() == 1 || e.First.Port() == 2
			return forbidden != (e.Mark != 0)
		})
	})
}

// TestOwnEntriesMeetPolicy covers connections that the target has tracked itself. It needs no session.
func TestOwnEntriesMeetPolicy(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	target := r.nodes[1]
	guest, pod := r.addr(netGuest, 0), r.addr(netPods, 1)
	r.connect("tcp", r.guest, target.pod, pod, pod)
	denied := r.connect("tcp", target.pod, r.guest, r.addr(netServices, 3), guest)
	port := netip.MustParseAddrPort(denied[1].LocalAddr().String()).Port()
	m := &migration{rig: r, to: target, live: make(chan struct{})}
	m.receive()
	poll.Until(t, "the target has read its entries", func() bool {
		return !slices.ContainsFunc(r.entriesOf(target), func(e conntrack.Entry) bool { return e.Strict })
	})
	target.denied.Store(uint32(port))
	close(m.live)
	target.Arrive(t.Context(), target.machine.Endpoint)
	entries := r.entriesOf(target)
	wrong := func(e conntrack.Entry) bool { return (e.Mark != 0) != (e.Destination.Port() == port) }
	if len(entries) != 2 || slices.ContainsFunc(entries, wrong) {
		t.Errorf("want two entries, and a mark on that with port %d: %+v", port, entries)
	}
}

// TestManyEntries_Slow logs the time of a full copy, and the relay's delay during the last one.
func TestManyEntries_Slow(t *testing.T) {
	r := newRig(t, false)
	p := r.inbound("udp")
	var entries []conntrack.Entry
	for i := range *manyEntries {
		entries = append(entries, r.entry(uint16(i+1)))
	}
	r.create(r.nodes[0], entries...)
	r.denyNew()
	began := time.Now()
	m := r.migrate(0)
	m.awaitCopies(len(entries))
	t.Logf("%d entries copied in %v", len(entries), time.Since(began))
	m.move()
	var trips []time.Duration
	for range 200 {
		began := time.Now()
		r.must(p.exchange(0))
		trips = append(trips, time.Since(began))
		time.Sleep(2 * time.Millisecond)
	}
	slices.Sort(trips)
	t.Logf("relayed round trip: median %v, maximum %v", trips[len(trips)/2], slices.Max(trips))
	if got := len(r.entriesOf(m.to)); got != len(entries)+1 {
		t.Errorf("the target has %d entries, want %d", got, len(entries)+1)
	}
}

func (r *rig) awaitError(n *node, m Machine, want string) {
	r.t.Helper()
	poll.Eventually(r.t, func() string {
		if _, err := n.Status(m.Endpoint.Key); !strings.Contains(fmt.Sprint(err), want) {
			return fmt.Sprintf("status %v, want %q", err, want)
		}
		return ""
	})
}

func TestStatusAndListener(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	source, target := r.nodes[0], r.nodes[1]
	var occupant net.Listener
	r.must(sandbox.Do(target.ns, func() (err error) {
		occupant, err = net.Listen("tcp", ":7179")
		return err
	}))
	source.key.Store([]byte{})
	m := r.migrate(0)
	r.awaitError(source, source.machine, "has no key")
	r.awaitError(target, target.machine, "must be free")
	occupant.Close()
	source.key.Store(bytes.Repeat([]byte{2}, minKey))
	r.awaitError(source, source.machine, "different key")
	source.key.Store(target.key.Load())
	m.awaitCopies(0)
	if got := target.ports.Load().(string); !strings.Contains(got, "7179 10.0.0.12/32") {
		t.Errorf("failsafe ports: %s", got)
	}

	second := func(m Machine) Machine {
		m.Endpoint.Key.ContainerID = "second"
		m.Endpoint.Addresses = []netip.Addr{r.addr(netGuest, 1)}
		return m
	}
	r.start(func(ctx context.Context) { source.Send(ctx, second(source.machine), func() {}) })
	r.awaitError(source, second(source.machine), "does not expect this machine")
	stop := r.start(func(ctx context.Context) { target.Receive(ctx, second(target.machine), alreadyLive()) })
	r.awaitError(source, second(source.machine), "<nil>")
	m.stopReceive()
	r.awaitError(source, source.machine, "does not expect this machine")
	stop()
	r.awaitError(source, source.machine, "connection refused")
	if got := target.ports.Load(); got != "[] []" || m.signals.Load() != 0 {
		t.Errorf("failsafe ports %s and %d signals, want none", got, m.signals.Load())
	}
}

func TestBadInput(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	source, target := r.nodes[0], r.nodes[1]
	r.start(func(ctx context.Context) { target.Receive(ctx, target.machine, alreadyLive()) })
	greet := func(ns string, key []byte) (*session, error) {
		config, err := tlsConfig(key)
		r.must(err)
		config.VerifyConnection = nil // the target's check is under test
		var conn net.Conn
		poll.Until(t, "the listener", func() bool {
			return sandbox.Do(ns, func() (err error) {
				conn, err = net.Dial("tcp", netip.AddrPortFrom(target.machine.Local, numbers.MigrationPort).String())
				return err
			}) == nil
		})
		s := &sender{transfer: &transfer{Machine: source.machine}, session: &session{conn: tls.Client(conn, config)}}
		t.Cleanup(s.close)
		return s.session, s.greet(t.Context())
	}
	if _, err := greet(r.router, source.cfg.Key()); err == nil {
		t.Error("another node has a session")
	}
	if _, err := greet(source.ns, make([]byte, minKey)); err == nil {
		t.Error("an agent with another key has a session")
	}
	s, err := greet(source.ns, source.cfg.Key())
	r.must(err)
	r.must(s.write(200, []byte("a later version's message")))
	r.must(s.write(kindPacket, []byte("short")))
	foreign, partial := r.entry(1), r.entry(2)
	foreign.Destination = netip.AddrPortFrom(r.addr(netPods, 1), 1)
	partial.First = netip.AddrPort{}
	r.must(s.writeJSON(kindCopy, batch{Connections: []connection{{Entry: foreign}, {Entry: partial}, {}}}))
	// The literal fixes the wire format.
	r.must(s.write(kindCopy, []byte(`{"last":true,"later":1,"connections":[{"protocol":17,"timeout":60,
		"source":"10.0.4.11:1","first":"10.0.3.10:1","destination":"10.0.3.10:1","replyTo":"10.0.4.11:1"}]}`)))
	r.awaitError(target, target.machine, "is not the machine's")
	if got, _ := target.Status(target.machine.Endpoint.Key); got != 1 {
		t.Errorf("%d connections, want only the valid one", got)
	}
	_, err = s.conn.Write([]byte{kindCopy, 0xff, 0xff, 0xff})
	r.must(err)
	r.awaitError(target, target.machine, "the limit is")
}

func TestArriveWithoutReceiver(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	n := r.nodes[1]
	oneWay := r.entry(3)
	oneWay.OneWay = true
	r.create(n, r.entry(1), r.entry(2), oneWay, r.entry(4))
	arrive := func(denied uint16) {
		n.denied.Store(uint32(denied))
		n.Arrive(t.Context(), n.machine.Endpoint)
		for _, e := range r.entriesOf(n) {
			if (e.Mark != 0) != (e.First.Port() <= denied) {
				t.Errorf("ports up to %d were denied: %+v", denied, e)
			}
		}
	}
	arrive(1)
	(&migration{rig: r, from: n}).send()
	r.awaitError(n, n.machine, "connection refused")
	arrive(2)
	arrive(3)
}

// TestDeadEntries gives the target entries that the source lacks.
func TestDeadEntries(t *testing.T) {
	bothFamilies(t, func(t *testing.T, r *rig) {
		target := r.nodes[1]
		guest, pod, outside := r.addr(netGuest, 0), r.addr(netPods, 1), r.addr(netOutside, 1)
		service, host := r.addr(netServices, 2), target.machine.Local
		entry := func(port uint16, source, first, destination, replyTo netip.Addr) conntrack.Entry {
			at := func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, port) }
			e := r.entry(port)
			e.Source, e.First, e.Destination, e.ReplyTo = at(source), at(first), at(destination), at(replyTo)
			return e
		}
		waiting := entry(7, guest, service, pod, guest)
		waiting.OneWay = true
		r.create(r.nodes[0], r.entry(1), entry(2, guest, host, host, guest))
		r.create(target,
			r.entry(1),
			entry(2, guest, host, outside, host), // the guest uses the target's NodePort
			entry(3, outside, host, guest, host), // a client does
			entry(4, pod, guest, guest, pod),
			r.entry(5),
			entry(6, guest, service, outside, guest),
			waiting)
		check := func(live chan struct{}, want ...uint16) {
			m := &migration{rig: r, from: r.nodes[0], to: target, live: live}
			m.receive()
			m.send()
			m.awaitCopies(2)
			m.stopSend()
			m.stopReceive()
			var got []uint16
			for _, e := range r.entriesOf(target) {
				got = append(got, e.Source.Port())
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("live is %v: the target has the ports %v, want %v", closed(live), got, want)
			}
		}
		check(make(chan struct{}), 1, 2, 3, 4)
		r.create(target, r.entry(8))
		check(alreadyLive(), 1, 2, 3, 4, 8)
	})
}

func TestFailureBeforeSwitch(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	pairs := r.connectAll()
	r.denyNew()
	m := r.migrate(0)
	m.awaitCopies(len(pairs))
	m.stopSend()
	m.stopReceive()

	back := &migration{rig: r, from: m.to, to: m.from, live: alreadyLive()}
	back.receive()
	back.send()
	back.awaitCopies(1)
	back.stopSend()
	back.stopReceive()
	for _, e := range r.entriesOf(m.from) {
		if e.OneWay && m.from.machine.has(e.Source.Addr()) {
			t.Errorf("a one-way entry is left: %+v", e)
		}
	}
	r.exchangeAll("after the failure", pairs, 0)
}
