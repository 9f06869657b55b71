package metallb

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// advertisement is a BGPAdvertisement.
type advertisement struct {
	*Object
	spec       *advertisementSpec
	nodes      []labels.Selector // never empty
	attributes model.RouteAttributes
}

// length returns the prefix length of the routes to addresses of cidr, and the field that sets it.
func (a *advertisement) length(cidr netip.Prefix) (bits int, field string) {
	if cidr.Addr().Is4() {
		return int(cmp.Or(a.spec.AggregationLength, 32)), ".spec.aggregationLength"
	}
	return int(cmp.Or(a.spec.AggregationLengthV6, 128)), ".spec.aggregationLengthV6"
}

func (a *advertisement) goesTo(peer string) bool {
	return len(a.spec.Peers) == 0 || slices.Contains(a.spec.Peers, peer)
}

func (c *converter) readAdvertisement(o *Object, spec *advertisementSpec) {
	a := &advertisement{Object: o, spec: spec, nodes: c.parseSelectors(o, ".spec.nodeSelectors", spec.NodeSelectors)}
	if len(a.nodes) == 0 {
		a.nodes = []labels.Selector{labels.Everything()}
	}
	if len(spec.ServiceSelectors) > 0 {
		c.refuse(o, ".spec.serviceSelectors", "has no equivalent; remove it if all Services of the pools may be advertised, or give these Services their own pool")
	}
	a.attributes.LocalPref = spec.LocalPref
	for i, text := range spec.Communities {
		value, ok := c.community(text)
		if !ok {
			c.refuse(o, fmt.Sprintf(".spec.communities[%d]", i), "is %q; must be like 65000:1 or large:65000:1:2, or the name of such a value in a Community of these files", text)
		}
		a.attributes.Communities = append(a.attributes.Communities, value)
	}
	for i, name := range spec.Peers {
		if !c.has("BGPPeer", name) {
			c.note(o, fmt.Sprintf(".spec.peers[%d]", i), "is %q, and these files have no valid BGPPeer of that name", name)
		}
	}
	pools := c.selectPools(o, spec.IPAddressPools, spec.IPAddressPoolSelectors)
	if c.refused(o) {
		return
	}
	for _, p := range pools {
		p.advertisements = append(p.advertisements, a)
	}
}

// community resolves an alias, and returns the community in Causeway's notation.
func (c *converter) community(text string) (value string, ok bool) {
	value = text
	for _, spec := range all[communitySpec](c) {
		for _, alias := range spec.Communities {
			if alias.Name == text {
				value = alias.Value
			}
		}
	}
	value, large := strings.CutPrefix(value, "large:")
	count := 2
	bits := 16
	if large {
		count = 3
		bits = 32
	}
	parts := strings.Split(value, ":")
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, bits)
		if err != nil {
			return "", false
		}
		parts[i] = strconv.FormatUint(n, 10)
	}
	return strings.Join(parts, ":"), len(parts) == count
}

// selectPools returns the pools of the advertisement o. Without names and selectors these are all pools.
func (c *converter) selectPools(o *Object, names []string, byLabel selectors) (out []*pool) {
	for i, name := range names {
		if !c.has("IPAddressPool", name) {
			c.note(o, fmt.Sprintf(".spec.ipAddressPools[%d]", i), "is %q, and these files have no valid IPAddressPool of that name", name)
		}
	}
	parsed := c.parseSelectors(o, ".spec.ipAddressPoolSelectors", byLabel)
	for _, p := range c.pools {
		matches := slices.ContainsFunc(parsed, func(s labels.Selector) bool { return s.Matches(labels.Set(p.Labels)) })
		if matches || slices.Contains(names, p.Key.Name) || len(names)+len(byLabel) == 0 {
			out = append(out, p)
		}
	}
	return out
}

// chooseAggregation decides between the pools' CIDRs and host routes. Causeway has one such setting for all pools.
// A cluster that already advertises LoadBalancer addresses keeps its setting.
func (c *converter) chooseAggregation() {
	if b := c.cluster.Configuration; b != nil && len(b.Spec.ServiceLoadBalancerIPs) > 0 {
		c.aggregates = b.Spec.ServiceLoadBalancerAggregation != v3.ServiceLoadBalancerAggregationDisabled
		return
	}
	for _, p := range c.pools {
		for _, cidr := range p.cidrs {
			if len(p.advertisements) == 0 || cidr.IsSingleIP() {
				continue
			}
			c.aggregates = slices.ContainsFunc(p.advertisements, func(a *advertisement) bool {
				bits, _ := a.length(cidr)
				return bits == cidr.Bits()
			})
			if !c.aggregates {
				return
			}
		}
	}
}

