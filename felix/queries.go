package felix

import (
	"context"
	"net/netip"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// AddHandlers sets the status server's handlers of the dataplane's diagnostic queries, and extends that of /service.
func (d *Dataplane) AddHandlers(to *status.Config) {
	d.diag.AddHandlers(to)
	for _, f := range features.All[features.Commanded](d.features.List()) {
		f.AddHandlers(to)
	}
}

// FlowSources returns the applied policy and the denied packets, for flow records.
func (d *Dataplane) FlowSources() (*enforce.Enforcer, *denied.Listener) {
	return d.policy, d.diag.Listener()
}

// SourceGrants returns the pods that may send from IPv4 addresses that are not routed to them.
func (d *Dataplane) SourceGrants() enforce.SourceGrants { return d.policy.SourceGrants() }

// RoutePrefixes returns the prefixes of the route table that match a query.
func (d *Dataplane) RoutePrefixes(q model.RouteQuery) []netip.Prefix { return d.routes.Prefixes(q) }

// ExplainRoute returns the state of a prefix in the route table, or nil.
func (d *Dataplane) ExplainRoute(p netip.Prefix) *model.KernelRoute { return d.routes.Explain(p) }

// ListRoutes returns at most limit routes, and the number of omitted routes.
func (d *Dataplane) ListRoutes(limit int) ([]model.TableRoute, int) { return d.routes.List(limit) }

// HasKubeProxyRules reports whether the kernel has kube-proxy's rules of one family.
func HasKubeProxyRules(ctx context.Context, v6 bool) (bool, error) {
	return firewall.HasKubeProxyRules(ctx, v6)
}
