package balancer

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Path describes how this node handles a new connection to an address in a balanced range.
type Path struct {
	// Summary is "balanced" with the owners, or "not balanced" with the reason. It is empty if that is unknown.
	Summary string
	// Outdated is the reason why the kernel may have other rules, or nil.
	Outdated error
	// Excluded is set if loadBalancerSourceRanges excludes the client.
	Excluded bool
	// Owners is empty if the connection stays with kube-proxy.
	Owners []Owner
	// Degraded is set if a node with an endpoint does not reply.
	Degraded bool
	// Local are the endpoints to which this node translates.
	Local []netip.AddrPort
	// MTU limits the packets that enter the tunnel, in bytes.
	MTU int
	// Guarded is set if the guard applies to the connection. It reports whether kube-proxy must not masquerade the
	// connection to an endpoint.
	Guarded func(endpoint netip.Addr) bool
}

// Owner is a node that receives new connections.
type Owner struct {
	Node      string
	Endpoints int
	Tunnel    rtnl.Outer // zero for this node
}

const notBalanced = "not balanced, because "

// Explain has no summary for a client inside the cluster, and for an address that no Service has in a balanced range.
func (b *Balancer) Explain(client netip.Addr, protocol uint8, to netip.AddrPort) Path {
	path := b.inspect(to.Addr(), func(p *plan, a *address) Path {
		if p.view.nodes[client] || contains(p.view.pods, client) {
			return Path{}
		}
		f := a.frontend(protocol, to.Port())
		if f == nil {
			return Path{Summary: notBalanced + a.whyOmitted(protocol, to.Port())}
		}
		out := p.path(f)
		out.Excluded = len(f.sources) > 0 && !contains(f.sources, client)
		return out
	})
	b.passing.Lock()
	defer b.passing.Unlock()
	for _, g := range b.guards {
		if g.view != nil && g.view.guards(client, to.Addr()) {
			path.Guarded = g.view.inCluster
		}
	}
	return path
}

// ExplainService describes the balancing of one address of a Service. It returns "" outside the balanced ranges.
func (b *Balancer) ExplainService(id model.ServiceID, addr netip.Addr) string {
	path := b.inspect(addr, func(p *plan, a *address) Path {
		return Path{Summary: p.summarize(a, id) + when(a.ignored[id] != "", "; it ignores %s", a.ignored[id])}
	})
	if path.Outdated != nil {
		return "unknown, because " + path.Outdated.Error()
	}
	return path.Summary
}

// inspect calls describe between two passes, if the plan has the address.
func (b *Balancer) inspect(addr netip.Addr, describe func(*plan, *address) Path) Path {
	b.mu.Lock()
	used := b.in.enabled() && b.in.snap.BGP.Balancer.Contains(addr) && (!b.in.synced || len(b.services.byAddr[addr]) > 0)
	inKernel, err := b.inKernel, b.err
	b.mu.Unlock()
	if !used {
		return Path{}
	}
	b.passing.Lock()
	defer b.passing.Unlock()
	switch {
	case !inKernel:
		return Path{Summary: notBalanced + cmp.Or(err, errWaiting).Error()}
	case b.session == nil || b.session.inherited:
		return Path{Outdated: cmp.Or(err, errWaiting)}
	}
	var out Path
	for _, x := range b.session.stacks {
		if a := x.addresses[addr]; a != nil {
			out = describe(x.plan, a)
		}
	}
	if !errors.Is(err, errWaiting) {
		out.Outdated = err
	}
	return out
}

// whyOmitted returns why the address has no frontend for a port.
func (a *address) whyOmitted(protocol uint8, port uint16) string {
	isPort := func(p model.ServicePort) bool { return p.Protocol == protocol && p.Number == port }
	for _, s := range a.services {
		if why := a.omitted[s.ID]; why != "" && (s.Forwarding == nil || slices.ContainsFunc(s.Forwarding.Ports, isPort)) {
			return fmt.Sprintf("%s (%s)", why, s.ID)
		}
	}
	return "it is not a TCP or UDP port of a Service"
}

func (p *plan) path(f *frontend) Path {
	out := Path{Summary: notBalanced + "no reachable node has a ready endpoint", Local: f.Local, MTU: pick(p.view.family, deviceMTU, p.view.mtu)}
	var shares, silent []string
	owners := f.owners(p.reach)
	total := totalWeight(owners)
	for _, s := range owners {
		out.Owners = append(out.Owners, Owner{s.name, int(s.weight), p.view.tunnels[p.view.peers[s.name]]})
		shares = append(shares, fmt.Sprintf("%s (%d/%d)", s.name, s.weight, total))
	}
	if len(owners) > 0 {
		out.Summary = "balanced to " + plural.List(shares, maxListed) + when(f.affinity > 0, ", with session affinity")
	}
	for _, n := range f.Nodes {
		if p.reach[n.Name] != reachable {
			silent = append(silent, n.Name)
		}
	}
	out.Degraded = len(silent) > 0
	out.Summary += when(out.Degraded, "; no reply through %s from %s", model.BalancerDevice, plural.List(silent, maxListed))
	return out
}

// summarize describes all ports of a Service. It names them only if they differ.
func (p *plan) summarize(a *address, id model.ServiceID) string {
	var summaries, byPort []string
	for i := range a.frontends {
		if f := &a.frontends[i]; f.service == id {
			summary := p.path(f).Summary
			protocol := map[uint8]string{model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP"}[f.protocol]
			summaries = append(summaries, summary)
			byPort = append(byPort, fmt.Sprintf("%s %d: %s", protocol, f.port, summary))
		}
	}
	switch why := a.omitted[id]; {
	case len(summaries) == 0:
		return notBalanced + cmp.Or(why, "it has no TCP or UDP port")
	case why != "":
		byPort = append(byPort, "other ports: "+notBalanced+why)
	case len(slices.Compact(summaries)) == 1:
		return summaries[0]
	}
	return strings.Join(byPort, "; ")
}
