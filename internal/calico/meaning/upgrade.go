package meaning

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// Changes returns the fields of an object that release 0.4.0 and earlier ones enforced differently.
func Changes(o metav1.Object) []model.Problem {
	var c changes
	switch o := o.(type) {
	case *v3.NetworkSet:
		c.object = keyOf(v3.KindNetworkSet, o)
		if hasReservedLabel(o) {
			c.add(".metadata.labels", "has reserved labels, which are now ignored; select the set by a label of its own")
		}
	case *v3.Tier:
		c.object = keyOf(v3.KindTier, o)
		if o.Spec.Order == nil {
			c.add(".spec.order", "is not set, which now means 1000000; to keep the tier last, set an order above 10000000")
		}
	case *v3.HostEndpoint:
		c.object = keyOf(v3.KindHostEndpoint, o)
		c.hostEndpoint(o)
	}
	if p, ok := asPolicy(o); ok {
		c.object = p.key
		c.policy(&p)
	}
	return c.found
}

type changes struct {
	object model.Object
	found  []model.Problem
}

func (c *changes) add(field, format string, args ...any) {
	c.found = append(c.found, model.Problem{Object: c.object, Field: field, Message: fmt.Sprintf(format, args...)})
}

func (c *changes) hostEndpoint(h *v3.HostEndpoint) {
	if h.Spec.InterfaceName == "" && len(h.Spec.ExpectedIPs) > 1 {
		c.add(".spec.expectedIPs", "now selects every interface with one of the addresses, and not only the first; to keep one, set interfaceName")
	}
	if slices.ContainsFunc(h.Spec.Profiles, func(name string) bool { return name != model.AllowProfile }) {
		c.add(".spec.profiles", "now passes on the labels of namespaces and service accounts, and a missing profile denies; to allow, list only %s", model.AllowProfile)
	}
	if _, ok := h.Labels[model.LabelNamespace]; ok {
		c.add(".metadata.labels", "has %s, so that the policies of that namespace now select it; remove the label to prevent that", model.LabelNamespace)
	}
}

func (c *changes) policy(p *policy) {
	s := &p.spec
	allows := slices.ContainsFunc(p.rules(), func(r rule) bool { return r.Action == v3.Allow })
	switch {
	case s.DoNotTrack:
		c.add(".spec.doNotTrack", `no longer applies to a HostEndpoint "*", and forwarded packets that it allows are no longer tracked; name the interfaces, and allow the replies of pods`)
	case s.PreDNAT && allows:
		c.add(".spec.preDNAT", "an Allow rule now skips the host endpoint's other ingress policies; use Pass to keep them")
	}
	if s.ApplyOnForward && !s.DoNotTrack {
		c.add(".spec.applyOnForward", `on a HostEndpoint "*" the policy now also applies to pods' interfaces; allow the pools' addresses`)
	}
	if p.key.Namespace == "" && strings.TrimSpace(s.Selector) != "all()" {
		if field, ok := selectsHosts(s.NamespaceSelector, s.ServiceAccountSelector); ok {
			c.add(".spec"+field, `now also selects host endpoints; to exclude them, write "all() && (%s)"`, cmp.Or(s.NamespaceSelector, s.ServiceAccountSelector))
		}
	}
	for _, r := range p.rules() {
		for _, e := range r.entities() {
			c.notNets(r, e)
			c.selectors(p, e)
			if r.Protocol == nil && len(e.Ports)+len(e.NotPorts) > 0 {
				c.add(e.field, "has a named port without a protocol, for which the policy was refused; it is now applied")
			}
		}
	}
}

// selectsHosts reports whether a policy's selectors of namespaces and service accounts match an endpoint that has neither.
func selectsHosts(namespaces, accounts string) (field string, ok bool) {
	field = ".namespaceSelector"
	if namespaces == "" {
		field = ".serviceAccountSelector"
	}
	open := func(text string) bool { return text == "" || matchesUnlabelled(text, false) }
	return field, namespaces+accounts != "" && open(namespaces) && open(accounts)
}

// matchesUnlabelled reports whether a selector matches an object without labels. all is the value of all().
func matchesUnlabelled(text string, all bool) bool {
	s, err := selector.Parse(text)
	if err != nil || s.NamesGlobal() {
		return false
	}
	if !all {
		s = s.Rewrite("", selector.Not(selector.All()), selector.All())
	}
	return s.Matches(nil)
}

func (c *changes) notNets(r rule, e entity) {
	for _, version := range []int{4, 6} {
		if lacksFamily(e.NotNets, version) && matchedFamily(r.Rule, version) {
			c.add(e.field+".notNets", "has no IPv%d network, so the rule no longer matches IPv%[1]d; if it should, add a rule with ipVersion: %[1]d", version)
		}
	}
}

// lacksFamily reports whether a list has networks, but none of the IP version.
func lacksFamily(nets []string, version int) bool {
	return len(nets) > 0 && !slices.ContainsFunc(nets, func(n string) bool { return strings.Contains(n, ":") == (version == 6) })
}

// matchedFamily reports whether the fields beside notNets admit the IP version.
func matchedFamily(r *v3.Rule, version int) bool {
	otherICMP := map[int]string{4: "ICMPv6", 6: "ICMP"}[version]
	switch {
	case r.IPVersion != nil && *r.IPVersion != version:
		return false
	case r.Protocol != nil && strings.EqualFold(r.Protocol.String(), otherICMP):
		return false
	}
	return !lacksFamily(r.Source.Nets, version) && !lacksFamily(r.Destination.Nets, version)
}

func (c *changes) selectors(p *policy, e entity) {
	var accounts v3.ServiceAccountMatch
	if e.ServiceAccounts != nil {
		accounts = *e.ServiceAccounts
	}
	selects := e.Selector+e.NamespaceSelector+accounts.Selector != "" || len(accounts.Names) > 0 || p.key.Namespace != ""
	if e.NotSelector != "" && selects {
		c.add(e.field+".notSelector", "now excludes objects and not their addresses, which matters if a network set contains a pod's address; exclude addresses with notNets")
	}
	if len(accounts.Names) > 0 {
		return
	}
	if e.NamespaceSelector != "" && matchesUnlabelled(e.NamespaceSelector, false) {
		c.add(e.field+".namespaceSelector", `now also matches host endpoints and GlobalNetworkSets; to exclude them, write "all() && (%s)"`, e.NamespaceSelector)
	}
	if accounts.Selector != "" && matchesUnlabelled(accounts.Selector, true) {
		c.add(e.field+".serviceAccounts.selector", `now also matches host endpoints and network sets; to exclude them, write "has(projectcalico.org/name) && (%s)"`, accounts.Selector)
	}
}
