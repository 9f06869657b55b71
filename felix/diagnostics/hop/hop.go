// Package hop predicts how this node handles a packet, from the kernel's current routes, policy, firewall rules and
// tunnels. internal/explain combines the results of several nodes.
package hop

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/capacity"
	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Policy is the part of enforce.Enforcer that this package uses.
type Policy interface {
	Endpoints() []policy.Endpoint
	Trace(trace.Packet) trace.Result
	Rules(func(*policy.Program))
}

// Routes is the part of route.Table that this package uses.
type Routes interface {
	Match(netip.Addr) (netip.Prefix, *model.KernelRoute)
	Prefixes(model.RouteQuery) []netip.Prefix
	Explain(netip.Prefix) *model.KernelRoute
}

// Balancer is the node's load balancer.
type Balancer interface {
	Explain(client netip.Addr, protocol uint8, to netip.AddrPort) balancer.Path
}

// NAT is the source NAT that survives a change of uplink.
type NAT interface {
	// NATSource returns the address that replaces masquerading on a link, or the zero Addr.
	NATSource(link string, v6 bool) netip.Addr
}

// Config has the inputs of a Node. Fields are required unless marked optional.
type Config struct {
	Name     string
	Snapshot func() *model.Snapshot
	Policy   Policy
	Routes   Routes
	// ReceivedFrom returns the BGP peers from which a route was received, or nil if unknown.
	ReceivedFrom func(context.Context, netip.Prefix) []netip.Addr
	// Guards returns the filters for incoming encapsulated packets, for IPv4 and IPv6.
	Guards func() [2]model.EncapGuard
	// Explainers add their lines for a packet that passes. Optional.
	Explainers []features.Explainer
	// IgnoredTables lists the nftables tables that the firewall check skips.
	IgnoredTables []string
	// Tables returns the state of the conntrack and neighbour tables. Optional.
	Tables func() []capacity.Table
	// Attached returns the attached pods, for their network namespaces. Optional.
	Attached func() []model.Endpoint
	// Egress is the state of the egress addresses. Optional.
	Egress   Egress
	Balancer Balancer // optional
	NAT      NAT      // optional
	// DNS has the learned names. Optional.
	DNS dnscause.Learner
	// Marks are the mark bits of policy. Optional.
	Marks policy.Marks
	// Label returns the value of a local pod's label, or "". Optional.
	Label func(pod model.PolicyEndpointID, key string) string
}

// Node evaluates packets on this node.
type Node struct{ cfg Config }

// New returns a Node.
func New(cfg Config) *Node { return &Node{cfg} }

// packet is the state of one evaluation.
type packet struct {
	*Node
	*explain.Hop
	q          explain.HopRequest
	kernel     *lookup.Kernel
	rules      *firewall.Rules
	endpoints  []policy.Endpoint
	from, to   *policy.Endpoint // local source and destination pods, or nil
	fib        lookup.Result
	masquerade bool // kube-proxy masquerades the packet
	nat        firewall.Translation
	balancing  balancerRole
	guarded    func(netip.Addr) bool // balancer.Path.Guarded
	role       egressRole
	egress     egress.Path // for the role clientRequest
	noTrack    string      // the foreign chain that exempts the packet from conntrack
	marked     string      // names the chain that sets the mark on which the route depends
	doubtful   bool        // a routing rule that cannot be evaluated may change the route
	stopped    bool
}

// Evaluate returns how the node would handle a packet. It fails if kernel state cannot be read.
func (n *Node) Evaluate(ctx context.Context, q explain.HopRequest) (*explain.Hop, error) {
	k, err := lookup.Open()
	if err != nil {
		return nil, err
	}
	defer k.Close()
	if q.Port != 0 && q.FromPort == 0 { // VXLAN takes its source port from the range of ephemeral ports
		q.FromPort = explain.EphemeralPort
	}
	p := &packet{Node: n, Hop: &explain.Hop{Node: n.cfg.Name}, q: q, kernel: k, endpoints: n.cfg.Policy.Endpoints()}
	p.from, p.to = p.pod(q.From), p.pod(q.To)
	if p.rules, err = firewall.ReadAllHooks(ctx, q.To.Is6(), n.cfg.IgnoredTables...); err != nil {
		return nil, fmt.Errorf("read the host's firewall: %w", err)
	}
	err = p.run(ctx,
		p.withinPod, p.skipUntracedReply, p.enter, p.mesh, p.decrypt, p.track, p.routeToService, p.balance, p.service, p.steer, p.route,
		p.guard, p.checkBothDirections, p.policy, p.fullTables, p.firewall, p.saveConntrack, p.explainFeatures, p.leave, p.socket,
	)
	if err != nil {
		return nil, err
	}
	return p.Hop, nil
}

// run evaluates steps until one ends the evaluation.
func (p *packet) run(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil || p.stopped {
			return err
		}
	}
	return nil
}

// pod returns the local pod that has an address, or nil.
func (p *packet) pod(a netip.Addr) *policy.Endpoint {
	i := slices.IndexFunc(p.endpoints, func(ep policy.Endpoint) bool {
		return ep.ID.Kind == model.EndpointWorkload && !ep.Standby && slices.Contains(ep.Addresses, a)
	})
	if i < 0 {
		return nil
	}
	return &p.endpoints[i]
}

// stop records a drop and skips the remaining steps.
func (p *packet) stop(place, remedy, format string, args ...any) {
	p.Stop(place, remedy, format, args...)
	p.stopped = true
}

// withinPod delivers a pod's packet to its own address. One that a Service translates to that address passes the node.
func (p *packet) withinPod(ctx context.Context) error {
	if p.from == nil || p.q.From != p.q.To || p.q.First.IsValid() {
		return nil
	}
	p.Pass("from", "%s, to its own address: the packet stays in the pod, and policy does not apply", p.from.ID)
	p.End, p.stopped = p.from.ID.String(), true
	return p.socket(ctx)
}

