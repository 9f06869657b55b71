package hop

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// route looks up the packet's route in the kernel, and the route's origin in Causeway's route table.
func (p *packet) route(ctx context.Context) error {
	if p.entersEgressTunnel() {
		return p.routeToEgressTunnel(ctx)
	}
	if err := p.lookUp(ctx); err != nil {
		return err
	}
	w := &p.fib
	prefix, known := p.cfg.Routes.Match(p.q.To)
	switch {
	case w.Sysctl != "":
		remedy := "set it to 1, and find the program that resets it, such as systemd-sysctl with a file in /etc/sysctl.d"
		if p.q.To.Is6() {
			remedy = "first set accept_ra to 2 on uplinks that depend on router advertisements, or they lose their routes. Then " + remedy
		}
		p.stop("route", remedy, "the host does not forward: %s is 0", w.Sysctl)
		return nil
	case w.Refused != "":
		p.reportUnroutable(prefix, known)
		return nil
	case w.Local:
		p.Pass("route", "to the node itself")
		return nil
	}
	p.Out, p.OutMTU = w.Name, w.MTU
	where := fmt.Sprintf("%s dev %s", w.Route, w.Name)
	if w.Neighbour != p.q.To {
		where = fmt.Sprintf("%s via %s dev %s", w.Route, w.Neighbour, w.Name)
	}
	if w.NextHops > 1 {
		where += fmt.Sprintf(", one of %d next hops", w.NextHops)
	}
	foreign, advertisers := false, []netip.Addr(nil)
	switch {
	case w.Table == numbers.WireGuardTable:
		where += ", installed by Causeway (WireGuard)"
	case w.Table != 0 && !w.Cause.Foreign():
		where += ", in table " + lookup.TableName(w.Table)
	case w.Table != 0:
	case known == nil || known.Owner == "" || prefix != w.Route:
		where += ", not installed by Causeway"
		foreign = true
	case known.Owner == model.OwnerBGP.String():
		advertisers = p.cfg.ReceivedFrom(ctx, prefix)
		where += ", learned over BGP" + from(advertisers)
	default:
		where += ", installed by Causeway (" + known.Owner + ")"
	}
	p.Pass("route", "%s", where+p.selectedBy(w)+p.missing(w.Route))
	p.checkRouter(foreign, advertisers)
	if p.checkDiversion(); w.NeighbourFailed && !p.stopped {
		p.Warn("link", fmt.Sprintf("check that it is up and connected to %s: ip neighbour show %s", w.Name, w.Neighbour), "the last ARP or NDP resolution of %s failed", w.Neighbour)
	}
	return nil
}

func from(peers []netip.Addr) string {
	if len(peers) == 0 {
		return ""
	}
	names := make([]string, len(peers))
	for i, a := range peers {
		names[i] = a.String()
	}
	return " from " + strings.Join(names, " and ")
}

// checkRouter warns if a packet to a pod is sent to a router that may have no route to it. That is the case if the
// packet follows the default route, or if only other nodes advertised the route.
func (p *packet) checkRouter(foreign bool, advertisers []netip.Addr) {
	w := &p.fib
	isNode := func(a netip.Addr) bool { return p.nodeAt(a) != "" }
	if w.Tunnel != nil || isNode(w.Neighbour) || w.Neighbour == p.q.To || !p.inAnyPool(p.q.To) || w.Diverted {
		return
	}
	switch {
	case foreign && w.Route.Bits() == 0:
		p.Warn("route", p.noRouteRemedy(), "the node has no BGP route to %s: the router %s needs a route to it", p.q.To, w.Neighbour)
	case foreign:
		p.Warn("route", fmt.Sprintf("check that the route is intended: ip route show %s", w.Route), "a foreign route sends the packet to the router %s, which needs a route to %s", w.Neighbour, p.q.To)
	case len(advertisers) > 0 && !slices.ContainsFunc(advertisers, func(a netip.Addr) bool { return !isNode(a) }):
		p.Warn("route", "add a BGPPeer for the router, or set vxlanMode: CrossSubnet in the IPPool", "only nodes advertised a route to %s: the router %s needs a route to it too", p.q.To, w.Neighbour)
	}
}

