// Package exchange is one node's side of the link probe protocol. It has no sockets and no clock.
//
// A node sends numbered trains of probes to a few peers, on many flows. The receiver counts the missing probes and
// trains. After a loss the nodes investigate: they raise the rate, trace their flows and report their counts to each other.
//
// A node sends only on its own schedule, and only to its peers' addresses. No packet causes a reply.
package exchange

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// TTL is that of all packets except traces. The receiver derives the number of routers from it.
	TTL = 64
	// MaxExits is the number of next hops that are probed for each peer and family.
	MaxExits = 8

	// The rates of a node, in trains per second.
	idleRate          = 32
	investigatingRate = 128
	// flowsPerFamily is the number of source ports for each peer.
	flowsPerFamily = 12
	// investigateAt is the number of lost probes, at the node and its peers together, that starts an investigation.
	investigateAt = 3

	// lonelyTick is the time between the ticks of a node without a live peer.
	lonelyTick = 500 * time.Millisecond
	// peerTimeout limits the age of an echoed time, and the silence of a peer.
	peerTimeout = 10 * time.Second
	// overloadPause covers drivers that update their counters only every other second.
	overloadPause = 2 * time.Second
)

// Link is an uplink.
type Link struct {
	Index int
	Name  string
	Bond  bool
}

// Exit is a next hop through which probes can reach a peer.
type Exit struct {
	Link     Link
	Src, Dst netip.Addr
	MAC      [6]byte
	// Router is the next hop's BGP identifier, or else its address. It is zero if the peer is on the link.
	Router netip.Addr
	MTU    int
	// Routed is set if the kernel's route to the peer has this next hop.
	Routed bool
	// Left is set if the node avoids the link.
	Left bool
}

// Peer is a node with its exits. If it is this node, the exits lead to a router and back over the same link.
type Peer struct {
	Name  string
	Exits []Exit
}

// Packet is a UDP packet to send.
type Packet struct {
	Exit    *Exit
	Port    uint16 // the source port
	TTL     int
	Size    int // of the IP packet with padding; 0 for no padding
	Payload []byte
}

// Arrival is a received UDP packet.
type Arrival struct {
	Time    time.Time // the kernel's; zero if unknown
	Link    int
	MAC     [6]byte
	V6      bool
	TTL     int
	Payload []byte
}

// Node exchanges probes with its peers, and diagnoses their loss. It is not safe for concurrent use.
type Node struct {
	// Testing makes the node investigate without a loss.
	Testing bool

	id      diagnose.NodeID
	started time.Time
	random  *rand.Rand
	sealer  *sealer
	peers   []*peer
	exits   []Exit // of all peers
	cluster []model.Node
	// onLoopback is set if no uplink has the node's address, so that all of them can receive.
	onLoopback bool

	now           time.Time // of the last Tick
	second        int       // since started
	helloTimes    [peerTimeout / time.Second]stamp
	epoch         uint16
	overloaded    time.Time
	traced        time.Time
	investigating bool
	claims        []claim
	faults        map[diagnose.Place]*fault
	roundTrips    map[string][]time.Duration // by link

	packets         []Packet
	payloads        []byte
	sent, discarded uint64
}

// peer is the state of the exchange with one node.
type peer struct {
	name string
	id   diagnose.NodeID

	flows []*flow // to the peer
	next  int     // in flows
	ticks int

	inbound  map[uint16]*inbound // by source port
	routers  int                 // on the path of its last train
	pending  []pendingTrain
	reported map[flowKey]reportedFlow

	// These count the probes that follow their sender's routes: in and out since TakeLoss, and total as in, for ever.
	in, out, total status.ProbeCount

	hello    hello
	epoch    uint16
	newest   stamp // of any message
	echo     stamp // of the last hello
	echoedAt time.Time
	seen     time.Time // the last hello with a fresh echo
	heard    time.Time // the last message with one
}