// enter determines the packet's input interface.
func (p *packet) enter(context.Context) error {
	link, own, err := p.kernel.LocalLink(p.q.From)
	switch {
	case err != nil:
		return err
	case p.q.Tunnel != "":
		link, err = p.kernel.Link(p.q.Tunnel)
		if err != nil {
			p.stop("tunnel", "run causewayctl status to see the tunnel's errors", "the node has no device %s to decapsulate the packet", p.q.Tunnel)
			return nil
		}
	case p.from != nil:
		if link, err = p.kernel.Link(p.from.Interface); err != nil {
			p.stop("link", "replace the pod; if no controller owns it, save its manifest before you delete it", "the interface of %s is missing: %v", p.from.ID, err)
			return nil
		}
		p.Pass("from", "%s", p.from.ID)
	case own:
		p.Pass("from", "the node itself, %s", p.q.From)
		return nil
	case p.q.At.IsValid():
		if link, own, err = p.kernel.LocalLink(p.q.At); err != nil || own {
			break
		}
		fallthrough
	default:
		p.kernel.Mark = numbers.WireGuardMark // the packet did not arrive through the tunnel
		back, err := p.kernel.Route(netip.Addr{}, p.q.From, "")
		p.kernel.Mark = 0
		if err != nil {
			return err
		}
		if back.Refused != "" || back.Local {
			p.stop("route", "", "no return route to %s: %s", p.q.From, back.Refused)
			return nil
		}
		link = back.Link
		p.Pass("from", "%s, assumed to arrive on %s, the interface of the return route", p.q.From, link.Name)
	}
	p.In, p.InMTU = link.Name, link.MTU
	return err
}

// encapsulated reports whether the packet is IPIP or VXLAN traffic from or to this node. It also returns the filter for
// such packets.
func (p *packet) encapsulated() (bool, model.EncapGuard) {
	g := p.cfg.Guards()[map[bool]int{true: 0, false: 1}[p.q.To.Is4()]]
	const ipip = 4
	is := g.IPIP && p.q.Protocol == ipip || g.VXLANPort != 0 && p.q.Protocol == model.ProtocolUDP && p.q.Port == g.VXLANPort
	return is && (p.In == "" || p.fib.Local), g
}

// guard checks that an incoming encapsulated packet has a permitted source.
func (p *packet) guard(context.Context) error {
	is, g := p.encapsulated()
	if !is || p.In == "" || g.IsPeer(p.q.From) {
		return nil
	}
	p.stop("tunnel", "if the sender is a node, add the address to its Node object. externalNodesList in the FelixConfiguration admits other hosts, which can then send from any pod's address",
		"encapsulated packets from %s are dropped because it is not a node's address", p.q.From)
	return nil
}

// leave sets the packet's local recipient, or its next hop and encapsulation.
func (p *packet) leave(context.Context) error {
	if p.entersEgressTunnel() {
		p.Next = &explain.Next{Tunnel: p.egressTunnel()}
		return nil
	}
	w := &p.fib
	if w.Local {
		p.End = "node " + p.cfg.Name
		return nil
	}
	p.Source = p.source()
	if p.to != nil && p.to.Interface == w.Name {
		p.End = p.to.ID.String()
		return nil
	}
	p.Next = &explain.Next{Addr: w.Neighbour, Node: p.nodeAt(w.Neighbour)}
	if decided, err := p.encrypt(); decided {
		return err
	}
	if w.Tunnel == nil {
		return nil
	}
	if !w.Tunnel.To.IsValid() {
		p.Next = nil
		p.stop("tunnel", "run causewayctl status to see the tunnel's missing nodes and errors", "%s has no neighbour or FDB entry for %s", w.Name, w.Neighbour)
		return nil
	}
	if !w.Tunnel.From.IsValid() {
		p.Next = nil
		p.stop("tunnel", fmt.Sprintf("find the cause with ip route get %s", w.Tunnel.To), "no route to %s, the remote endpoint of %s", w.Tunnel.To, w.Name)
		return nil
	}
	t := &explain.Tunnel{Device: w.Name, Node: p.nodeAt(w.Tunnel.To), Outer: explain.Packet{From: w.Tunnel.From, To: w.Tunnel.To}}
	t.Overhead, t.Outer.Protocol = model.TunnelIPIP.Overhead(), 4
	if w.Tunnel.Port != 0 {
		t.Outer.Protocol, t.Outer.Port, t.Overhead = model.ProtocolUDP, w.Tunnel.Port, model.TunnelVXLAN4.Overhead()
		if t.Outer.To.Is6() {
			t.Overhead = model.TunnelVXLAN6.Overhead()
		}
	}
	p.Next.Tunnel = t
	return nil
}

// nodeAt returns the name of the other node that has an address, or "".
func (p *packet) nodeAt(a netip.Addr) string {
	for i, nodes := 0, p.cfg.Snapshot().Nodes; i < len(nodes); i++ {
		if n := &nodes[i]; n.Name != p.cfg.Name && (n.IPv4.Addr() == a || n.IPv6.Addr() == a || slices.Contains(n.InternalIPs, a)) {
			return n.Name
		}
	}
	return ""
}

// explainFeatures adds the lines of the features that forward a connection's later packets, such as the flowtable.
func (p *packet) explainFeatures(ctx context.Context) error {
	if p.isReply() || p.Untracked || p.role != noEgress {
		return nil
	}
	for _, f := range p.cfg.Explainers {
		if text := f.ExplainPacket(ctx, p.traced()); text != "" {
			p.Pass(f.String(), "%s", text)
		}
	}
	return nil
}
