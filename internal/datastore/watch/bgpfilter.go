package watch

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// AnnotationMeshFilters on the BGPConfiguration "default" lists the BGPFilters of the node mesh, in order. It is the
// mesh's equivalent of a BGPPeer's .spec.filters.
const AnnotationMeshFilters = "causeway-net.github.io/mesh-filters"

func (c *checker) bgpFilter(f *v3.BGPFilter) model.BGPFilter {
	rules4 := func(field string, in []v3.BGPFilterRuleV4) (out []model.FilterRule) {
		for i, r := range in {
			var lengths *v3.BGPFilterPrefixLengthV6
			if r.PrefixLength != nil {
				lengths = &v3.BGPFilterPrefixLengthV6{Min: r.PrefixLength.Min, Max: r.PrefixLength.Max}
			}
			out = append(out, c.filterRule(fmt.Sprintf(".spec.%s[%d]", field, i), true, lengths, v3.BGPFilterRuleV6{
				CIDR: r.CIDR, Source: r.Source, Interface: r.Interface, MatchOperator: r.MatchOperator, PeerType: r.PeerType,
				Communities: r.Communities, ASPathPrefix: r.ASPathPrefix, Priority: r.Priority, Action: r.Action, Operations: r.Operations,
			}))
		}
		return out
	}
	rules6 := func(field string, in []v3.BGPFilterRuleV6) (out []model.FilterRule) {
		for i, r := range in {
			out = append(out, c.filterRule(fmt.Sprintf(".spec.%s[%d]", field, i), false, r.PrefixLength, r))
		}
		return out
	}
	return model.BGPFilter{
		Name:     f.Name,
		ImportV4: rules4("importV4", f.Spec.ImportV4), ImportV6: rules6("importV6", f.Spec.ImportV6),
		ExportV4: rules4("exportV4", f.Spec.ExportV4), ExportV6: rules6("exportV6", f.Spec.ExportV6),
	}
}

// interfacePattern equals Calico's bgpFilterInterfaceRegex (libcalico-go/lib/validator/v3).
var interfacePattern = regexp.MustCompile(`^[a-zA-Z0-9_.*-]{1,15}$`)

// filterRule validates a rule like Calico's schema and validator, so that a directory datastore accepts the same rules
// as the Kubernetes API. The rule's prefixLength is passed as lengths, because its type differs by address family.
func (c *checker) filterRule(field string, v4 bool, lengths *v3.BGPFilterPrefixLengthV6, r v3.BGPFilterRuleV6) model.FilterRule {
	out := model.FilterRule{
		Match:     model.FilterMatch(enum(c, field+".matchOperator", r.MatchOperator, v3.BGPFilterMatchEqual, v3.BGPFilterMatchNotEqual, v3.BGPFilterMatchIn, v3.BGPFilterMatchNotIn)),
		Remote:    enum(c, field+".source", r.Source, v3.BGPFilterSourceRemotePeers) != "",
		Interface: r.Interface,
		PeerType:  model.FilterPeer(enum(c, field+".peerType", r.PeerType, v3.BGPFilterPeerTypeEBGP, v3.BGPFilterPeerTypeIBGP)),
		ASPath:    slices.Clone(r.ASPathPrefix),
	}
	c.filterPrefix(field, v4, lengths, r, &out)
	if r.Interface != "" && !interfacePattern.MatchString(r.Interface) {
		c.bad(field+".interface", `is %q; must be the name of an interface, of at most 15 characters; "*" is a wildcard`, r.Interface)
	}
	if r.Communities != nil {
		if n := len(r.Communities.Values); n != 1 {
			c.bad(field+".communities.values", "has %d entries; must have one, use a rule for each community", n)
		} else {
			out.Community = c.community(field+".communities.values[0]", r.Communities.Values[0])
		}
	}
	if r.Priority != nil {
		out.Priority = c.priority(field+".priority", r.Priority)
	}
	if r.Action == "" {
		c.bad(field+".action", "is missing; must be one of Accept, Reject")
	}
	out.Accept = enum(c, field+".action", r.Action, v3.BGPFilterAccept, v3.BGPFilterReject) == v3.BGPFilterAccept
	if len(r.Operations) > 0 && !out.Accept {
		c.bad(field+".operations", "are set with action Reject; only a route that is accepted can be changed")
	}
	if len(r.Operations) > 10 {
		c.bad(field+".operations", "has %d entries; at most 10 are allowed", len(r.Operations))
	}
	for i := range r.Operations {
		out.Operations = append(out.Operations, c.filterOperation(fmt.Sprintf("%s.operations[%d]", field, i), &r.Operations[i]))
	}
	return out
}

