package policy

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// ExplainPeer describes the peer of a rule, which is its source for ingress and its destination for egress. selects has
// the rule's selectors and networks as the user wrote them. mismatch names the labels or the exception because of which
// they do not select addr. Both are empty if the peer has neither. The cost is linear in the number of endpoints.
func (e *Engine) ExplainPeer(chain ChainID, index int, addr netip.Addr) (selects, mismatch string) {
	p := e.policies[chain.Policy]
	if p == nil || p.shown == nil || index >= len(p.shown.rules[chain.Direction]) {
		return "", ""
	}
	rule := &p.shown.rules[chain.Direction][index]
	peer := &rule.src
	if chain.Direction == Egress {
		peer = &rule.dst
	}
	if peer.written == nil {
		return "", ""
	}
	excepted := describeException(peer.written.NotNets, addr)
	if len(peer.in)+len(peer.notIn) == 0 {
		return describeNetworks(peer.written), excepted
	}
	selects = describePeer(chain.Policy, peer.written)
	if excepted != "" {
		return selects, excepted
	}
	name, g := e.addressOwner(addr, chain.Policy.Kind, peer.written.NodeSelector != "")
	if g == nil {
		return selects, fmt.Sprintf("this node has no labels for %s", addr)
	}
	return selects, peer.mismatch(name, g)
}

// WrittenIndex converts a Rule.Index to the index of the rule in the user's object. They differ in Kubernetes policies,
// where one rule becomes a rule for each peer and protocol.
func (e *Engine) WrittenIndex(chain ChainID, index int) int {
	p := e.policies[chain.Policy]
	if p == nil || p.shown == nil || index >= len(p.shown.rules[chain.Direction]) {
		return index
	}
	return p.shown.rules[chain.Direction][index].written
}

// Label returns the value of an endpoint's label, or "".
func (e *Engine) Label(id model.PolicyEndpointID, key string) (value string) {
	if ep := e.endpoints[id]; ep != nil && ep.item.group != nil {
		value, _ = ep.item.group.Get(key)
	}
	return value
}

// describePeer formats the selectors and networks of one end of a rule.
func describePeer(id model.PolicyID, r *model.EntityRule) string {
	with := func(noun, text string) string {
		if text = userNotation(id.Kind, text); text == "" {
			return "all " + noun
		}
		return noun + " with " + text
	}
	if r.NodeSelector != "" {
		return with("nodes", r.NodeSelector)
	}
	out := with("endpoints", r.Selector)
	if id.Kind.PodsOnly() {
		out = with("pods", r.Selector)
	}
	switch {
	case r.NamespaceSelector != "":
		out += " in " + with("namespaces", r.NamespaceSelector)
	case id.Namespace != "":
		out += " in namespace " + id.Namespace
	}
	if len(r.ServiceAccounts) > 0 {
		out += " with service account " + strings.Join(r.ServiceAccounts, " or ")
	}
	if r.ServiceAccountSelector != "" {
		out += " of " + with("service accounts", r.ServiceAccountSelector)
	}
	if len(r.Nets) > 0 {
		out += " within " + listPrefixes(r.Nets)
	}
	if len(r.NotNets) > 0 {
		out += " outside " + listPrefixes(r.NotNets)
	}
	if r.NotSelector != "" {
		out += " except " + with("endpoints", r.NotSelector)
	}
	return out
}

// describeNetworks formats an end of a rule that has only networks. The compiled form is not used, because one exception
// splits a network into as many prefixes as their lengths differ.
func describeNetworks(r *model.EntityRule) string {
	out := cmp.Or(listPrefixes(r.Nets), "all addresses")
	if len(r.NotNets) > 0 {
		out += " except " + listPrefixes(r.NotNets)
	}
	return out
}

// describeException names the exception that contains addr, or returns "".
func describeException(exceptions []netip.Prefix, addr netip.Addr) string {
	for _, p := range exceptions {
		if p.Contains(addr) {
			return fmt.Sprintf("%s is in the exception %s", addr, p)
		}
	}
	return ""
}

// maxListedPrefixes limits the prefixes of one list in a description.
const maxListedPrefixes = 8

func listPrefixes(prefixes []netip.Prefix) string {
	var texts []string
	for _, p := range prefixes[:min(len(prefixes), maxListedPrefixes)] {
		texts = append(texts, p.String())
	}
	out := strings.Join(texts, ", ")
	if more := len(prefixes) - len(texts); more > 0 {
		out += fmt.Sprintf(" and %d more", more)
	}
	return out
}

// userNotation returns a selector in the notation of its policy's API. internal/datastore/watch translates Kubernetes label
// selectors to Calico's syntax, so they are translated back. Calico's selectors are returned unchanged.
func userNotation(kind model.PolicyKind, text string) string {
	if !kind.PodsOnly() {
		return text
	}
	if s, err := selector.Parse(text); err == nil {
		if kubectl, ok := s.Kubectl(); ok {
			return kubectl
		}
	}
	return text
}

// addressOwner returns the name and labels of the object that has addr: a node if nodes is set, otherwise an endpoint
// or, if the policy kind can select one, a network set. Among several it returns the first by name. g is nil if none.
func (e *Engine) addressOwner(addr netip.Addr, kind model.PolicyKind, nodes bool) (name string, g *group) {
	consider := func(id fmt.Stringer, it *item) {
		owns := slices.ContainsFunc(it.prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
		if owns && it.group != nil && (g == nil || id.String() < name) {
			name, g = id.String(), it.group
		}
	}
	if nodes {
		for node, it := range e.nodeItems {
			consider(model.Object{Kind: "Node", Name: node}, it)
		}
		return name, g
	}
	for id, ep := range e.endpoints {
		consider(id, &ep.item)
	}
	if g == nil && !kind.PodsOnly() {
		for id, it := range e.netsets {
			consider(id, it)
		}
	}
	return name, g
}

// mismatch describes the labels because of which the peer's selectors reject the object with the given name.
func (p *peerForm) mismatch(name string, g *group) string {
	var facts []string
	add := func(sets []setForm, mustMatch bool) {
		for _, set := range sets {
			if set.selector == nil || set.selector.MatchesLabels(g) == mustMatch {
				continue
			}
			for _, key := range set.selector.DecidingKeys(g) {
				if fact := describeLabel(name, g, key); !slices.Contains(facts, fact) {
					facts = append(facts, fact)
				}
			}
		}
	}
	add(p.in, true)
	add(p.notIn, false)
	return strings.Join(facts, " and ")
}

// describeLabel reports the value of one label of an object. It translates the labels that the engine adds back to the
// namespace or service account that they come from.
func describeLabel(name string, g *group, key string) string {
	value, present := g.Get(key)
	ofNamespace, ofAccount := strings.HasPrefix(key, namespacePrefix), strings.HasPrefix(key, accountPrefix)
	switch {
	case (key == labelNamespace || ofNamespace) && g.namespace == "":
		return name + " has no namespace"
	case (key == labelAccount || ofAccount) && g.account == "":
		return name + " has no service account"
	case key == labelOrchestrator && !present:
		return name + " is not a pod"
	case key == labelNamespace:
		return name + " is in namespace " + value
	case key == labelAccount:
		return name + " has service account " + value
	case ofNamespace:
		name, key = "Namespace "+g.namespace, strings.TrimPrefix(key, namespacePrefix)
	case ofAccount:
		name, key = "ServiceAccount "+g.namespace+"/"+g.account, strings.TrimPrefix(key, accountPrefix)
	}
	if !present {
		return name + " has no label " + key
	}
	return name + " has the label " + key + "=" + value
}
