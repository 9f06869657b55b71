package traffic

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// Mode selects the connections that carry the packets of a Probe.
type Mode string

const (
	NewConnections Mode = "new connections" // UDP, from another source port each time
	UDPFlow        Mode = "UDP flow"
	TCPFlow        Mode = "TCP flow"
)

// Probe is a series of numbered packets to a server of the same Prober. Mode, From, Target and Interval are required.
type Probe struct {
	Mode   Mode
	From   Space
	Source netip.Addr // default: the kernel selects it
	// SourcePort is the local port of a UDPFlow. By default the kernel selects it.
	SourcePort uint16
	// EphemeralPorts lets the kernel select the local ports of NewConnections. It may repeat a recent one.
	EphemeralPorts bool
	To             string // names the receiver in messages
	Target         netip.AddrPort
	Interval       time.Duration
	// OneWay makes a UDP server send no reply.
	OneWay bool
	// ReplyWait is the longest time by which a missing reply delays the next packet.
	ReplyWait time.Duration
	// Busy adds bursts of unrecorded packets to a UDPFlow, so that it is admitted to the eBPF path.
	Busy bool

	id      int
	next    time.Time // owned by the sender
	stopped atomic.Bool

	mu        sync.Mutex
	conns     []net.Conn // the flow, or the new connections that may still receive a reply
	packets   []Packet
	taken     int // the number of packets[0]
	lastReply Packet
}

// Packet is the record of one packet. The kernel handled it between Sent and Last.
type Packet struct {
	Number            int
	Sent, Last        time.Time
	Err               error // of sending
	Arrived, Answered bool
	// MisdeliveredTo is the probe whose UDP socket has received the reply, if that is another probe.
	MisdeliveredTo *Probe
	// These are set when a UDP packet arrives: the server's name, and the source at the server.
	Server     string
	Source     netip.Addr
	SourcePort uint16
}

func (p *Probe) String() string {
	return fmt.Sprintf("%s from %s to %s at %s", p.Mode, p.From, p.To, p.Target)
}

// Stop ends sending. The probe still receives replies.
func (p *Probe) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped.Store(true)
}

// Packets returns the packets that were sent before a time and are not taken yet. Call Prober.Settle before a verdict.
func (p *Probe) Packets(before time.Time) []Packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, _ := slices.BinarySearchFunc(p.packets, before, func(k Packet, t time.Time) int { return k.Sent.Compare(t) })
	return slices.Clone(p.packets[:n])
}

// Take is Packets, and removes the packets from the probe. Only one goroutine may call it.
func (p *Probe) Take(before time.Time) []Packet {
	packets := p.Packets(before)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.packets, p.taken = p.packets[len(packets):], p.taken+len(packets)
	return packets
}

// LastReply returns the packet whose reply was received last, or the zero Packet.
func (p *Probe) LastReply() Packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastReply
}

// update changes the record of a packet that is not taken yet.
func (p *Probe) update(number int, change func(*Packet)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := number - p.taken; i >= 0 && i < len(p.packets) {
		p.packets[i].Last = time.Now()
		change(&p.packets[i])
	}
}

// AwaitReplies waits until each probe has the reply to a packet that was sent after the call.
func AwaitReplies(ctx context.Context, probes ...*Probe) error {
	since := time.Now()
	return sandbox.Wait{Interval: 10 * time.Millisecond}.Poll(ctx, func() error {
		for _, p := range probes {
			if !p.LastReply().Sent.After(since) {
				return fmt.Errorf("%s: no reply", p)
			}
		}
		return nil
	})
}

// Loss counts the packets of one probe that have no reply. outage is the longest time from such a packet to the next
// one with a reply.
func Loss(packets []Packet) (lost int, outage time.Duration) {
	return loss(packets, func(k Packet) bool { return k.Answered })
}

// OneWayLoss is Loss for the packets that have not arrived at the server.
func OneWayLoss(packets []Packet) (lost int, outage time.Duration) {
	return loss(packets, func(k Packet) bool { return k.Arrived })
}

func loss(packets []Packet, delivered func(Packet) bool) (lost int, outage time.Duration) {
	first := 0 // of the current gap
	for i, k := range packets {
		if !delivered(k) {
			lost++
			continue
		}
		outage, first = max(outage, k.Sent.Sub(packets[first].Sent)), i+1
	}
	return lost, outage
}
