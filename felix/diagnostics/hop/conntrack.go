package hop

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// isReply reports whether the packet is a reply, also to a request that bypassed conntrack.
func (p *packet) isReply() bool { return p.q.Reply || p.q.Conntrack.Untracked }

// established reports whether conntrack recognizes the packet as a reply.
func (p *packet) established() bool { return p.q.Reply && !p.Untracked }

// invalid reports whether conntrack sees a reply without its request. Only a UDP reply can start a connection.
func (p *packet) invalid() bool {
	return p.q.Conntrack.Untracked && !p.Untracked && p.q.Protocol != model.ProtocolUDP
}

// unrouted returns the packet as the prerouting or the output hook sees it.
func (p *packet) unrouted() (trace.Packet, error) {
	t, to := p.traced(), p.q.To
	if p.q.First.IsValid() {
		to = p.q.First.Addr()
	}
	_, own, err := p.kernel.LocalLink(to)
	switch {
	case err != nil:
	case own && p.In == "":
		t.Out = "lo"
	case own:
		t.Out = ""
	case p.In == "":
		first, err := p.kernel.Route(p.q.From, to, "")
		if t.Out = first.Name; first.Name == "" {
			t.Out = "*"
		}
		return t, err
	default:
		t.Out = "*"
	}
	return t, err
}

// track determines whether the host's rules exempt the packet from conntrack.
func (p *packet) track(context.Context) error {
	p.rules.Established, p.rules.OwnMarks = p.q.Reply, p.cfg.Marks.Accept|p.cfg.Marks.Pass
	p.rules.ConnMark = firewall.Mark{Value: p.q.Conntrack.Mark, Unknown: p.q.Conntrack.UnknownMark}
	p.rules.NoHostEndpoints = !slices.ContainsFunc(p.endpoints, func(ep policy.Endpoint) bool { return ep.ID.Kind == model.EndpointHost })
	if p.isBalancerTunnel() {
		p.rules.NoTrack = noTrackBalancer
	}
	t, err := p.unrouted()
	if err != nil {
		return err
	}
	state := p.rules.AtRouting(t)
	switch p.noTrack, p.Untracked = state.NoTrack, state.Untracked(); {
	case p.Untracked:
		p.Pass(explain.PlaceConntrack, "%s exempts the packet from connection tracking and NAT", p.noTrack)
	case state.MayNoTrack != "":
		p.Warn(explain.PlaceConntrack, "read its rules, or check with conntrack -L while the client connects",
			"%s may exempt the packet from connection tracking and NAT: some of its rules cannot be evaluated", state.MayNoTrack)
	}
	return nil
}

// checkBothDirections stops the connection of a pod if conntrack sees only one direction. The policy chains drop
// invalid packets from a pod, and those that are forwarded to one.
func (p *packet) checkBothDirections(context.Context) error {
	const remedy = "make the NOTRACK rules match both directions of the connection, or neither"
	checked := func(in, out string) bool {
		return strings.HasPrefix(in, trace.WorkloadPrefix) || in != "" && strings.HasPrefix(out, trace.WorkloadPrefix)
	}
	switch {
	case p.invalid() && checked(p.In, p.Out):
		p.stop(explain.PlaceConntrack, remedy, "the reply is dropped as invalid, because it is tracked and the request is not")
	case p.q.Reply && p.Untracked && p.q.Protocol == model.ProtocolTCP && checked(p.Out, p.In):
		p.stop(explain.PlaceConntrack, remedy, "the client's next packets are dropped as invalid, because they are tracked and %s exempts the replies", p.noTrack)
	}
	return nil
}

// skipTranslation reports that an untracked packet keeps a destination for which there are DNAT rules.
func (p *packet) skipTranslation(local bool) {
	const remedy = "if no program of this node should answer at that address, as NodeLocal DNSCache does, remove the NOTRACK rule; otherwise check that program"
	to := netip.AddrPortFrom(p.q.To, p.q.Port)
	switch {
	case len(p.nat.Backends) == 0:
	case local:
		p.Pass(explain.PlaceService, "%s is not translated, because the packet is untracked; this node has the address", to)
	case p.nat.Service:
		p.stop(explain.PlaceService, remedy, "the Service at %s is not translated, because %s exempts the packet from connection tracking", to, p.noTrack)
	default:
		p.Warn(explain.PlaceService, remedy, "the DNAT rule for %s does not apply, because %s exempts the packet from connection tracking", to, p.noTrack)
	}
	p.nat = firewall.Translation{}
}

// checkUntranslatedSource warns of an untracked packet that natOutgoing would translate.
func (p *packet) checkUntranslatedSource() {
	if p.noTrack != "" && !p.isReply() && p.natOutgoing().IsValid() {
		p.Warn("natOutgoing", "exclude the pod's traffic from the NOTRACK rule, or route the pool back to the cluster",
			"the source stays %s, because %s exempts the packet from connection tracking", p.q.From, p.noTrack)
	}
}

// saveConntrack returns the connection's state with the request's result, for the evaluation of the reply.
func (p *packet) saveConntrack(context.Context) error {
	if !p.isReply() {
		mark := p.rules.AtExit(p.traced()).ConnMark
		p.Conntrack = explain.Conntrack{Untracked: p.Untracked, Mark: mark.Value, UnknownMark: mark.Unknown}
	}
	return nil
}