func (p *peer) live(now time.Time) bool { return now.Sub(p.seen) < peerTimeout }

// New returns a Node without peers. All nodes need the same key.
func New(name string, key []byte, now time.Time, random *rand.Rand) *Node {
	return &Node{
		id: nodeID(name), started: now, now: now, second: -1, random: random, sealer: newSealer(key), epoch: uint16(random.Uint32()),
		faults: map[diagnose.Place]*fault{}, roundTrips: map[string][]time.Duration{},
	}
}

func (n *Node) stamp(t time.Time) stamp { return stamp(n.started.UnixNano()) + stamp(t.Sub(n.started)) }

func (n *Node) peer(id diagnose.NodeID) *peer {
	for _, p := range n.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

// SetPeers replaces the peers and their exits. cluster provides the names of nodes and racks for diagnoses.
func (n *Node) SetPeers(peers []Peer, self *model.Node, cluster []model.Node) {
	var next []*peer
	n.exits = nil
	for _, wanted := range peers {
		p := n.peer(nodeID(wanted.Name))
		if p == nil {
			p = &peer{name: wanted.Name, id: nodeID(wanted.Name), inbound: map[uint16]*inbound{}}
			p.heard = n.now.Add(peerTimeout) // the exchange needs time to begin
		}
		n.setFlows(p, wanted.Exits)
		n.exits = append(n.exits, wanted.Exits...)
		next = append(next, p)
	}
	n.peers = next
	n.cluster = cluster
	n.onLoopback = cmp.Or(self.IPv4, self.IPv6).IsSingleIP()
}

// Overloaded is called when this node may have dropped packets itself. Neither it nor its peers count the trains
// around that time.
func (n *Node) Overloaded(now time.Time) { n.overloaded = now }

// Investigating reports whether the node probes any peer at the higher rate.
func (n *Node) Investigating() bool { return slices.ContainsFunc(n.peers, n.investigates) }

// Alone reports whether other nodes are selected, but none replies.
func (n *Node) Alone() bool {
	return len(n.peers) > 0 && !slices.ContainsFunc(n.peers, func(p *peer) bool { return p.id != n.id && p.live(n.now) })
}

func (n *Node) investigates(p *peer) bool {
	return p.id != n.id && p.live(n.now) && (n.investigating || p.hello.investigating)
}

// Interval returns the time until the next Tick. A tick has at most one train for each peer, because a larger burst
// would overflow a slow port. The time is random, so that the probes cannot miss a periodic outage.
func (n *Node) Interval() time.Duration {
	if len(n.peers) == 0 || n.Alone() {
		return lonelyTick
	}
	mean := time.Duration(len(n.peers)) * time.Second / idleRate
	if n.Investigating() {
		mean = mean * idleRate / investigatingRate
	}
	return mean/2 + time.Duration(n.random.Int64N(int64(mean)))
}

// Tick returns the packets that are due. They are valid until the next call. The caller must first pass all waiting
// packets to Receive.
func (n *Node) Tick(now time.Time) []Packet {
	if now.Sub(n.now) > overloadPause {
		n.Overloaded(now) // the probes of a long pause are too old to be accepted
	}
	second := int(now.Sub(n.started) / time.Second)
	elapsed, reportsDue := second-n.second, second/2 != n.second/2
	n.now = now
	n.second = second
	n.packets = n.packets[:0]
	n.payloads = n.payloads[:0]

	overloaded := now.Sub(n.overloaded) < overloadPause
	if overloaded {
		n.epoch++
	}
	for _, p := range n.peers {
		n.countTrains(p, overloaded)
	}
	if elapsed > 0 {
		n.expire()
		n.guessEntrances()
		n.ageClaims(elapsed)
		n.sendHellos() // first, because their time measures the round trip
		n.sendSummaries()
	}
	n.sendTrains()
	n.sendTraces()
	if reportsDue {
		n.sendReports()
	}
	n.sent += uint64(len(n.packets))
	return n.packets
}
