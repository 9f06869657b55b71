package hop

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// routeToService checks that the node has a route to a Service address that it connects to itself. connect(2) looks up
// the route before DNAT (tcp_v4_connect in net/ipv4/tcp_ipv4.c), whereas forwarded packets are translated first.
func (p *packet) routeToService(context.Context) error {
	if p.In != "" || p.q.Reply || !p.q.First.IsValid() {
		return nil
	}
	service := p.q.First.Addr()
	f, _ := p.flow()
	f.To, f.Port = service, p.q.First.Port()
	route, err := p.kernel.Lookup(f)
	if err != nil || route.Refused == "" {
		return err
	}
	remedy := p.ruleRemedy(route.Cause, service)
	if route.Refused == lookup.NoRoute {
		remedy = fmt.Sprintf("add a route for the range of Services through any uplink. Check with ip route get %s", service)
	}
	p.stop("route", remedy, "the node cannot send to the Service's address %s: %s", service, p.describeRefusedRoute(&route))
	return nil
}

// service evaluates the DNAT rules. For a Service address it returns the backends, and the caller repeats the request
// for each. For such a repeated request it checks that the backend is still current.
func (p *packet) service(ctx context.Context) error {
	if p.isReply() || p.balancing != notBalanced || !trace.HasPorts(p.q.Protocol) || !p.q.First.IsValid() && p.inPool(p.q.To) {
		return nil
	}
	original := p.traced()
	if p.q.First.IsValid() {
		original.Dst, original.DstPort = p.q.First.Addr(), p.q.First.Port()
	}
	original.FirstDst, original.Out = netip.Addr{}, "*"
	if _, own, err := p.kernel.LocalLink(original.Dst); err != nil || own {
		original.Out = ""
	}
	var err error
	if p.nat, err = p.rules.Translate(ctx, original); err != nil {
		return fmt.Errorf("read the Service rules: %w", err)
	}
	if p.Untracked && !p.nat.IPVS { // IPVS has a connection table of its own
		p.skipTranslation(original.Out == "")
		return nil
	}
	if p.nat.Doubt != "" {
		p.Warn("Service", "read its rules, or check the result with conntrack -L while the client connects",
			"%s may translate the packet differently: some of its rules cannot be evaluated", p.nat.Doubt)
	}
	if p.q.First.IsValid() {
		p.checkBackend()
		return nil
	}
	if p.checkRefusal(original); p.stopped {
		return nil
	}
	p.Ambient.ToExternal = (p.Ambient.From || p.Ambient.FromSidecar) && len(p.nat.Backends) > 0 && !p.nat.IsClusterIP(original)
	for _, b := range p.nat.Backends {
		if !slices.Contains(p.Backends, b.To) {
			p.Backends, p.stopped = append(p.Backends, b.To), true
		}
	}
	return nil
}

// checkRefusal stops a packet that kube-proxy drops instead of translating it. It runs before the route lookup, because
// a missing route to the Service's address would hide the cause.
func (p *packet) checkRefusal(original trace.Packet) {
	if p.nat.IPVS && original.In == "" {
		original.Out = "lo" // the address is local, and the packet passes the output hook before IPVS
	}
	untranslated := p.nat.IPVS || len(p.nat.Backends) == 0 && p.nat.Doubt == ""
	refusal := func(skipOwn bool) firewall.Refusal {
		p.rules.SkipOwn = skipOwn
		defer func() { p.rules.SkipOwn = false }()
		for _, f := range p.findings(original) {
			if f.Refusal != 0 && (f.BeforeDNAT || untranslated) {
				return f.Refusal
			}
		}
		return 0
	}
	// Our iptables rules may accept a pod's packet before kube-proxy's see it. It is then forwarded with the Service's
	// address, and another node may translate it.
	why := refusal(true)
	deferred := p.nat.IPVS || why == firewall.NoSuchPort && original.Out == "" // with IPVS, our accept rule follows kube-proxy's
	if why == firewall.NoEndpoints || why != 0 && (deferred || refusal(false) != 0) {
		p.refuse(why)
		return
	} else if why != 0 && original.Out != "" {
		cause, remedy := p.describeRefusal(why)
		p.Warn("Service", remedy, "the packet is forwarded untranslated: %s", cause)
	}
	if p.nat.IPVS && len(p.nat.Backends) == 0 {
		p.stop("Service", "check that the Service has a ready pod. With traffic policy Local, IPVS needs one on this node, also for clients in the cluster",
			"IPVS has no backend for %s", netip.AddrPortFrom(p.q.To, p.q.Port))
	}
}