// routeAnnotations returns the annotations of the IPPools of p, and reports how their routes will differ from MetalLB's.
func (c *converter) routeAnnotations(p *pool) map[string]string {
	out := map[string]string{}
	if len(p.advertisements) == 0 {
		c.note(p.Object, "", "has no valid BGPAdvertisement, so its addresses are assigned but not advertised; add one if routers need them")
		return out
	}
	var nodes []labels.Selector
	for _, a := range p.advertisements {
		nodes = append(nodes, a.nodes...)
	}
	from := anyOf(nodes)
	if from != "" {
		out[watch.AnnotationAdvertiseFrom] = from
	}
	for _, a := range p.advertisements {
		if anyOf(a.nodes) != from {
			c.note(a.Object, ".spec.nodeSelectors", "is widened to the nodes of all advertisements of the pool %s, because a pool has one selector; limit the nodes of the BGPPeers instead", p.Key.Name)
		}
		for _, cidr := range p.cidrs {
			c.checkLength(a, cidr)
			c.checkFamily(a, cidr)
		}
	}
	if len(p.advertisements) > 1 {
		return out // the attributes can differ by peer and prefix length, so the BGPFilters set them
	}
	attributes := p.advertisements[0].attributes
	if len(attributes.Communities) > 0 {
		out[watch.AnnotationCommunities] = strings.Join(attributes.Communities, ", ")
	}
	if attributes.LocalPref != 0 {
		out[watch.AnnotationLocalPref] = fmt.Sprint(attributes.LocalPref)
	}
	return out
}

// checkLength reports if the routes for cidr will have another length than the advertisement sets.
func (c *converter) checkLength(a *advertisement, cidr netip.Prefix) {
	bits, field := a.length(cidr)
	hostBits := cidr.Addr().BitLen()
	switch {
	case !c.aggregates && bits != hostBits:
		c.note(a.Object, field, "is %d, but nodes will advertise host routes, which the routers must accept; Causeway aggregates either all pools, each to its own CIDR, or none", bits)
	case c.aggregates && bits != cidr.Bits():
		c.note(a.Object, field, "is %d, but nodes will advertise the pools' whole CIDRs, and host routes only for Local Services; for host routes, "+
			"set serviceLoadBalancerAggregation: Disabled in the BGPConfiguration", bits)
	case c.aggregates && bits != hostBits:
		c.note(a.Object, field, "is %d; nodes will advertise that route also while no Service uses it, and add host routes for Local Services", bits)
	}
}

// checkFamily reports if no peer of the advertisement carries the family of cidr. MetalLB up to 0.14 advertises both
// families in each session.
func (c *converter) checkFamily(a *advertisement, cidr netip.Prefix) {
	for o, peer := range all[peerSpec](c) {
		carries := peer.Interface != "" || peerAddress(peer.PeerAddress).Is4() == cidr.Addr().Is4()
		if carries && a.goesTo(o.Key.Name) {
			return
		}
	}
	family := "IPv6"
	if cidr.Addr().Is4() {
		family = "IPv4"
	}
	c.note(a.Object, "", "has no BGPPeer with an %s address, and a session carries only its own family; add one, unless Causeway already has it", family)
}

// writeConfiguration adds the advertised CIDRs to the BGPConfiguration.
func (c *converter) writeConfiguration() {
	out := cmp.Or(c.cluster.Configuration, &v3.BGPConfiguration{}).DeepCopy()
	var first *Object // carries the notes that apply to all advertisements
	for _, p := range c.pools {
		if len(p.advertisements) == 0 {
			continue
		}
		first = cmp.Or(first, p.advertisements[0].Object)
		for _, cidr := range p.cidrs {
			block := v3.ServiceLoadBalancerIPBlock{CIDR: cidr.String()}
			if !slices.Contains(out.Spec.ServiceLoadBalancerIPs, block) {
				out.Spec.ServiceLoadBalancerIPs = append(out.Spec.ServiceLoadBalancerIPs, block)
			}
		}
	}
	if first == nil {
		return
	}
	out.Spec.ServiceLoadBalancerAggregation = v3.ServiceLoadBalancerAggregationDisabled
	if c.aggregates {
		out.Spec.ServiceLoadBalancerAggregation = v3.ServiceLoadBalancerAggregationEnabled
	}
	c.note(first, "", "is converted, but control plane nodes will advertise too; to exclude a node, set its label node.kubernetes.io/exclude-from-external-load-balancers to true")
	for _, peer := range c.cluster.Peers {
		if peer.Labels[originLabel] == "" {
			c.note(first, ".spec.peers", "does not limit the existing BGPPeer %s, which will receive the routes of all pools; to prevent that, give it a BGPFilter", peer.Name)
		}
	}
	if c.cluster.Configuration != nil {
		c.Objects = append(c.Objects, out)
		return
	}
	patch, _ := json.Marshal(map[string]any{"spec": out.Spec}) // strings only
	c.Patch = string(patch)
	c.note(first, "", "needs a change of the BGPConfiguration, and Causeway's own peers will receive the routes too; "+
		"add the output of `kubectl get bgpconfigurations,bgppeers.projectcalico.org,ippools -o yaml` to these files, or run the printed patch")
}
