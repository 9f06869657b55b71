// Package probe exchanges the state of a tunnel with other nodes, in packets of that tunnel.
//
// A probe is a VXLAN or IPIP packet between two node addresses. It therefore needs no port of
// its own, passes the same firewalls as pod traffic, and is accepted only from nodes
// (felix/routing/encapguard). A node without the device returns an ICMP error, even if no agent runs there.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// State is the state of one tunnel on one node.
type State uint8

// The tunnel states. The numeric values are part of the wire format.
const (
	// Absent means that the node has no device. Its kernel reports that with an ICMP error.
	Absent State = iota + 1
	// Active means that the node can receive on the device, and a pool needs it.
	Active
	// Draining means that no pool needs the device, or it has no address yet. Routes to the receiver may use it.
	Draining
	// Drained means that no pool needs the device, and no route to the receiver uses it.
	Drained
)

// Message is a probe to or from another node.
type Message struct {
	Peer  netip.Addr // the other node's address
	State State      // the sender's state
	Query bool       // the sender requests a reply
}

// Endpoint is this node's end of a tunnel.
type Endpoint struct {
	Tunnel    model.Tunnel
	Local     netip.Addr // this node's address
	VNI, Port int        // VXLAN only
}

// icmpTimeout is how long ICMP errors are collected after a query.
const icmpTimeout = time.Second

// Prober sends and receives probes in the network namespace of the calling thread. Its methods
// must be called from one goroutine.
type Prober struct {
	listeners [model.Tunnels]listener
}

// listener receives the probes of one tunnel. The zero value is closed.
type listener struct {
	socket  *os.File
	index   int // ifindex of the VXLAN device
	deliver func(Message)
}

// Listen calls deliver from other goroutines for each message of the tunnel, until Close. The tunnel's device must
// exist. If the device was recreated, another call to Listen reopens the socket.
func (p *Prober) Listen(t model.Tunnel, deliver func(Message)) error {
	index := 0
	if t != model.TunnelIPIP {
		link, err := net.InterfaceByName(t.Device())
		if err != nil {
			return fmt.Errorf("probes of %s: %w", t.Device(), err)
		}
		index = link.Index
	}
	if l := p.listeners[t]; l.socket != nil && l.index == index {
		return nil
	}
	p.Close(t)
	socket, err := openReceiver(t, index)
	if err != nil {
		return fmt.Errorf("probes of %s: %w", t.Device(), err)
	}
	p.listeners[t] = listener{socket, index, deliver}
	go func() {
		packet := make([]byte, 128)
		for {
			n, err := socket.Read(packet)
			if errors.Is(err, os.ErrClosed) {
				return
			}
			// A packet socket returns ENETDOWN once when its device goes down.
			if m, ok := decode(t, packet[:n]); ok {
				deliver(m)
			}
		}
	}()
	return nil
}

// Close stops receiving the messages of the tunnel.
func (p *Prober) Close(t model.Tunnel) {
	if socket := p.listeners[t].socket; socket != nil {
		socket.Close()
	}
	p.listeners[t] = listener{}
}

// Send sends each message once; like any datagram it may be lost. The ICMP error for a query is
// delivered to the tunnel's listener as the state Absent.
func (p *Prober) Send(ctx context.Context, from Endpoint, messages []Message) error {
	s, err := openSender(from)
	if err != nil {
		return fmt.Errorf("probes of %s: %w", from.Tunnel.Device(), err)
	}
	queried := map[netip.Addr]bool{}
	for _, m := range messages {
		s.send(m.Peer, encode(from, m))
		if m.Query {
			queried[m.Peer] = true
		}
	}
	deliver := p.listeners[from.Tunnel].deliver
	if len(queried) == 0 || deliver == nil {
		return s.socket.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, icmpTimeout)
	context.AfterFunc(ctx, func() { s.socket.Close() })
	go func() {
		defer cancel()
		s.readErrors(func(peer netip.Addr) {
			if queried[peer] {
				deliver(Message{Peer: peer, State: Absent})
			}
		})
	}()
	return nil
}
