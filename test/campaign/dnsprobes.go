package campaign

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// nameRole is the purpose of a probe of Setup.DNS.
type nameRole int

const (
	noName           nameRole = iota
	dnsQuery                  // a query, which must get its answer without a retry
	knownAddress              // packets to an address that the pod has resolved before
	newAddress                // packets to an address that the pod has just received for the first time
	forbiddenAddress          // packets to an address that the pod has for no allowed name
)

const (
	dnsPort = 53
	// queryTimeout exceeds the longest stall of an agent plus maxHold.
	queryTimeout = 6 * time.Second
	// Visits use the ports above the ephemeral range in turn. A random port can match the conntrack entry of an earlier
	// visit, and masquerading may then drop the packet (docs/reference/hosts.md, "natOutgoing with several uplinks").
	// The range begins after sharedSourcePorts.
	firstVisitPort, visitPorts = 61010, 4500

	knownName, rotatingName, serversName = "known.allowed.test", "rotating.allowed.test", "servers.allowed.test"
	forbiddenName                        = "allowed.test.example.org"
	firstRotating                        = 256
)

// namedRanges belong to the outside host. fixedNames has the numbers of their addresses below firstRotating.
var (
	namedRanges = []netip.Prefix{netip.MustParsePrefix("10.64.0.0/16"), netip.MustParsePrefix("fd00:64::/112")}
	fixedNames  = map[string]uint16{knownName: 1, serversName: 2, forbiddenName: 3}
)

func namedAddress(v6 bool, number uint16) netip.Addr {
	b := namedRanges[choose(v6, 1, 0)].Addr().AsSlice()
	address, _ := netip.AddrFromSlice(binary.BigEndian.AppendUint16(b[:len(b)-2], number))
	return address
}

func openName(h *host) string { return h.open.Name + ".allowed.test" }

// visitor resolves a name again and again, and sends one packet to the address at once.
type visitor struct {
	dnstest.Client
	name          string
	query, packet *probe
}

// visits records the queries and packets of all visitors, and the TCP exchanges with balanced Services.
type visits struct {
	rotation atomic.Uint32
	quiet    atomic.Pointer[host] // its pods resolve no new addresses; see quietKernelState

	mu      sync.Mutex
	last    uint64
	records map[uint64]*packet // Last is zero until the query has ended or the packet was sent
}

// connectNames starts the DNS servers, and adds the visitors and the long flows.
func (ps *probes) connectNames(ctx context.Context, b *testbed) error {
	if !b.DNS {
		return nil
	}
	if err := ps.receiveVisits(ctx, b); err != nil {
		return err
	}
	for _, h := range b.hosts {
		if err := ps.serveNames(ctx, h); err != nil {
			return err
		}
	}
	for _, next := range b.hosts {
		from := ps.senders(next)[1]
		for _, v6 := range []bool{false, true} {
			add := func(pod *lab.Pod, server *host, name string, role nameRole) *visitor {
				v := &visitor{name: name, Client: dnstest.Client{In: pod, Server: netip.AddrPortFrom(server.open.Address(v6), dnsPort), Timeout: lab.Slow(queryTimeout)}}
				v.TCP = server == from
				v.query = newProbe(traffic.Mode(choose(v.TCP, "TCP", "UDP")+" queries for "+name), from, server, server.open.Name, v.Server)
				v.packet = newProbe(traffic.NewConnections, from, nil, name+choose(v.TCP, " (by TCP)", ""), netip.AddrPortFrom(namedAddress(v6, fixedNames[name]), portNamed))
				v.query.role, v.query.From = dnsQuery, pod
				v.packet.role, v.packet.From, v.packet.steered = role, pod, b.Egress
				ps.visitors = append(ps.visitors, v)
				return v
			}
			known := add(from.client, next, knownName, knownAddress)
			add(from.client, next, rotatingName, newAddress)
			add(from.client, from, rotatingName, newAddress)
			add(from.client, next, forbiddenName, forbiddenAddress)
			add(from.server, next, serversName, knownAddress)
			add(from.client, next, serversName, forbiddenAddress).query = nil // only the other pod resolves it

			long := newProbe(traffic.UDPFlow, from, next, openName(next), netip.AddrPortFrom(next.open.Address(v6), portNamed))
			long.role, ps.all = knownAddress, append(ps.all, long)
			b.background.Go(func() { resolveWhileSilent(ctx, known.Client, long) })
		}
	}
	return nil
}

// resolveWhileSilent resolves the name of a long flow only while it has no replies, so a working flow outlives the TTL.
func resolveWhileSilent(ctx context.Context, c dnstest.Client, p *probe) {
	for c.Timeout = p.Interval; ctx.Err() == nil; sleep(ctx, p.Interval) {
		if time.Since(p.LastReply().Sent) > 3*p.Interval {
			_, _ = c.Resolve(p.To, p.Target.Addr().Is6()) // the flow shows a failure
		}
	}
}

// serveNames runs a DNS server and the server of the long flows in the pod without policy. All TTLs are 0.
func (ps *probes) serveNames(ctx context.Context, h *host) error {
	own := podAddresses(h.open)
	s, err := dnstest.Serve(h.open, netip.AddrPortFrom(own[0], dnsPort), netip.AddrPortFrom(own[1], dnsPort))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { s.Close() })
	s.Set(openName(h), 0, own[:]...)
	for name, number := range fixedNames {
		s.Set(name, 0, namedAddress(false, number), namedAddress(true, number))
	}
	s.Handle(rotatingName, func(q dnsmessage.Message) []dnsmessage.Message {
		address := namedAddress(q.Questions[0].Type == dnsmessage.TypeAAAA, uint16(firstRotating+ps.visits.rotation.Add(1)%60000))
		return []dnsmessage.Message{dnstest.Reply(q, dnstest.CNAME(rotatingName, 0, "cdn.test"), dnstest.Record("cdn.test", 0, address))}
	})
	return ps.serve(ctx, h.open, portNamed)
}

