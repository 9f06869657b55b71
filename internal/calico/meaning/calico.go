package meaning

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// Difference is a deliberate difference from Calico 3.32. docs/reference/compatibility.md has the reasons.
type Difference struct {
	Problem, Remedy string
	// Avoidable is set if the remedy gives the object one meaning in both products.
	Avoidable bool
}

// The differences.
var (
	Loopback = Difference{
		Problem: `Calico applies a HostEndpoint "*" to the host's loopback traffic. Causeway allows that traffic.`,
		Remedy:  "To filter it, add a HostEndpoint for the interface lo, and allow the agent's and kube-proxy's health ports.",
	}
	LinkMessages = Difference{
		Problem: "Causeway's host endpoints always allow neighbour discovery, MLD, IGMP and path MTU errors, and BFD wherever BGP is a failsafe port.",
		Remedy:  "If these packets must be dropped, use the host's own firewall.",
	}
	InvalidAtPods = Difference{
		Problem: "In Causeway disableConntrackInvalidCheck applies only to host endpoints. The INVALID packets of pods are always dropped.",
		Remedy:  "Route both directions of a pod's connections through the pod's interface.",
	}
	ReservedLabels = Difference{
		Problem:   "Calico lets these NetworkSets pose as pods, or as members of another namespace or service account. Causeway ignores such labels.",
		Remedy:    "Remove the labels pcns.*, pcsa.* and projectcalico.org/*, and select the set by a label of its own.",
		Avoidable: true,
	}
	NamespacesPeer = Difference{
		Problem:   "In Calico the peer `namespaces` of a ClusterNetworkPolicy also matches network sets and host endpoints. In Causeway it matches only pods.",
		Remedy:    "Write the peer as `pods` with an empty podSelector, and list other addresses in `networks`.",
		Avoidable: true,
	}
	NodesPeer = Difference{
		Problem:   "Calico does not support the peer `nodes`: it skips an Accept rule, and any other rule denies everything. Causeway applies the rule.",
		Remedy:    "List the nodes' addresses in `networks`.",
		Avoidable: true,
	}
	ServiceNamespace = Difference{
		Problem:   "In Calico a Service without a namespace matches nothing. Causeway uses the policy's namespace.",
		Remedy:    "Set the namespace, or remove the rule.",
		Avoidable: true,
	}
	NumericPortProtocol = Difference{
		Problem:   "Felix ignores a whole HostEndpoint if the protocol of one of its ports is a number. Causeway enforces it.",
		Remedy:    "Write the protocol as TCP, UDP or SCTP, which makes Calico enforce it too, or delete the HostEndpoint.",
		Avoidable: true,
	}
	ThirdList = Difference{
		Problem:   "Felix ignores the third and fourth of a rule's lists of ports and nets, if each has several entries. Causeway applies all of them.",
		Remedy:    "Split the rule, so that at most two of these lists have several entries.",
		Avoidable: true,
	}
)

// Finding is a field that has a Difference.
type Finding struct {
	Difference
	Object model.Object
	Field  string
}

func (f Finding) String() string { return strings.TrimSuffix(f.Object.String()+": "+f.Field, ": ") }

// Differences returns the fields of a cluster's objects that Calico enforces differently.
func Differences(objects []metav1.Object) []Finding {
	d := differences{namespacedSets: slices.ContainsFunc(objects, inNamespace), globalSets: slices.ContainsFunc(objects, isGlobalSet)}
	for _, o := range objects {
		d.check(o)
	}
	return d.findings
}

type differences struct {
	findings       []Finding
	namespacedSets bool // some object is inNamespace
	globalSets     bool // some object isGlobalSet
}

func (d *differences) add(kind Difference, object model.Object, field string) {
	d.findings = append(d.findings, Finding{kind, object, field})
}

// inNamespace reports whether an object is a network set or a host endpoint that can have a namespace's labels.
func inNamespace(o metav1.Object) bool {
	switch o := o.(type) {
	case *v3.NetworkSet:
		return true
	case *v3.GlobalNetworkSet:
		return hasReservedLabel(o)
	case *v3.HostEndpoint:
		return hasReservedLabel(o) || slices.ContainsFunc(o.Spec.Profiles, namespaceProfile)
	}
	return false
}

