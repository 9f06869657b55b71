package watch

import (
	"cmp"
	"net/netip"
	"slices"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/internal/model"
)

// egressClusterFields must be equal on all nodes, so only the FelixConfiguration "default" sets them.
var egressClusterFields = []string{"egressIPSupport", "egressIPVXLANPort", "egressIPVXLANVNI"}

// maxEgressVNI is the limit of the CRD. The dataplane derives further identifiers from the configured one.
const maxEgressVNI = 16777200

func parseEgressSupport(c *checker, path, text string) (model.EgressSupport, bool) {
	support := enum(c, path, model.EgressSupport(text), "Disabled", model.EgressPerNamespace, model.EgressPerNamespaceOrPod)
	if support == "Disabled" {
		return "", true
	}
	return support, true
}

// dropEgressOverrides removes and reports the cluster-wide fields in the FelixConfiguration of a node.
func (c *checker) dropEgressOverrides(f *felixConfiguration) {
	for _, field := range egressClusterFields {
		if _, set := f.values[field]; set && f.node != "" {
			delete(f.values, field)
			c.ignored(".spec."+field, `must be equal on all nodes; set it on the FelixConfiguration "default"`)
		}
	}
}

// EgressNeeded reports whether a snapshot of these objects enables egress addresses. before is Publisher.EgressBefore.
func EgressNeeded(objects []Sourced, before model.EgressConfig) bool {
	for _, o := range objects {
		if f, ok := o.value.(felixConfiguration); ok && f.node == "" {
			support, _ := f.values["egressIPSupport"].(model.EgressSupport)
			return support != ""
		}
	}
	return before.Enabled()
}

// egressConfiguration keeps egress addresses enabled while the FelixConfiguration "default" is missing, and reports
// conflicts. given has the object that sets each field.
func (b *builder) egressConfiguration(f *model.Felix, given map[string]Sourced) {
	if !b.s.FelixDefault && b.egressBefore.Enabled() {
		f.Egress = b.egressBefore
		b.s.Problems = append(b.s.Problems, model.Problem{
			Object: model.Object{Kind: v3.KindFelixConfiguration, Name: defaultConfiguration}, Ignored: true,
			Message: "is missing or invalid, so egress addresses stay enabled; to end that, apply the object with egressIPSupport Disabled",
		})
	}
	enabledBy, ok := given["egressIPSupport"]
	if !ok || !f.Egress.Enabled() {
		return
	}
	ports := map[string]int{"vxlanPort": cmp.Or(f.VXLANPort, 4789)}
	for family, field := range []string{"wireguardListeningPort", "wireguardListeningPortV6"} {
		if d := f.WireGuard.Device(family); d.Enabled {
			ports[field] = d.Port
		}
	}
	for field, port := range ports {
		if port == f.Egress.Defaulted().Port {
			b.problem(cmp.Or(given["egressIPVXLANPort"], enabledBy), true, ".spec.egressIPVXLANPort", "is %d, and so is %s; the tunnel to egress gateways needs its own port, so change one of them", port, field)
		}
	}
}

// egress adds the egress addresses to the snapshot, and returns the resolver's configuration. The nodes must be sorted.
func (b *builder) egress() egressresolver.Config {
	out := egressresolver.Config{Support: b.s.Felix.Egress.Support}
	// A check of single manifests cannot know the cluster's FelixConfiguration.
	if out.Support == "" && !b.opt.KeepContent {
		for _, o := range b.gatewayObjects {
			b.problem(o, true, "", `has no effect; set egressIPSupport of the FelixConfiguration "default" to %s`, model.EgressPerNamespace)
		}
		return out
	}
	out.GatewaysRead, out.PoliciesRead, out.Policies = b.GatewaysRead, b.EgressPoliciesRead, b.egressPolicies
	b.s.EgressKnown, b.s.APIService = out.Support != "" && out.GatewaysRead.Complete(), b.APIService
	b.checkEgressDestinations()
	// The older gateway keeps an address or a range that two of them list.
	slices.SortFunc(b.gatewayObjects, func(x, y Sourced) int { return cmp.Or(x.created.Compare(y.created), compareName(x.Key, y.Key)) })
	owners, listed := map[netip.Addr]model.Object{}, map[netip.Prefix]model.Object{}
	for _, o := range b.gatewayObjects {
		v := o.value.(egressGateway)
		b.reservePools(o.Key, v.pools)
		all, field := v.Addresses, ".status.addresses"
		if v.object != nil {
			all, field, out.Blocks = b.fixedAddresses(o, &v), ".spec.addresses", b.s.Blocks
		}
		v.Addresses = nil
		for _, a := range all {
			if first, taken := owners[a.Addr]; taken {
				b.problem(o, true, field, "has %s, which %s has too; an address belongs to one gateway", a.Addr, first)
				continue
			}
			owners[a.Addr], v.Addresses = o.Key, append(v.Addresses, a)
		}
		for _, source := range v.clients {
			if first, taken := listed[source]; taken {
				b.problem(o, true, annotation(egressresolver.AnnotationClients), "has %s, which %s has too; remove one of them", source, first)
				continue
			}
			listed[source], out.Ranges = o.Key, append(out.Ranges, egressresolver.Range{Source: source, Gateway: o.Key, Policy: v.policy})
		}
		out.Gateways, b.s.Egress = append(out.Gateways, v.Gateway), append(b.s.Egress, v.Addresses...)
	}
	slices.SortFunc(out.Gateways, func(x, y egressresolver.Gateway) int { return compareName(x.Key, y.Key) })
	slices.SortFunc(b.s.Egress, func(x, y model.EgressAddress) int { return x.Addr.Compare(y.Addr) })
	return out
}