func (p *packet) inAnyPool(a netip.Addr) bool {
	return slices.ContainsFunc(p.cfg.Snapshot().Pools, func(pool model.Pool) bool { return pool.CIDR.Contains(a) })
}

// noRouteRemedy returns the remedy for a pod address to which the node has accepted no route.
func (p *packet) noRouteRemedy() string {
	return fmt.Sprintf("run kubectl causeway nodes to check the sessions of both nodes. If all are up, kubectl causeway routes %s shows "+
		"where the route is advertised or rejected. A router may filter it, or lack as-override", p.q.To)
}

// reportUnroutable records that the kernel rejects the packet, and names the rule and the route that do.
func (p *packet) reportUnroutable(prefix netip.Prefix, known *model.KernelRoute) {
	w := &p.fib
	what, remedy := p.describeRefusedRoute(w), fmt.Sprintf("causewayctl routes %s shows the received routes and why they are not used", p.q.To)
	owner := ""
	if known != nil && prefix == w.Cause.Route {
		owner = known.Owner
	}
	switch c := w.Cause; {
	case w.ReversePath && c.Foreign():
		p.unroutable(p.ruleRemedy(c, p.q.From), "%s", what)
		return
	case w.ReversePath:
		p.unroutable(fmt.Sprintf("causewayctl routes %s shows the return route; the sender must use that path", p.q.From), "%s", what)
		return
	case c.Foreign() && (c.Rule.Table != unix.RT_TABLE_MAIN || owner == ""):
		remedy = p.ruleRemedy(c, p.q.To)
	case c.Rule != nil && c.Rule.Own() && c.Rule.Table != unix.RT_TABLE_MAIN:
		what, remedy = fmt.Sprintf("%s, in Causeway's table %d", what, c.Rule.Table), "run causewayctl problems to see the faults of WireGuard and of egress addresses"
	case known == nil && p.inAnyPool(p.q.To):
		what, remedy = fmt.Sprintf("%s: the node has no BGP route to %s", what, p.q.To), p.noRouteRemedy()
	case owner == model.OwnerBlock.String() && p.remoteHolder(p.q.To) != "":
		what = fmt.Sprintf("the address is on %s, but this node has no host route to it, and the blackhole route of its block %s drops the packet", p.remoteHolder(p.q.To), prefix)
		remedy = "check that the other node is up, and let the routers advertise the pools' /32 and /128 routes to the nodes"
	case owner == model.OwnerBlock.String():
		what, remedy = fmt.Sprintf("no pod of this node has the address, which is in its block %s", prefix), "use the address of a running pod; see causewayctl addresses"
	case owner == model.OwnerService.String():
		what, remedy = fmt.Sprintf("no Service has the address, which is in the advertised range %s", prefix), "use the address of a Service; it must be configured on an interface of the node"
	case owner == "" && c.Rejects != "":
		what, remedy = what+"; Causeway did not install it", p.ruleRemedy(c, p.q.To)
	}
	p.unroutable(remedy, "%s", what+p.missing(prefix))
}

// missing describes a desired route that is more specific than the matched one but is not installed, or returns "".
func (p *packet) missing(than netip.Prefix) string {
	q := model.RouteQuery{Prefix: netip.PrefixFrom(p.q.To, p.q.To.BitLen()), Covering: true}
	for _, n := range p.cfg.Routes.Prefixes(q) {
		if k := p.cfg.Routes.Explain(n); k != nil && !k.Installed && (!than.IsValid() || n.Bits() > than.Bits()) {
			return fmt.Sprintf("; %s is not in the kernel: %s", n, k.Why)
		}
	}
	return ""
}

