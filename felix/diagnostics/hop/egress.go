package hop

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Egress is the state of the node's egress addresses.
type Egress interface {
	// Explain returns how a new connection of a local pod leaves the cluster.
	Explain(src, dst netip.Addr) egress.Path
	// Accepts reports whether the node translates to addr, and whether it does so for src.
	Accepts(src, addr netip.Addr) (held, accepted bool)
	// Alias returns the address to which the node of src translates it, or the zero Addr.
	Alias(src, addr netip.Addr) netip.Addr
}

const (
	placeEgress  = "egress"
	remedyEgress = "run kubectl causeway egress to see the holders and their faults"
)

// egressRole is a node's part in a connection that has an egress address.
type egressRole int

const (
	noEgress      egressRole = iota
	clientRequest            // the client's node sends the request to the holder
	holderRequest            // the holder translates the request and sends it to the destination
	holderReply              // the holder sends the reply to the client's node
	clientReply              // the client's node delivers the reply
)

// steer determines the node's egress role, and stops the packets that felix/features/egress drops.
func (p *packet) steer(context.Context) error {
	switch q := &p.q; {
	case p.cfg.Egress == nil:
	case q.Egress.IsValid() && q.Reply && q.Tunnel != "":
		p.role = clientReply
	case q.Egress.IsValid() && q.Reply:
		p.role = holderReply
	case q.Egress.IsValid():
		p.acceptClient()
	case p.isReply():
	case p.holds(q.To):
		p.stop(placeEgress, "use a Service for incoming connections", "%s is an egress address, which receives only replies", q.To)
	case p.from != nil && q.Tunnel == "":
		if _, own, err := p.kernel.LocalLink(q.To); err != nil || own { // such as the addresses of NodeLocal DNSCache
			return err
		}
		p.selectGateway()
	}
	return nil
}

func (p *packet) holds(addr netip.Addr) bool {
	held, _ := p.cfg.Egress.Accepts(p.q.From, addr)
	return held
}

func (p *packet) selectGateway() {
	p.egress = p.cfg.Egress.Explain(p.q.From, p.q.To)
	switch rule := p.egress.Rule; {
	case rule.Exempts(p.q.First.Addr(), p.cfg.Snapshot().APIService):
		p.egress = egress.Path{}
	case rule.Blocked != "":
		p.stop(placeEgress, "", "the packets of %s to %s are dropped: %s", p.from.ID, p.q.To, rule.Blocked)
	case !rule.Via.IsValid():
	case p.Untracked:
		p.stop(placeEgress, "exclude the pod's traffic from the NOTRACK rule", "the packet is dropped, because it needs %s and %s exempts it from connection tracking",
			p.describeEgress(rule.Via), p.noTrack)
	case p.egress.Holder == "" || p.egress.Holder != p.cfg.Name && !p.egress.Remote.IsValid():
		p.stop(placeEgress, remedyEgress, "there is no tunnel to a holder of %s", p.describeEgress(rule.Via))
	default:
		p.role, p.Egress = clientRequest, rule.Via
		p.Pass(placeEgress, "connections to %s use %s, through %s", rule.To, p.describeEgress(rule.Via), p.egress.Holder)
	}
}

func (p *packet) acceptClient() {
	switch held, accepted := p.cfg.Egress.Accepts(p.q.From, p.q.Egress); {
	case !held:
		p.stop(placeEgress, remedyEgress, "the node does not translate to %s", p.describeEgress(p.q.Egress))
	case !accepted:
		p.stop(placeEgress, "check that the pod's status has its address, and that this node's agent reaches the datastore",
			"%s is not a known client of %s", p.q.From, p.describeEgress(p.q.Egress))
	default:
		p.role, p.Egress = holderRequest, p.q.Egress
		if alias := p.alias(p.q.From); alias != p.q.From {
			p.Pass(placeEgress, "the client's node has chosen the port, so this node's policy and firewall see the source %s", alias)
		}
	}
}

// alias returns the address of a client in the packets that a holder forwards.
func (p *packet) alias(client netip.Addr) netip.Addr {
	switch p.q.Protocol {
	case model.ProtocolTCP, model.ProtocolUDP, model.ProtocolSCTP, model.ProtocolICMP, model.ProtocolICMPv6:
		return cmp.Or(p.cfg.Egress.Alias(client, p.q.Egress), client)
	}
	return client
}

