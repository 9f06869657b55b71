package fleet

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

var _ explain.Advertiser = (*Fleet)(nil)

// Advertisements queries every node for its routes that cover an address.
func (f *Fleet) Advertisements(ctx context.Context, a netip.Addr) (explain.Advertisements, error) {
	out := explain.Advertisements{Routes: map[string][]model.RouteReasons{}, Unreachable: map[string]string{}, NodeAddresses: map[netip.Addr]bool{}}
	lists, unreachable, err := QueryAll[status.RouteList](ctx, f, "--json", "routes", a.String())
	if err != nil {
		return out, withRBACHint(err)
	}
	for _, u := range unreachable {
		out.Unreachable[u.Node] = u.Why
	}
	for node, list := range lists {
		if out.Routes[node] = list.Routes; list.Incomplete != "" {
			out.Unreachable[node] = list.Incomplete
		}
	}
	nodes, err := f.clients.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return out, withRBACHint(fmt.Errorf("list nodes: %w", err))
	}
	for i := range nodes.Items {
		for _, address := range addresses(&nodes.Items[i]) {
			out.NodeAddresses[address] = true
		}
	}
	return out, nil
}

// WhyNotAdvertised returns the Service that has an address, and each node's reason for not advertising it.
func (f *Fleet) WhyNotAdvertised(ctx context.Context, a netip.Addr) (service string, reasons map[string]string) {
	if service = f.serviceAt(ctx, a); service == "" {
		return "", nil
	}
	reasons = map[string]string{}
	all, _, _ := QueryAll[[]model.ServiceRoute](ctx, f, "--json", "service", service) // Advertisements has reported the failures
	for node, routes := range all {
		for _, r := range routes {
			if (r.Address == a || !r.Address.IsValid()) && slices.Contains(r.Nodes, node) {
				reasons[node] = r.Why
			}
		}
	}
	return service, reasons
}

// serviceAt returns the NAMESPACE/NAME of a Service that has an address, or "". It tries the IPAMBlocks first, because
// an older deploy/operator.yaml does not allow listing Services.
func (f *Fleet) serviceAt(ctx context.Context, a netip.Addr) string {
	blocks, _ := f.Blocks(ctx) // on failure the Services remain
	for i := range blocks {
		if cidr, err := netip.ParsePrefix(blocks[i].Spec.CIDR); err == nil && cidr.Contains(a) {
			if owner := ownerOf(&blocks[i].Spec, cidr.Addr(), a); owner["service"] != "" {
				return owner["namespace"] + "/" + owner["service"]
			}
		}
	}
	list, err := f.clients.Core.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return ""
	}
	for i := range list.Items {
		if s := &list.Items[i]; slices.Contains(externalAddresses(s), a) || slices.Contains(s.Spec.ClusterIPs, a.String()) {
			return s.Namespace + "/" + s.Name
		}
	}
	return ""
}
