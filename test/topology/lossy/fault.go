package lossy

import (
	"context"
	"fmt"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
)

// Kind is the part of the fabric that loses packets.
type Kind string

// The kinds of Fault.
const (
	Uplink Kind = "uplink"
	Node   Kind = "node" // both uplinks
	ToR    Kind = "ToR"
	Spine  Kind = "spine"
	Trunk  Kind = "ToR-spine link"
)

// Fault is a random loss of packets of all protocols.
type Fault struct {
	Kind      Kind
	Device    *Device // for a link, its lower end
	Port      int     // for a link, its index in Device.Uplinks
	Direction string  // relative to Device; a router loses in both directions
	Percent   int
	Above     int // only IP packets of more bytes are lost
}

// Links returns the lower ends of the lossy links. A router's fault has none.
func (f Fault) Links() []*Port {
	switch f.Kind {
	case Uplink, Trunk:
		return f.Device.Ports[f.Port : f.Port+1]
	case Node:
		return f.Device.Uplinks()
	default:
		return nil
	}
}

func (f Fault) String() string {
	text := fmt.Sprintf("%s %s", f.Kind, f.Device.Name)
	if links := f.Links(); len(links) == 1 {
		text += fmt.Sprintf("/%s (%s)", links[0].Name, links[0].Peer.Device.Name)
	}
	text += fmt.Sprintf(" %s %d %%", f.Direction, f.Percent)
	if f.Above > 0 {
		text += fmt.Sprintf(" above %d bytes", f.Above)
	}
	return text
}

// dropPoint is an nftables table with one base chain.
type dropPoint struct{ device, table, hook string }

// dropPoints uses the receiving end of a link, because a drop at the other end is a send error on a veth.
func (f Fault) dropPoints() (points []dropPoint) {
	if f.Links() == nil {
		return []dropPoint{{f.Device.Name, "inet loss", "forward"}}
	}
	ingress := func(p *Port) dropPoint {
		return dropPoint{p.Device.Name, "netdev loss-" + p.Name, "ingress device " + p.Name}
	}
	for _, p := range f.Links() {
		if f.Direction != status.DirectionOut {
			points = append(points, ingress(p))
		}
		if f.Direction != status.DirectionIn {
			points = append(points, ingress(p.Peer))
		}
	}
	return points
}

// Inject starts the loss.
func (f Fault) Inject(ctx context.Context, l *lab.Lab) error {
	const table = "table %s { chain loss { type filter hook %s priority 0; meta length > %d numgen random mod 100 <= %d drop; }; }"
	for _, p := range f.dropPoints() {
		if _, err := l.Node(p.device).Exec(ctx, "nft", fmt.Sprintf(table, p.table, p.hook, f.Above, f.Percent-1)); err != nil {
			return err
		}
	}
	return nil
}

// Clear ends the loss.
func (f Fault) Clear(ctx context.Context, l *lab.Lab) error {
	for _, p := range f.dropPoints() {
		if _, err := l.Node(p.device).Exec(ctx, "nft", "delete table "+p.table); err != nil {
			return err
		}
	}
	return nil
}
