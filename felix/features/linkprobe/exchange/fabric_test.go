package exchange

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

var testKey = []byte("0123456789abcdef0123456789abcdef")

// shape describes a fabric with two ToRs in each rack.
type shape struct {
	racks, perRack, spines int
	// aliases makes a spine reply from the address of either link to the sender's rack, as Linux does.
	aliases bool
	noICMP  bool
	bonds   bool
	// addressHash makes the routers ignore ports, as Linux does by default.
	addressHash bool
}

var small = shape{racks: 3, perRack: 2, spines: 2, aliases: true}

// route is the path of one packet. spine is -1 within a rack.
type route struct {
	from, up, spine, down, to int // nodes, ToRs and spine by number
	size                      int
	v6                        bool
	member                    int // of a bond
	probe                     bool
	port                      int // 0 if the routers ignore it
}

// fabric runs the real protocol on a simulated network with a simulated clock.
type fabric struct {
	shape
	random  *rand.Rand
	now     time.Time
	cluster []model.Node
	running []*simulated
	byIndex map[int]*simulated
	// loss returns the probability that a packet is dropped.
	loss func(route) float64
	// queue returns the time that a packet waits. Optional.
	queue func(route) time.Duration
	// tap receives each delivered packet. Optional.
	tap func(to *simulated, a Arrival)
	// icmp limits each spine's errors to a sender as Linux does: one per second, with a burst of six.
	icmp map[route]time.Time
}

type simulated struct {
	*Node
	index             int
	paused            bool
	skew              time.Duration
	tickAt, diagnosed time.Time
}

func address(kind, a, b int, v6 bool) netip.Addr {
	four := []byte{byte(kind), byte(b), byte(a >> 8), byte(a)}
	if v6 {
		return netip.AddrFrom16([16]byte(slices.Concat([]byte{0xfd}, make([]byte, 11), four)))
	}
	return netip.AddrFrom4([4]byte(four))
}

func numbers(addr netip.Addr) (a, b int) {
	x := addr.As16()
	return int(x[14])<<8 | int(x[15]), int(x[13])
}

func torID(tor int) netip.Addr { return address(11, tor, 0, false) }

