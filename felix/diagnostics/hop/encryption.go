package hop

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	placeEncryption = "encryption"
	remedyNoPeer    = "run causewayctl problems to see the nodes without a key or a handshake"
)

func (p *packet) family() int {
	if p.q.To.Is4() {
		return 0
	}
	return 1
}

func (p *packet) wireGuard() model.WireGuardDevice {
	return p.cfg.Snapshot().Felix.WireGuard.Device(p.family())
}

// inPodPool reports whether felix/features/wireguard treats the address as a pod's. That includes the blocks of deleted pools.
func (p *packet) inPodPool(a netip.Addr) bool {
	snap := p.cfg.Snapshot()
	return slices.ContainsFunc(snap.Pools, func(pool model.Pool) bool { return pool.CIDR.Contains(a) && snap.IsPodPool(&pool) }) ||
		slices.ContainsFunc(snap.Blocks, func(b model.Block) bool { return b.Node != "" && b.CIDR.Contains(a) })
}

// wireGuardAddr returns the address of a node's WireGuard device, or the zero Addr.
func (p *packet) wireGuardAddr(node string) netip.Addr {
	if n := p.cfg.Snapshot().Node(node); n != nil {
		return n.WireGuard[p.family()].Addr
	}
	return netip.Addr{}
}

// bypassesWireGuard reports whether the rules of felix/features/wireguard give the packet numbers.WireGuardMark. The cases have the
// order of those rules.
func (p *packet) bypassesWireGuard() bool {
	d, fromPod := p.wireGuard(), strings.HasPrefix(p.In, model.WorkloadPrefix)
	required, translated := p.cfg.Snapshot().Felix.WireGuard.Required, !p.q.Reply && (p.masquerade || p.q.First.IsValid())
	switch {
	case !d.Enabled:
		return false
	case p.arrivedClear():
		return !translated || p.to != nil || !p.inPodPool(p.q.To)
	case !p.inPodPool(p.q.To):
		return false
	case p.q.Reply && p.q.Service.IsValid():
		return !p.inPodPool(p.q.Service)
	case p.inPodPool(p.q.From), !p.q.Reply && fromPod && required:
		return false
	}
	getsAddress := translated || p.In == "" && !p.q.Reply && !p.Untracked
	return !getsAddress || !required && !p.wireGuardAddr(p.cfg.Name).IsValid()
}

// arrivedClear reports whether the packet has a pod's source, and came from neither a local pod nor the tunnel.
func (p *packet) arrivedClear() bool {
	return p.In != "" && !strings.HasPrefix(p.In, model.WorkloadPrefix) && p.In != p.wireGuard().Name && p.inPodPool(p.q.From)
}

// wireGuardMark returns the bits that the rules of felix/features/wireguard set before the packet is routed.
func (p *packet) wireGuardMark() (uint32, error) {
	switch {
	case p.bypassesWireGuard():
		return numbers.WireGuardMark, nil
	case !p.wireGuard().Enabled || !p.arrivedClear():
		return 0, nil
	}
	route, err := p.kernel.Route(netip.Addr{}, p.q.To, "") // the second leg of a NodePort
	switch {
	case err != nil || route.Name != p.wireGuard().Name:
		return numbers.WireGuardMark, err
	case p.q.To.Is4():
		return numbers.ExemptMark, nil
	}
	return 0, nil
}

// wireGuardSource returns the address of this node's device if the packet gets it as its source, or the zero Addr.
func (p *packet) wireGuardSource() netip.Addr {
	if d := p.wireGuard(); !d.Enabled || p.fib.Name != d.Name || p.q.Reply || strings.HasPrefix(p.In, model.WorkloadPrefix) || p.inPodPool(p.q.From) {
		return netip.Addr{}
	}
	return p.wireGuardAddr(p.cfg.Name)
}

// BeforeWireGuard returns the priorities of the foreign rules that precede WireGuard's.
func BeforeWireGuard(rules []*lookup.Rule) (priorities []int) {
	own := slices.IndexFunc(rules, func(r *lookup.Rule) bool { return r.Own() && r.Table == numbers.WireGuardTable })
	for _, r := range rules[:max(own, 0)] {
		if r.Foreign() {
			priorities = append(priorities, r.Priority)
		}
	}
	return priorities
}