// refuse records that kube-proxy drops the packet.
func (p *packet) refuse(why firewall.Refusal) {
	cause, remedy := p.describeRefusal(why)
	p.stop("Service", remedy, "kube-proxy does not forward the packet: %s", cause)
}

func (p *packet) describeRefusal(why firewall.Refusal) (cause, remedy string) {
	to := p.q.First
	if !to.IsValid() {
		to = netip.AddrPortFrom(p.q.To, p.q.Port)
	}
	if why == firewall.SourceRanges && p.nat.Admitted {
		why = firewall.NoLocalEndpoints // in iptables mode the same rule drops every packet that was not translated
	}
	switch why {
	case firewall.NoEndpoints:
		return fmt.Sprintf("the Service at %s has no ready endpoint", to), "check the Service's selector, and that its pods are ready"
	case firewall.NoLocalEndpoints:
		return fmt.Sprintf("the Service at %s has traffic policy Local and no ready endpoint on this node", to),
			"run one of its pods on this node, connect through a node that has one, or set the traffic policy to Cluster"
	case firewall.SourceRanges:
		return fmt.Sprintf("%s is not in the loadBalancerSourceRanges of the Service at %s", p.q.From, to), "add the client's address to loadBalancerSourceRanges"
	case firewall.NoSuchPort:
		return fmt.Sprintf("the Service at %s has no such port", to.Addr()), "use a port and protocol of the Service; Services do not answer pings"
	}
	return fmt.Sprintf("no Service has the address %s", to.Addr()), "use the address of a Service; see kubectl get services --all-namespaces"
}

// checkBackend checks that the request's destination is still a backend, and sets whether the packet is masqueraded.
func (p *packet) checkBackend() {
	to, found := netip.AddrPortFrom(p.q.To, p.q.Port), p.nat.Backends
	i := slices.IndexFunc(found, func(b firewall.Backend) bool { return b.To == to })
	if i < 0 {
		p.stop("Service", "run the command again: the Service's backends changed", "%s is no longer translated to %s", p.q.First, to)
		return
	}
	p.masquerade = found[i].Masqueraded
	p.Pass("Service", "%s is translated to %s, one of %d backends", p.q.First, to, len(found))
	p.guardSource()
}

// firewallPasses returns the packet as the host's firewall sees it. IPVS takes another sender's packet from the input
// hook, where it has the Service's address, and sends it through the output hook unless the backend is this host.
func (p *packet) firewallPasses() []trace.Packet {
	t := p.traced()
	if !p.nat.IPVS || t.In == "" || !t.FirstDst.IsValid() {
		return []trace.Packet{t}
	}
	input, output := t, t
	input.Dst, input.DstPort = t.FirstDst, t.FirstDstPort
	input.FirstDst, input.Out = netip.Addr{}, ""
	if t.Out == "" {
		return []trace.Packet{input}
	}
	output.FirstDst, output.In = netip.Addr{}, ""
	return []trace.Packet{input, output}
}

// RemedyClusterCIDR describes how kube-proxy can recognize the pods of all pools.
const RemedyClusterCIDR = "set kube-proxy's clusterCIDR to a range that has all pools and no node's address, or set its detectLocalMode to " +
	"InterfaceNamePrefix and detectLocal.interfaceNamePrefix to " + model.WorkloadPrefix

// reportMasquerade records kube-proxy's SNAT, and names the range if a pod's address is outside of it.
func (p *packet) reportMasquerade() {
	if p.from == nil || !p.nat.ClusterCIDR.IsValid() {
		p.Pass("Service", "the source is translated to %s", p.masqueradeSource())
		return
	}
	client := p.q.From.String()
	for _, pool := range p.cfg.Snapshot().Pools {
		if pool.CIDR.Contains(p.q.From) {
			client += fmt.Sprintf(" of IPPool %s (%s)", pool.Name, pool.CIDR)
		}
	}
	p.Note("Service", RemedyClusterCIDR, "kube-proxy masquerades the source to %s, because %s is outside its clusterCIDR %s", p.masqueradeSource(), client, p.nat.ClusterCIDR)
}

// inPool reports whether an address is in an enabled IP pool that has no addresses of Services.
func (p *packet) inPool(a netip.Addr) bool {
	return slices.ContainsFunc(p.cfg.Snapshot().Pools, func(pool model.Pool) bool {
		return pool.CIDR.Contains(a) && !pool.Disabled && !pool.Allows(model.UseLoadBalancer)
	})
}