// receiveVisits records the packets that reach the outside host.
func (ps *probes) receiveVisits(ctx context.Context, b *testbed) error {
	var conn *net.UDPConn
	if err := b.lab.Node("outside").Do(func() (err error) { conn, err = net.ListenUDP("udp", &net.UDPAddr{Port: portNamed}); return err }); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	b.background.Go(func() {
		for id := make([]byte, 8); ; {
			_, from, err := conn.ReadFromUDPAddrPort(id)
			if err != nil {
				return
			}
			ps.visits.update(binary.BigEndian.Uint64(id), func(p *packet) { p.Arrived = true })
			if source := from.Addr().Unmap(); b.Egress {
				ps.checkSource(source, nodeAddresses(outsideNumber)[choose(source.Is6(), 1, 0)])
			}
		}
	})
	return nil
}

// startVisitors lets the visitors take turns, at half the usual rate. It returns when each has had a few turns.
func (ps *probes) startVisitors(ctx context.Context, b *testbed) {
	if len(ps.visitors) == 0 {
		return
	}
	interval := lab.Slow(2 * probeInterval)
	b.background.Go(func() {
		tick := time.Tick(interval / time.Duration(len(ps.visitors)))
		for i := 0; ctx.Err() == nil; i++ {
			<-tick
			go ps.visits.visit(ps.visitors[i%len(ps.visitors)])
		}
	})
	sleep(ctx, 3*interval)
}

func (vs *visits) visit(v *visitor) {
	if v.packet.role == newAddress && v.packet.from == vs.quiet.Load() {
		return
	}
	began, target := time.Now(), v.packet.Target
	if v.query != nil {
		id := vs.begin(v.query, began)
		addresses, err := v.Resolve(v.name, target.Addr().Is6())
		vs.update(id, func(p *packet) { p.Last, p.Answered = time.Now(), err == nil })
		if err != nil {
			return
		}
		target = netip.AddrPortFrom(addresses[0], portNamed)
	}
	// The packet's time includes the query, because a fault can affect either.
	id := vs.begin(v.packet, began)
	err := v.In.Do(func() error {
		conn, err := net.DialUDP("udp", &net.UDPAddr{Port: int(firstVisitPort + id%visitPorts)}, net.UDPAddrFromAddrPort(target))
		if err != nil {
			return err
		}
		defer conn.Close()
		return binary.Write(conn, binary.BigEndian, id)
	})
	vs.update(id, func(p *packet) { p.Last, p.Err = time.Now(), err })
}

func (vs *visits) begin(p *probe, sent time.Time) (id uint64) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.last++
	vs.records[vs.last] = &packet{traffic.Packet{Sent: sent}, p}
	return vs.last
}

func (vs *visits) update(id uint64, change func(*packet)) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if p := vs.records[id]; p != nil {
		change(p)
	}
}

// take waits for the visits that began before a time, and removes and returns their records.
func (vs *visits) take(ctx context.Context, before time.Time) (packets []packet, err error) {
	err = await(ctx, "end of the queries", func() error {
		vs.mu.Lock()
		defer vs.mu.Unlock()
		var pending error
		for id, p := range vs.records {
			switch {
			case !p.Sent.Before(before):
			case p.Err != nil:
				return fmt.Errorf("%s: %w", p.probe, p.Err)
			case p.Last.IsZero() || time.Since(p.Last) < lab.Slow(time.Second):
				pending = fmt.Errorf("%s is in progress", p.probe)
			default:
				packets = append(packets, *p)
				delete(vs.records, id)
			}
		}
		return pending
	})
	return packets, err
}

// boundFailedQueries ends each failed query at the last moment at which its answer can have been in the queue. Otherwise
// any fault before its timeout would excuse it.
func boundFailedQueries(packets []packet, faults []event) {
	for i := range packets {
		p := &packets[i]
		if p.probe.role != dnsQuery || p.Answered {
			continue
		}
		queued := lab.Slow(parseTime) + maxHold
		p.Last = p.Sent.Add(queued)
		for _, e := range faults {
			if e.kind == agentStall && e.host == p.probe.from && e.overlaps(p.Sent, p.Last) {
				p.Last = latest(p.Last, e.end.Add(queued))
			}
		}
	}
}

// describeQueries counts the queries of a round, and those that were sent while their node's agent restarted.
func describeQueries(packets []packet, faults []event) string {
	var sent, failed [3]int
	for _, p := range packets {
		during := func(kind string) bool {
			return slices.ContainsFunc(faults, func(e event) bool { return e.kind == kind && e.host == p.probe.from && e.overlaps(p.Sent, p.Last) })
		}
		if p.probe.role != dnsQuery {
			continue
		}
		for i, counts := range []bool{true, during(agentStop), during(agentKill)} {
			sent[i], failed[i] = sent[i]+choose(counts, 1, 0), failed[i]+choose(counts && !p.Answered, 1, 0)
		}
	}
	return fmt.Sprintf("%d of %d queries failed, with or without an excuse; %d of %d during %s, %d of %d during %s",
		failed[0], sent[0], failed[1], sent[1], agentStop, failed[2], sent[2], agentKill)
}