// reservePools keeps pods out of a gateway's pools. It skips a pool from which nodes allocate, which no gateway can use.
func (b *builder) reservePools(gateway model.Object, refs []egressapi.Pool) {
	for i := range b.s.Pools {
		p := &b.s.Pools[i]
		named := slices.ContainsFunc(refs, func(ref egressapi.Pool) bool { return egress.Names(ref, p.Name, p.CIDR) })
		if named && p.Gateway == "" && !slices.ContainsFunc(b.s.Nodes, func(n model.Node) bool { return allocates(&n, p) }) {
			p.Gateway = gateway.Namespace + "/" + gateway.Name
		}
	}
}

// allocates reports whether a node takes addresses from a pool without a request for it.
func allocates(n *model.Node, p *model.Pool) bool {
	return !p.Disabled && !p.Manual && (p.Allows(model.UseWorkload) || p.Allows(model.UseTunnel)) && (p.NodeSelector == nil || p.NodeSelector.Matches(n.Labels))
}

// checkEgressDestinations reports the rules with a gateway whose whole destination is never steered.
func (b *builder) checkEgressDestinations() {
	for _, o := range b.Objects {
		rules, _ := o.value.(egressPolicy)
		for i, rule := range rules {
			if why := b.neverSteered(rule.To[0]); why != "" && rule.Gateways != nil {
				b.problem(o, true, at(".spec.rules", i)+".destination.cidr", "is %s, whose traffic gets no egress address because it %s", rule.To[0], why)
			}
		}
	}
}

// neverSteered returns why a destination is inside the cluster, and the remedy, or "".
func (b *builder) neverSteered(to netip.Prefix) string {
	covers := func(p netip.Prefix) bool { return p.Bits() <= to.Bits() && p.Contains(to.Addr()) }
	if i := slices.IndexFunc(b.s.Pools, func(p model.Pool) bool { return !p.Disabled && covers(p.CIDR) }); i >= 0 {
		return "is in the IPPool " + b.s.Pools[i].Name + "; disable that pool, or remove the rule"
	}
	if slices.ContainsFunc(b.s.BGP.Services.All(), covers) {
		return "is in a Service range of the BGPConfiguration; name the addresses of the endpoints"
	}
	if i := slices.IndexFunc(b.s.Nodes, func(n model.Node) bool { return to.IsSingleIP() && slices.Contains(n.Addresses(), to.Addr()) }); i >= 0 {
		return "is an address of the Node " + b.s.Nodes[i].Name + "; remove the rule"
	}
	return ""
}

func compareName(a, b model.Object) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// fixedAddresses returns the usable addresses of a gateway in a directory datastore, with their holders.
func (b *builder) fixedAddresses(o Sourced, v *egressGateway) (out []model.EgressAddress) {
	if b.opt.PrivateDirectory {
		b.problem(o, true, ".spec.addresses", "cannot be used in a directory that is private to one node; add ?shared=true to the datastore URL")
		return nil
	}
	for _, a := range egress.Fixed(v.object) {
		if why := b.unusableAddress(v, a); why != "" {
			b.problem(o, true, ".spec.addresses", "has %s, which %s", a, why)
			continue
		}
		out = append(out, model.EgressAddress{Addr: a, Gateway: o.Key, Holders: egress.Holders(v.object, a, b.s.Nodes, nil)})
	}
	return out
}

// unusableAddress returns why a cannot be an address of the gateway, or "".
func (b *builder) unusableAddress(v *egressGateway, a netip.Addr) string {
	i := slices.IndexFunc(b.s.Pools, func(p model.Pool) bool { return p.CIDR.Contains(a) })
	if i < 0 {
		return "is in no valid IPPool; create the pool, or choose another address"
	}
	pool, named := &b.s.Pools[i], false
	for _, ref := range v.object.Spec.IPPools {
		named = named || egress.Names(ref, pool.Name, pool.CIDR)
	}
	if !named {
		return "is in the IPPool " + pool.Name + "; add that pool to spec.ipPools"
	}
	for _, r := range b.s.BGP.Services.All() {
		if r.Contains(a) {
			return "is in the Service range " + r.String() + " of the BGPConfiguration; choose another address"
		}
	}
	for i := range b.s.Nodes {
		switch n := &b.s.Nodes[i]; {
		case slices.Contains(n.Addresses(), a):
			return "is an address of the Node " + n.Name + "; choose another address"
		case allocates(n, pool):
			return "is in the IPPool " + pool.Name + ", from which nodes allocate addresses; set the pool's nodeSelector to \"!all()\""
		}
	}
	if i := slices.IndexFunc(b.s.Blocks, func(x model.Block) bool { return x.Node != "" && x.CIDR.Contains(a) }); i >= 0 {
		return "is in a block of the Node " + b.s.Blocks[i].Node + "; choose another address"
	}
	return ""
}