func (c *checker) filterPrefix(field string, v4 bool, lengths *v3.BGPFilterPrefixLengthV6, r v3.BGPFilterRuleV6, out *model.FilterRule) {
	switch {
	case r.CIDR == "" && r.MatchOperator != "":
		c.bad(field+".matchOperator", "is set without cidr; add the cidr")
		return
	case r.CIDR == "" && lengths != nil:
		c.bad(field+".prefixLength", "is set without cidr; add the cidr")
		return
	case r.CIDR == "":
		return
	case r.MatchOperator == "":
		c.bad(field+".matchOperator", "is missing; must be one of Equal, NotEqual, In, NotIn with cidr")
	}
	out.CIDR = c.cidr(field+".cidr", r.CIDR)
	if out.CIDR.IsValid() && out.CIDR.Addr().Is4() != v4 {
		c.bad(field+".cidr", "is %q, which is not of the rule's address family", r.CIDR)
	}
	if lengths == nil {
		return
	}
	maxLen := 128
	if v4 {
		maxLen = 32
	}
	out.Lengths = &model.FilterLengths{Max: maxLen}
	for _, x := range []struct {
		name string
		in   *int32
		out  *int
	}{{"min", lengths.Min, &out.Lengths.Min}, {"max", lengths.Max, &out.Lengths.Max}} {
		if x.in == nil {
			continue
		}
		if *x.out = int(*x.in); *x.out < 0 || *x.out > maxLen {
			c.bad(field+".prefixLength."+x.name, "is %d; must be 0 to %d", *x.in, maxLen)
		}
	}
	// These two cases behave as in Calico, where BIRD compares the prefix with a prefix set for equality.
	switch out.Match {
	case model.FilterEqual:
		c.ignored(field+".prefixLength", "is set with matchOperator Equal, so that the rule matches no route; use In, or remove it")
	case model.FilterNotEqual:
		c.ignored(field+".prefixLength", "is set with matchOperator NotEqual, so that every prefix matches; use NotIn, or remove it")
	}
}

// community validates a BGP community and returns it without leading zeros.
func (c *checker) community(field string, v v3.BGPCommunityValue) string {
	if err := checkCommunity(string(v)); err != nil {
		c.bad(field, "%v", err)
		return ""
	}
	return withoutLeadingZeros(string(v))
}

// withoutLeadingZeros returns a valid community in the form that GoBGP's policies compare with.
func withoutLeadingZeros(community string) string {
	parts := strings.Split(community, ":")
	for i, p := range parts {
		n, _ := strconv.ParseUint(p, 10, 32)
		parts[i] = strconv.FormatUint(n, 10)
	}
	return strings.Join(parts, ":")
}

func (c *checker) filterOperation(field string, o *v3.BGPFilterOperation) (out model.FilterOperation) {
	n := 0
	if o.AddCommunity != nil {
		n++
		out.AddCommunity = c.community(field+".addCommunity.value", o.AddCommunity.Value)
	}
	if o.PrependASPath != nil {
		n++
		out.Prepend = slices.Clone(o.PrependASPath.Prefix)
		if l := len(out.Prepend); l < 1 || l > 10 {
			c.bad(field+".prependASPath.prefix", "has %d AS numbers; must have 1 to 10", l)
		}
		if slices.Contains(out.Prepend, 0) {
			c.bad(field+".prependASPath.prefix", "has the AS number 0; routers reject such routes (RFC 7607), remove it")
		}
	}
	if o.SetPriority != nil {
		n++
		out.SetPriority = c.priority(field+".setPriority.value", &o.SetPriority.Value)
	}
	if n != 1 {
		c.bad(field, "sets %d of addCommunity, prependASPath and setPriority; must set one, use an entry for each", n)
	}
	return out
}

func (c *checker) filterNames(names []string) []string {
	for i, name := range names {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			c.bad(fmt.Sprintf(".spec.filters[%d]", i), "is %q; must be the name of a BGPFilter", name)
		}
	}
	return slices.Clone(names)
}

// meshFilters returns the filter names in AnnotationMeshFilters.
func (c *checker) meshFilters(b *v3.BGPConfiguration) (out []string) {
	for s := range strings.SplitSeq(b.Annotations[AnnotationMeshFilters], ",") {
		if s = strings.TrimSpace(s); s != "" {
			out = append(out, s)
		}
	}
	return out
}

// filters adds the BGPFilters that a peer or the mesh refers to to the snapshot. A missing filter rejects all routes of
// those sessions (fail closed). A filter that was applied and then deleted keeps its last version, as a password does.
func (b *builder) filters() {
	valid, held, named := map[string]model.BGPFilter{}, map[string]model.BGPFilter{}, map[string]model.BGPFilter{}
	for _, f := range b.filterObjects {
		valid[f.Name] = f
	}
	for _, f := range b.before {
		held[f.Name] = f
	}
	use := func(o Sourced, field string, names []string) {
		for _, name := range names {
			if f, ok := valid[name]; ok {
				named[name] = f
			} else if f, ok := held[name]; ok {
				named[name] = f
				b.problem(o, true, field, "names the BGPFilter %s, which was deleted; its last version stays applied until this agent restarts or the reference is removed", name)
			} else {
				b.problem(o, false, field, "names the BGPFilter %s, of which there is no valid version; until there is one, these sessions import and export only routes that an earlier filter in the list accepts", name)
			}
		}
	}
	for _, o := range b.configs {
		if v := o.value.(bgpConfiguration); v.node == "" {
			use(o, annotation(AnnotationMeshFilters), v.config.MeshFilters)
		}
	}
	for _, o := range b.peerObjects {
		use(o, ".spec.filters", o.value.(bgpPeer).Filters)
	}
	b.s.Filters = slices.SortedFunc(maps.Values(named), func(x, y model.BGPFilter) int { return cmp.Compare(x.Name, y.Name) })
}