// decrypt checks that the WireGuard device accepts the source of a packet that arrives on it.
func (p *packet) decrypt(context.Context) error {
	d := p.wireGuard()
	if p.WireGuard = d.Enabled; p.q.Tunnel != d.Name {
		return nil
	}
	peer, err := wireguard.PeerOf(d.Name, p.q.From)
	if err != nil {
		return fmt.Errorf("read %s: %w", d.Name, err)
	}
	if !peer.Endpoint.IsValid() {
		p.stop(placeEncryption, remedyNoPeer, "no WireGuard peer may send from %s, so %s drops the packet", p.q.From, d.Name)
	}
	return nil
}

// encrypt reports whether a packet for another node's pod is encrypted. If so, it sets the tunnel and returns true.
func (p *packet) encrypt() (bool, error) {
	snap, d := p.cfg.Snapshot(), p.wireGuard()
	var rules []*lookup.Rule
	if d.Enabled && p.fib.Cause.Foreign() {
		var err error
		if rules, err = p.kernel.Rules(p.q.To); err != nil {
			return true, err
		}
	}
	switch {
	case !d.Enabled || !p.inPodPool(p.q.To) || p.fib.Name == d.Name:
	case p.nodeAt(p.q.To) != "":
		p.Pass(placeEncryption, "not encrypted, because the destination is a node's address")
	case p.bypassesWireGuard() && p.q.Service.IsValid():
		p.Pass(placeEncryption, "not encrypted, because the reply has the source %s, which is not a pod's address", p.q.Service)
	case p.bypassesWireGuard():
		p.Pass(placeEncryption, "not encrypted, because the packet is not from a pod, this node or a Service")
	case p.fib.Cause.Foreign() && slices.Contains(BeforeWireGuard(rules), p.fib.Cause.Rule.Priority):
		cause, remedy := Precedes(p.fib.Cause.Rule, "wireguardRoutingRulePriority")
		if !snap.Felix.WireGuard.Required {
			p.Note(placeEncryption, remedy, "the packet is not encrypted, because %s", cause)
			break
		}
		p.Next = nil
		p.stop(placeEncryption, remedy, "WireGuard is required, and %s", cause)
		return true, nil
	case snap.Felix.WireGuard.Required:
		p.Next = nil
		p.stop(placeEncryption, remedyNoPeer, "WireGuard is required, and the route does not lead to %s", d.Name)
		return true, nil
	default:
		p.Pass(placeEncryption, "not encrypted, because the destination's node has no WireGuard key or no handshake with this node")
	}
	if p.fib.Name != d.Name {
		return false, nil
	}
	peer, err := wireguard.PeerOf(d.Name, p.q.To)
	if err != nil {
		return true, fmt.Errorf("read %s: %w", d.Name, err)
	}
	self, node := snap.Node(p.cfg.Name), p.nodeAt(peer.Endpoint.Addr())
	name := cmp.Or(node, "an unknown node")
	switch {
	case !peer.Endpoint.IsValid() || self == nil:
		p.Next = nil
		p.stop(placeEncryption, remedyNoPeer, "no WireGuard peer has %s, so %s drops the packet", p.q.To, d.Name)
		return true, nil
	case peer.Handshake.IsZero():
		p.Next = nil
		p.stop(placeEncryption, fmt.Sprintf("check that the node runs, and that UDP port %d is open in both directions", d.Port), "there is no WireGuard handshake with %s at %s", name, peer.Endpoint)
		return true, nil
	}
	p.Pass(placeEncryption, "encrypted by WireGuard for %s at %s", name, peer.Endpoint)
	p.Next.Tunnel = &explain.Tunnel{
		Device: d.Name, Node: node, Overhead: model.WireGuardTunnel(p.family()).Overhead(),
		Outer: explain.Packet{From: self.Address(p.q.To.Is6()), To: peer.Endpoint.Addr(), Protocol: model.ProtocolUDP, Port: peer.Endpoint.Port(), FromPort: uint16(d.Port)},
	}
	return true, nil
}