// traced returns the packet in the form that policy and firewall evaluation take.
func (p *packet) traced() trace.Packet {
	t := trace.Packet{Src: p.q.From, Dst: p.q.To, Protocol: p.q.Protocol, SrcPort: p.q.FromPort, DstPort: p.q.Port, In: p.In, Out: p.Out}
	switch p.role {
	case holderRequest:
		t.Src = p.alias(t.Src)
	case holderReply:
		t.Dst = p.alias(t.Dst)
	}
	switch p.q.Protocol {
	case model.ProtocolICMP:
		t.ICMPType = 8
	case model.ProtocolICMPv6:
		t.ICMPType = 128
	}
	if p.q.First.IsValid() {
		t.FirstDst, t.FirstDstPort = p.q.First.Addr(), p.q.First.Port()
	}
	return t
}

// policy evaluates the programmed policy. Replies pass as part of an established connection.
func (p *packet) policy(context.Context) error {
	if p.established() {
		p.Pass("policy", "a reply on an established connection")
		return nil
	}
	if is, g := p.encapsulated(); is && (p.In != "" || g.IsPeer(p.q.To)) || p.isExempt() {
		p.Pass("policy", "tunnel traffic between nodes is always allowed")
		return nil
	}
	result := p.traceWithNames()
	if result.Untracked {
		p.Untracked, p.rules.NoTrack = true, "a doNotTrack policy"
	}
	for i := range result.Stages {
		s := &result.Stages[i]
		if p.balancing == relaysToOwner && s.Point > trace.PreDNAT {
			break
		}
		p.rules.Returned = p.rules.Returned || s.Point == trace.ToHost && s.Decision == 0
		subject := s.Interface
		if s.Endpoint.Name != "" {
			subject = s.Endpoint.String()
		}
		if s.Decision == policy.Deny {
			why, fix := p.describeDenial(&result)
			if chains := p.rules.Bypasses(p.traced()); len(chains) > 0 {
				why += fmt.Sprintf("; but %s precedes policy (chainInsertMode), and may accept the packet", strings.Join(chains, " and "))
			}
			p.stop(explain.PlacePolicy, fix, "%s of %s denies: %s", s.Point, subject, why)
			if misses := nearMisses(&result); misses != "" {
				step := &p.Steps[len(p.Steps)-1]
				step.Brief = strings.Replace(step.What, misses, "", 1)
			}
			return nil
		}
		if s.Point != trace.SourceCheck {
			p.Pass("policy", "%s of %s: %s", s.Point, subject, reason(s))
		}
	}
	return nil
}

// findings returns the chains that drop or may drop a packet.
func (p *packet) findings(t trace.Packet) []firewall.Finding {
	p.rules.Invalid, p.rules.Masqueraded, p.rules.Exempt = p.invalid(), p.masquerade, p.isExempt()
	if back, err := p.kernel.Route(netip.Addr{}, p.q.From, ""); err == nil && back.NextHops == 1 {
		p.rules.ReturnInterface = back.Name
	}
	return p.rules.Evaluate(t)
}

// allFindings returns the findings of each pass of the packet through the host's firewall.
func (p *packet) allFindings() (findings []firewall.Finding) {
	if p.balancing == relaysToOwner {
		return p.relayFindings()
	}
	for _, t := range p.firewallPasses() {
		findings = append(findings, p.findings(t)...)
	}
	return findings
}

// firewall evaluates the host's firewall.
func (p *packet) firewall(context.Context) error {
	for _, f := range p.allFindings() {
		if f.Refusal != 0 {
			p.refuse(f.Refusal)
			return nil
		}
		if f.Drops {
			p.stop("firewall", "if the drop is not intended, add a rule to the host's firewall that accepts "+p.accept(), "%s drops it", f.Where)
			return nil
		}
		p.Warn("firewall", "read its rules, or check their counters while the client connects", "%s may drop it: some of its rules cannot be evaluated", f.Where)
	}
	return nil
}

