// Package egress validates an EgressGateway and selects the nodes that hold its addresses. It is pure. The controller
// uses it in Kubernetes, and each agent uses it with a directory datastore.
package egress

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	defaultLabel = "projectcalico.org/egw"
	maxReplicas  = 64
)

// Labels returns the labels that clients select. The caller must not change them.
func Labels(g *api.EgressGateway) map[string]string {
	if own := g.Spec.Template.Metadata.Labels; len(own) > 0 {
		return own
	}
	return map[string]string{defaultLabel: g.Name}
}

// NodesPerAddress returns the wanted number of holders of each address.
func NodesPerAddress(g *api.EgressGateway) int {
	if n := g.Spec.NodesPerAddress; n != nil {
		return min(max(int(*n), 1), model.MaxEgressHolders)
	}
	return 2
}

// Replicas returns the wanted number of addresses of one family, including the fixed ones.
func Replicas(g *api.EgressGateway, v6 bool) int {
	if n := g.Spec.Replicas; n != nil {
		return int(*n)
	}
	return max(1, count(Fixed(g), v6))
}

func count(addrs []netip.Addr, v6 bool) int {
	n := 0
	for _, a := range addrs {
		if a.Is6() == v6 {
			n++
		}
	}
	return n
}

// Fixed returns the valid entries of spec.addresses, sorted.
func Fixed(g *api.EgressGateway) []netip.Addr {
	var out []netip.Addr
	for _, text := range g.Spec.Addresses {
		if a, ok := parseAddr(text); ok {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

func parseAddr(text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(text)
	return a, err == nil && a.IsGlobalUnicast() && !a.Is4In6() && a.Zone() == ""
}

// Names reports whether an entry of spec.ipPools refers to the IPPool with this name and CIDR.
func Names(ref api.Pool, name string, cidr netip.Prefix) bool {
	if ref.CIDR == "" {
		return ref.Name == name
	}
	p, err := netip.ParsePrefix(ref.CIDR)
	return err == nil && p.Masked() == cidr && (ref.Name == "" || ref.Name == name)
}

// Validate returns the first error in the spec. The error names the field and the remedy, but not the object.
func Validate(g *api.EgressGateway) error {
	s := &g.Spec
	switch {
	case len(s.IPPools) == 0:
		return errors.New("spec.ipPools is empty; name an IPPool")
	case s.Replicas != nil && (*s.Replicas < 0 || *s.Replicas > maxReplicas):
		return fmt.Errorf("spec.replicas is %d; use 0 to %d", *s.Replicas, maxReplicas)
	case s.NodesPerAddress != nil && int(*s.NodesPerAddress) != NodesPerAddress(g):
		return fmt.Errorf("spec.nodesPerAddress is %d; use 1 to %d", *s.NodesPerAddress, model.MaxEgressHolders)
	case len(s.ExternalNetworks) > 0:
		return errors.New("spec.externalNetworks: Causeway has no external networks and uses the main routing table of the nodes; remove the field")
	case s.AWS != nil:
		return errors.New("spec.aws: Causeway advertises egress addresses by BGP and has no AWS integration; remove the field")
	}
	for i, p := range s.IPPools {
		if p == (api.Pool{}) {
			return fmt.Errorf("spec.ipPools[%d] is empty; set name or cidr", i)
		}
		if _, err := netip.ParsePrefix(p.CIDR); p.CIDR != "" && err != nil {
			return fmt.Errorf("spec.ipPools[%d].cidr: %q is not a CIDR; use the CIDR of an IPPool", i, p.CIDR)
		}
	}
	for i, text := range s.Addresses {
		if _, ok := parseAddr(text); !ok {
			return fmt.Errorf("spec.addresses[%d]: %q is not a unicast IP address; write an address of the pool without a prefix length", i, text)
		}
	}
	fixed := Fixed(g)
	if n := max(count(fixed, false), count(fixed, true)); s.Replicas != nil && int(*s.Replicas) < n {
		return fmt.Errorf("spec.replicas is %d, but spec.addresses has %d addresses of one family; raise or remove spec.replicas", *s.Replicas, n)
	}
	if _, err := selector.Parse(s.ClientNamespaceSelector); err != nil {
		return fmt.Errorf("spec.clientNamespaceSelector: %w", err)
	}
	if _, err := labels.ValidatedSelectorFromSet(s.Template.Metadata.Labels); err != nil {
		return fmt.Errorf("spec.template.metadata.labels: %w", err)
	}
	_, err := newPlacement(g)
	return err
}

// Ignored returns the paths of the fields that are set and have no effect, sorted. They describe Calico Enterprise's
// gateway pods.
func Ignored(g *api.EgressGateway) []string {
	pod := &g.Spec.Template.Spec
	set := map[string]bool{
		"spec.egressGatewayFailureDetection":               g.Spec.EgressGatewayFailureDetection != nil,
		"spec.logSeverity":                                 g.Spec.LogSeverity != "",
		"spec.template.spec.affinity.podAffinity":          pod.Affinity != nil && pod.Affinity.PodAffinity != nil,
		"spec.template.spec.affinity.podAntiAffinity":      pod.Affinity != nil && pod.Affinity.PodAntiAffinity != nil,
		"spec.template.spec.containers":                    len(pod.Containers) > 0,
		"spec.template.spec.initContainers":                len(pod.InitContainers) > 0,
		"spec.template.spec.priorityClassName":             pod.PriorityClassName != "",
		"spec.template.spec.terminationGracePeriodSeconds": pod.TerminationGracePeriodSeconds != nil,
		"spec.template.spec.tolerations":                   len(pod.Tolerations) > 0,
	}
	maps.DeleteFunc(set, func(_ string, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(set))
}