func newRandom(t testing.TB) *rand.Rand {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

func newFabric(s shape, random *rand.Rand) *fabric {
	f := &fabric{shape: s, random: random, now: time.Unix(1.8e9, 0), byIndex: map[int]*simulated{}, icmp: map[route]time.Time{}}
	f.loss = func(route) float64 { return 0 }
	for i := range s.racks * s.perRack {
		f.cluster = append(f.cluster, model.Node{
			Name: fmt.Sprint("n", i), Labels: map[string]string{"rack": fmt.Sprint("r", i/s.perRack)},
			IPv4: netip.PrefixFrom(address(10, i, 0, false), 32), IPv6: netip.PrefixFrom(address(10, i, 0, true), 128),
		})
	}
	return f
}

func (f *fabric) peersOf(node int) (out []int) {
	for _, n := range SelectPeers(f.cluster, &f.cluster[node]) {
		index, _ := numbers(n.IPv4.Addr())
		out = append(out, index)
	}
	return out
}

// startAround starts a node, its peers and their peers. No other node affects its diagnosis.
func (f *fabric) startAround(node int) {
	for _, peer := range f.peersOf(node) {
		for _, i := range append(f.peersOf(peer), peer) {
			if f.byIndex[i] == nil {
				f.byIndex[i] = &simulated{index: i}
				f.running = append(f.running, f.byIndex[i])
				f.restart(f.byIndex[i])
			}
		}
	}
}

// restart also sets the node's clock to a wrong time.
func (f *fabric) restart(s *simulated) {
	s.skew = time.Duration(f.random.Int64N(int64(time.Hour)))
	s.tickAt = f.now.Add(time.Duration(f.random.Int64N(int64(time.Second))))
	s.Node = New(f.cluster[s.index].Name, testKey, f.now.Add(s.skew), f.random)
	f.connect(s)
}

func (f *fabric) connect(s *simulated) {
	var peers []Peer
	for _, i := range f.peersOf(s.index) {
		p := Peer{Name: f.cluster[i].Name}
		for n := range 4 {
			side, v6 := n%2, n > 1
			p.Exits = append(p.Exits, Exit{
				Link: Link{Index: side, Name: fmt.Sprint("eth", side), Bond: f.bonds}, Router: torID(s.index/f.perRack*2 + side),
				Src: f.cluster[s.index].Address(v6), Dst: f.cluster[i].Address(v6), MTU: 1500, Routed: true,
			})
		}
		peers = append(peers, p)
	}
	s.SetPeers(peers, &f.cluster[s.index], f.cluster)
}

// second advances the clock by one second.
func (f *fabric) second() {
	const step = 5 * time.Millisecond
	for range time.Second / step {
		f.now = f.now.Add(step)
		for _, s := range f.running {
			if s.paused || f.now.Before(s.tickAt) {
				continue
			}
			for _, p := range s.Tick(f.now.Add(s.skew)) {
				f.forward(s, p)
			}
			s.tickAt = f.now.Add(s.Interval() - step/2)
			if f.now.Sub(s.diagnosed) >= DiagnosisInterval && f.complete(s) {
				s.diagnosed = f.now
				s.Diagnose()
			}
		}
	}
}

func (f *fabric) run(seconds int) {
	for range seconds {
		f.second()
	}
}

// complete reports whether all peers of a node are simulated.
func (f *fabric) complete(s *simulated) bool {
	return !slices.ContainsFunc(s.exits, func(e Exit) bool {
		index, _ := numbers(e.Dst)
		return f.byIndex[index] == nil
	})
}

const oneWay = 100 * time.Microsecond

func (f *fabric) forward(s *simulated, p Packet) {
	if len(p.Payload) > MaxDatagram {
		panic("the receiver would truncate this datagram")
	}
	r := route{from: s.index, up: s.index/f.perRack*2 + p.Exit.Link.Index, spine: -1, size: max(p.Size, len(p.Payload)+48), v6: p.Exit.Dst.Is6()}
	r.to, _ = numbers(p.Exit.Dst)
	if !f.addressHash {
		r.port = int(p.Port)
	}
	hash := int(shuffled(diagnose.NodeID(r.from<<32|r.to<<16|r.port), 7) >> 1)
	r.probe = p.Size > 0
	r.down = r.up
	r.member = hash >> 2 & 1
	routers := 1
	if r.from/f.perRack != r.to/f.perRack {
		routers = 3
		r.spine = hash >> 3 % f.spines
		r.down = r.to/f.perRack*2 + hash&1
	}
	switch to := f.byIndex[r.to]; {
	case p.TTL == 2 && routers == 3:
		f.expire(s, p, r, hash>>1&1)
	case p.TTL > routers && to != nil && !to.paused && f.random.Float64() >= f.loss(r):
		a := Arrival{Time: f.now.Add(to.skew + oneWay), Link: r.down % 2, V6: r.v6, TTL: p.TTL - routers, Payload: p.Payload}
		if f.queue != nil {
			a.Time = a.Time.Add(f.queue(r))
		}
		to.Receive(a, a.Time)
		if f.tap != nil {
			f.tap(to, a)
		}
	}
}

func (f *fabric) expire(s *simulated, p Packet, r route, alias int) {
	key := route{from: r.from, spine: r.spine, v6: r.v6}
	credit := min(f.now.Sub(f.icmp[key]), 6*time.Second)
	if f.noICMP || credit < time.Second {
		return
	}
	f.icmp[key] = f.now.Add(time.Second - credit)
	if f.aliases {
		r.up ^= alias
	}
	s.Expired(Expiry{Router: address(12, r.up, r.spine, r.v6), Dst: p.Exit.Dst, Port: p.Port, Size: p.Size})
}

func (f *fabric) faults() (out []status.LinkFault) {
	for _, s := range f.running {
		out = append(out, s.Faults()...)
	}
	return out
}
