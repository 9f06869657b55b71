package hop

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// balancerRole is a node's part in a balanced connection.
type balancerRole int

const (
	notBalanced balancerRole = iota
	relaysToOwner
	ownsConnection
)

const (
	remedyBalancer = "run kubectl causeway problems to see the balancer's faults"
	// noTrackBalancer names the rules that exempt the tunnel's packets from conntrack.
	noTrackBalancer = "the balancer"
)

// balance evaluates the rules of felix/features/balancer, which precede kube-proxy's.
func (p *packet) balance(ctx context.Context) error {
	if p.cfg.Balancer == nil || p.isReply() || p.In == "" || p.from != nil {
		return nil
	}
	to := cmp.Or(p.q.First, netip.AddrPortFrom(p.q.To, p.q.Port))
	path := p.cfg.Balancer.Explain(p.q.From, p.q.Protocol, to)
	p.guarded = path.Guarded
	if path.Outdated != nil {
		p.Warn(explain.PlaceService, remedyBalancer, "the balancer's rules for %s may differ from this result: %v", to, path.Outdated)
	}
	switch {
	case path.Outdated != nil && path.Summary == "":
		p.stopped = true
	case p.In == model.BalancerDevice:
		p.translateAsOwner(to, path.Local)
	case path.Excluded:
		cause, remedy := p.describeRefusal(firewall.SourceRanges)
		p.stop(explain.PlaceService, remedy, "the balancer drops the packet: %s", cause)
	case p.q.Owner != "":
		return p.sendToOwner(ctx, to, &path)
	case len(path.Owners) > 0:
		for _, o := range path.Owners {
			p.Owners = append(p.Owners, explain.Owner{Node: o.Node, Endpoints: o.Endpoints})
		}
		// Only a client that does not know Hop.Owners shows this step.
		p.Warn(explain.PlaceService, "upgrade causewayctl", "%s is %s; this causewayctl cannot trace that", to, path.Summary)
		p.stopped = true
	case path.Summary != "":
		p.Note(explain.PlaceService, "", "%s stays with kube-proxy: it is %s", to, path.Summary)
	}
	return nil
}

// guardSource evaluates the balancer's guard for a packet that kube-proxy has translated.
func (p *packet) guardSource() {
	switch {
	case p.guarded == nil || !p.masquerade:
	case p.to != nil:
		p.masquerade = false
	case p.guarded(p.q.To) && p.nodeAt(p.q.To) != p.cfg.Name:
		p.stop(explain.PlaceService, remedyBalancer, "the balancer drops the packet, because kube-proxy would hide the client's address from the policies of %s", p.q.To)
	}
}

// skipUntracedReply ends the reply of a request that balance has ended without a backend. Its source is still the
// balanced address, so its routes would give a wrong verdict.
func (p *packet) skipUntracedReply(context.Context) error {
	if p.cfg.Balancer != nil && p.isReply() && !p.q.At.IsValid() && p.q.Tunnel == "" && p.to == nil {
		path := p.cfg.Balancer.Explain(p.q.To, p.q.Protocol, netip.AddrPortFrom(p.q.From, p.q.FromPort))
		p.stopped = len(path.Owners) > 0 || path.Outdated != nil
	}
	return nil
}

// sendToOwner continues with the owner that the request names.
func (p *packet) sendToOwner(ctx context.Context, to netip.AddrPort, path *balancer.Path) error {
	i := slices.IndexFunc(path.Owners, func(o balancer.Owner) bool { return o.Node == p.q.Owner })
	switch {
	case i < 0:
		p.stop(explain.PlaceService, "run the command again: the Service's backends changed", "%s is no longer balanced to %s", to, p.q.Owner)
		return nil
	case path.Degraded:
		p.Note(explain.PlaceService, remedyBalancer, "%s is %s", to, path.Summary)
	default:
		p.Pass(explain.PlaceService, "%s is %s", to, path.Summary)
	}
	if p.q.Owner == p.cfg.Name {
		p.translateAsOwner(to, path.Local)
		return nil
	}
	p.balancing = relaysToOwner
	if err := p.run(ctx, p.policy, p.fullTables, p.firewall); err != nil || p.stopped {
		return err
	}
	p.enterBalancerTunnel(path.Owners[i], path.MTU)
	return nil
}

func (p *packet) enterBalancerTunnel(owner balancer.Owner, mtu int) {
	port := uint16(p.cfg.Snapshot().BGP.Balancer.Port)
	p.Pass("tunnel", "sent untranslated through %s to the owner %s at UDP %s", model.BalancerDevice, owner.Node, netip.AddrPortFrom(owner.Tunnel.Remote, port))
	p.Out, p.OutMTU = model.BalancerDevice, mtu
	p.Next = &explain.Next{Tunnel: &explain.Tunnel{
		Device: model.BalancerDevice, Node: owner.Node,
		Outer:    explain.Packet{From: owner.Tunnel.Local, To: owner.Tunnel.Remote, Protocol: model.ProtocolUDP, Port: port},
		Overhead: [2]model.Tunnel{model.TunnelVXLAN4, model.TunnelVXLAN6}[p.family()].Overhead(),
	}}
	p.stopped = true
}

// relayFindings returns the chains that drop or may drop a packet for another owner. It leaves the prerouting hook
// before DNAT, and its copy passes the output hook.
func (p *packet) relayFindings() []firewall.Finding {
	t := p.traced()
	before := slices.DeleteFunc(p.findings(t), func(f firewall.Finding) bool { return !f.BeforeDNAT })
	t.In, t.Out = "", model.BalancerDevice
	p.rules.NoTrack = noTrackBalancer
	p.rules.Exempt = true
	return append(before, p.rules.Evaluate(t)...)
}

// translateAsOwner replaces the step service on the owner.
func (p *packet) translateAsOwner(to netip.AddrPort, local []netip.AddrPort) {
	p.balancing = ownsConnection
	backend := netip.AddrPortFrom(p.q.To, p.q.Port)
	switch {
	case p.Untracked:
		p.stop(explain.PlaceService, "exclude the address from the NOTRACK rule", "the balancer drops the packet, because %s exempts it from connection tracking", p.noTrack)
	case len(local) == 0:
		p.stop(explain.PlaceService, remedyBalancer, "the balancer drops the packet, because this node has no endpoint for %s", to)
	case !p.q.First.IsValid():
		p.Backends = local
		p.stopped = true
	case !slices.Contains(local, backend):
		p.stop(explain.PlaceService, "run the command again: the Service's backends changed", "%s is no longer translated to %s", to, backend)
	default:
		p.Pass(explain.PlaceService, "the balancer translates %s, arriving on %s, to %s; the source stays %s", to, p.In, backend, p.q.From)
	}
}

// isBalancerTunnel reports whether the packet is an outer packet of the balancer between this node and another.
func (p *packet) isBalancerTunnel() bool {
	snap := p.cfg.Snapshot()
	if config := &snap.BGP.Balancer; !config.Enabled() || p.q.Protocol != model.ProtocolUDP || int(p.q.Port) != config.Port {
		return false
	}
	local, remote := p.q.To, p.q.From
	if p.In == "" {
		local, remote = remote, local
	}
	self := snap.Node(p.cfg.Name)
	hasRemote := func(n model.Node) bool { return slices.Contains(n.Addresses(), remote) }
	return self != nil && slices.Contains(self.Addresses(), local) && slices.ContainsFunc(snap.Nodes, hasRemote)
}

// isExempt reports whether the packet has numbers.ExemptMark.
func (p *packet) isExempt() bool { return p.isEgressTunnel() || p.isBalancerTunnel() }
