package diagnostics

import (
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// TestEndpointStatus checks that a pod has two paths, and that a host's paths are in evaluation order.
func TestEndpointStatus(t *testing.T) {
	id := policy.ChainID{Policy: model.PolicyID{Kind: model.PolicyGlobal, Name: "web"}}
	tiers := []policy.Tier{{Name: "default", Chains: []policy.ChainID{id}, End: policy.Deny}}
	pod := endpointStatus(&policy.Endpoint{
		ID: model.PolicyEndpointID{Namespace: "shop", Name: "web"}, Interface: "cali1", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")},
		Ingress: policy.Path{Tiers: tiers, Default: policy.Allow}, Egress: policy.Path{Default: policy.Allow},
	})
	if len(pod.Paths) != 2 || pod.Kind != "Pod" || pod.Paths[0].Tiers[0].End != "deny" || pod.Paths[0].Tiers[0].Policies[0] != id.Policy || pod.Paths[1].Default != "allow" {
		t.Errorf("pod %+v", pod)
	}
	host := endpointStatus(&policy.Endpoint{
		ID: model.PolicyEndpointID{Kind: model.EndpointHost, Name: "eth0"}, Interface: "eth0",
		PreDNAT: policy.Path{Tiers: tiers}, Ingress: policy.Path{Default: policy.Deny}, Egress: policy.Path{Default: policy.Deny},
		ForwardIngress: policy.Path{Default: policy.Allow}, ForwardEgress: policy.Path{Default: policy.Allow},
	})
	var places []string
	for _, p := range host.Paths {
		places = append(places, p.Place)
	}
	if want := []string{"pre-DNAT", "forward ingress", "ingress", "egress", "forward egress"}; host.Kind != "HostEndpoint" || !slices.Equal(places, want) || host.Paths[0].Default != "go on" {
		t.Errorf("host %+v", host)
	}
	if order(math.Inf(1)) != nil || *order(100) != 100 {
		t.Error("only an infinite order must be nil")
	}
}