// accept describes the packets that a firewall rule must accept.
func (p *packet) accept() string {
	text := "protocol " + fmt.Sprint(p.q.Protocol)
	if name, ok := map[uint8]string{model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP", model.ProtocolSCTP: "SCTP", model.ProtocolICMP: "ICMP", model.ProtocolICMPv6: "ICMPv6"}[p.q.Protocol]; ok {
		text = name
	}
	switch {
	case p.established():
		text = "the established " + text + " packets"
	case p.q.Port == 0:
		text += " packets"
	case p.isReply():
		text += fmt.Sprintf(" packets of source port %d", p.q.FromPort)
	default:
		text += fmt.Sprintf(" packets for port %d", p.q.Port)
	}
	t := p.traced()
	text += " from " + t.Src.String()
	if p.In != "" && p.balancing != relaysToOwner { // the copy for the owner has no input interface
		text += " arriving on " + p.In
	}
	text += " to " + t.Dst.String()
	if p.Out != "" {
		text += " leaving on " + p.Out
	}
	return text
}

// source returns the source address after SNAT by kube-proxy, WireGuard or natOutgoing. It is invalid without SNAT.
func (p *packet) source() (none netip.Addr) {
	if p.Untracked {
		p.checkUntranslatedSource()
		return none
	}
	if p.role == holderRequest {
		p.Pass(placeEgress, "the source is translated to %s", p.describeEgress(p.Egress))
		return p.Egress
	}
	if p.masquerade && p.masqueradeSource() != p.q.From {
		p.reportMasquerade()
		return p.masqueradeSource()
	}
	if to := p.wireGuardSource(); to.IsValid() {
		p.Pass(placeEncryption, "the source is translated to %s, the address of %s", to, p.fib.Name)
		return to
	}
	to := p.natOutgoing()
	switch {
	case !to.IsValid():
	case to == dataplane.ForeignNATAddress(p.cfg.Snapshot(), p.mayBeLocal):
		p.Warn("natOutgoing", dataplane.RemedyNATAddress, "the source is translated to %s, which no interface of this node has, so the reply may not return", to)
	default:
		p.Pass("natOutgoing", "the source is translated to %s", to)
	}
	return to
}

// mayBeLocal reports whether the node has an address, or its addresses cannot be read.
func (p *packet) mayBeLocal(addr netip.Addr) bool {
	_, own, err := p.kernel.LocalLink(addr)
	return own || err != nil
}

// masqueradeSource returns the source that a masqueraded packet gets.
func (p *packet) masqueradeSource() netip.Addr {
	if p.cfg.NAT == nil {
		return p.fib.Source
	}
	return cmp.Or(p.cfg.NAT.NATSource(p.Out, p.q.From.Is6()), p.fib.Source)
}

// natOutgoing returns the source that natOutgoing gives a tracked packet, or the zero Addr.
func (p *packet) natOutgoing() (none netip.Addr) {
	n := dataplane.OutgoingNAT(p.cfg.Snapshot(), p.q.From.Is6())
	holds := func(a netip.Addr) func(netip.Prefix) bool {
		return func(n netip.Prefix) bool { return n.Contains(a) }
	}
	begin, wild := strings.CutSuffix(n.Interface, "+")
	over := n.Interface == "" || n.Interface == p.Out || wild && strings.HasPrefix(p.Out, begin)
	if p.q.Reply || p.In == "" || !over || !slices.ContainsFunc(n.Sources, holds(p.q.From)) || slices.ContainsFunc(n.Exempt, holds(p.q.To)) {
		return none
	}
	if n.VXLANPort != 0 && p.q.Protocol == model.ProtocolUDP && p.q.Port == n.VXLANPort {
		return none
	}
	return cmp.Or(n.Address, p.masqueradeSource())
}