// isGlobalSet reports whether an object has addresses that selectors match, and no namespace.
func isGlobalSet(o metav1.Object) bool {
	switch o.(type) {
	case *v3.GlobalNetworkSet, *v3.HostEndpoint:
		return true
	}
	return false
}

// matchesSets reports whether the peer `namespaces` can match more than pods in Calico. A selector that has only
// negations also matches the objects without a namespace.
func (d *differences) matchesSets(namespaces *metav1.LabelSelector) bool {
	if namespaces == nil {
		return false
	}
	s, err := metav1.LabelSelectorAsSelector(namespaces)
	onlyNegations := err == nil && !s.Empty() && s.Matches(labels.Set{})
	return d.namespacedSets || d.globalSets && onlyNegations
}

func (d *differences) check(o metav1.Object) {
	switch o := o.(type) {
	case *v3.HostEndpoint:
		d.checkHostEndpoint(o)
	case *v3.NetworkSet:
		if hasReservedLabel(o) {
			d.add(ReservedLabels, keyOf(v3.KindNetworkSet, o), ".metadata.labels")
		}
	case *v3.FelixConfiguration:
		if disabled := o.Spec.DisableConntrackInvalidCheck; disabled != nil && *disabled {
			d.add(InvalidAtPods, keyOf(v3.KindFelixConfiguration, o), ".spec.disableConntrackInvalidCheck")
		}
	case *cnpv1alpha2.ClusterNetworkPolicy:
		d.checkClusterPolicy(o)
	}
	p, _ := asPolicy(o)
	for _, r := range p.rules() {
		if matchBlocks(r.Rule) > 2 {
			d.add(ThirdList, p.key, r.field)
		}
		for _, e := range r.entities() {
			if e.Services != nil && e.Services.Namespace == "" {
				d.add(ServiceNamespace, p.key, e.field+".services")
			}
		}
	}
}

func (d *differences) checkHostEndpoint(h *v3.HostEndpoint) {
	key := keyOf(v3.KindHostEndpoint, h)
	d.add(LinkMessages, key, "")
	if h.Spec.InterfaceName == "*" {
		d.add(Loopback, key, "")
	}
	for i, p := range h.Spec.Ports {
		if p.Protocol.Type == intstr.Int {
			d.add(NumericPortProtocol, key, fmt.Sprintf(".spec.ports[%d].protocol", i))
		}
	}
}

func (d *differences) checkClusterPolicy(p *cnpv1alpha2.ClusterNetworkPolicy) {
	key := keyOf(string(model.PolicyCluster), p)
	for i, r := range p.Spec.Ingress {
		for j, peer := range r.From {
			if d.matchesSets(peer.Namespaces) {
				d.add(NamespacesPeer, key, fmt.Sprintf(".spec.ingress[%d].from[%d]", i, j))
			}
		}
	}
	for i, r := range p.Spec.Egress {
		for j, peer := range r.To {
			field := fmt.Sprintf(".spec.egress[%d].to[%d]", i, j)
			if d.matchesSets(peer.Namespaces) {
				d.add(NamespacesPeer, key, field)
			}
			if peer.Nodes != nil {
				d.add(NodesPeer, key, field)
			}
		}
	}
}

// matchBlocks counts the lists that Felix cannot match with one rule of the kernel. It evaluates them with two mark
// bits, and does not clear the second bit between lists (felix/rules/policy.go, matchBlockBuilder).
func matchBlocks(r *v3.Rule) int {
	n := 0
	for _, e := range []*v3.EntityRule{&r.Source, &r.Destination} {
		if len(e.Nets) > 1 {
			n++
		}
		if portMatches(e.Ports) > 1 {
			n++
		}
	}
	return n
}

// multiportSlots is the number of ports in one multiport match. A range takes two.
const multiportSlots = 15

// portMatches returns the number of kernel matches for a list of ports. Each name is a set of its own.
func portMatches(ports []v3.Port) int {
	names, slots := 0, 0
	for _, p := range ports {
		text := p.String()
		switch {
		case strings.Contains(text, ":"):
			slots += 2
		case strings.Trim(text, "0123456789") == "":
			slots++
		default:
			names++
		}
	}
	return names + (slots+multiportSlots-1)/multiportSlots
}

func namespaceProfile(name string) bool { return strings.HasPrefix(name, model.NamespaceProfilePrefix) }