func (p *packet) describeEgress(addr netip.Addr) string {
	all := p.cfg.Snapshot().Egress
	if i := slices.IndexFunc(all, func(a model.EgressAddress) bool { return a.Addr == addr }); i >= 0 {
		return fmt.Sprintf("the egress address %s of %s", addr, all[i].Gateway)
	}
	return "the egress address " + addr.String()
}

// routeToEgressTunnel is the routing step of a packet that enters the egress tunnel.
func (p *packet) routeToEgressTunnel(ctx context.Context) error {
	if p.role == holderReply {
		link, err := p.kernel.Link(model.EgressDevice)
		if err != nil {
			p.stop(placeEgress, "run causewayctl status to see the errors", "the reply cannot enter the tunnel: %v", err)
			return nil
		}
		p.Out, p.OutMTU = link.Name, link.MTU
		p.Pass(placeEgress, "the destination %s is translated back to %s; the reply returns through the request's tunnel", p.q.Egress, p.q.To)
		return nil
	}
	f, _ := p.flow()
	state, _, err := p.marks(ctx)
	if err != nil {
		return err
	}
	f.Mark = state.Mark.Value&^numbers.EgressMarks | p.egress.Mark
	fib, err := p.kernel.Lookup(f)
	if err != nil {
		return err
	}
	if priority := p.cfg.Snapshot().Felix.Egress.Defaulted().RulePriority; fib.Cause.Foreign() && fib.Cause.Rule.Priority <= priority {
		cause, remedy := Precedes(fib.Cause.Rule, "egressIPRoutingRulePriority")
		p.stop("route", remedy, "the packet is dropped, because its route does not lead to %s: %s", model.EgressDevice, cause)
		return nil
	}
	if !strings.HasPrefix(fib.Name, model.EgressDevice) {
		p.stop("route", "run causewayctl status to see the errors",
			"the packet is dropped, because its route does not lead to %s", model.EgressDevice)
		return nil
	}
	p.Out, p.OutMTU = fib.Name, fib.MTU
	p.Pass("route", "%s dev %s, installed by Causeway (egress)", fib.Route, fib.Name)
	return nil
}

func (p *packet) entersEgressTunnel() bool { return p.role == clientRequest || p.role == holderReply }

// egressTunnel returns the tunnel that the packet enters. internal/explain completes that of a reply.
func (p *packet) egressTunnel() *explain.Tunnel {
	if p.role == holderReply {
		return &explain.Tunnel{Device: model.EgressDevice, Egress: p.q.Egress}
	}
	snap := p.cfg.Snapshot()
	t := &explain.Tunnel{Device: p.Out, Node: p.egress.Holder, Egress: p.Egress}
	self := snap.Node(p.cfg.Name)
	if p.egress.Holder == p.cfg.Name || self == nil {
		t.Device = strings.Replace(p.Out, "-tx", "-rx", 1) // the other end of the veth pair
		return t
	}
	t.Outer = explain.Packet{From: self.Address(p.q.To.Is6()), To: p.egress.Remote, Protocol: model.ProtocolUDP, Port: uint16(snap.Felix.Egress.Defaulted().Port)}
	if p.egress.Encrypted {
		t.Outer.From = p.wireGuardAddr(p.cfg.Name)
	}
	t.Overhead = [2]model.Tunnel{model.TunnelVXLAN4, model.TunnelVXLAN6}[p.family()].Overhead()
	return t
}

// isEgressTunnel reports whether the packet is an outer packet of the egress tunnel between this node and another.
func (p *packet) isEgressTunnel() bool {
	snap := p.cfg.Snapshot()
	config := snap.Felix.Egress.Defaulted()
	if !config.Enabled() || p.q.Protocol != model.ProtocolUDP || int(p.q.Port) != config.Port {
		return false
	}
	remote := p.q.From
	if p.In == "" {
		remote = p.q.To
	}
	return (p.In == "" || p.fib.Local) &&
		(p.nodeAt(remote) != "" || slices.ContainsFunc(snap.Nodes, func(n model.Node) bool { return n.WireGuard[p.family()].Addr == remote }))
}
