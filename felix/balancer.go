package felix

import (
	"slices"

	"github.com/causeway-net/causeway/felix/balancer"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

func (d *Dataplane) buildBalancer() {
	cfg := &d.cfg
	d.balancer = balancer.New(balancer.Config{
		Log: cfg.Log, Node: cfg.Node, ProcSys: cfg.ProcSys, Resync: cfg.Resync, Takeover: cfg.Takeover,
		HostEndpoints: d.policy.HostInterfaces,
		Exempt:        func(on bool) { d.setExemption(&d.exemptions.balancer, on) },
	})
}

// balancerWarnings adds a warning if this node has forward policies, which do not see the packets that it passes on. A
// HostEndpoint for the tunnel shows that the operator has considered them.
func (d *Dataplane) balancerWarnings() []string {
	out := d.balancer.Warnings()
	if !d.Snapshot().BGP.Balancer.Enabled() {
		return out
	}
	interfaces, _ := d.policy.HostInterfaces()
	filters := func(ep policy.Endpoint) bool { return ep.Interface == "*" && len(ep.ForwardIngress.Tiers) > 0 }
	if !slices.Contains(interfaces, model.BalancerDevice) && slices.ContainsFunc(d.policy.Endpoints(), filters) {
		out = append(out, "balancer: this node's applyOnForward policies do not filter the clients of other nodes' pods; use preDNAT, "+
			"or apply them on all nodes, each with a HostEndpoint for "+model.BalancerDevice)
	}
	return out
}

// BalancerFailed reports whether the routers should avoid this node for the balanced addresses.
func (d *Dataplane) BalancerFailed() bool { return d.balancer.Failed() }

// SetService sets a Service, or deletes it if svc is nil.
func (d *Dataplane) SetService(id model.ServiceID, svc *model.Service) {
	d.balancer.SetService(id, svc)
	d.to.Services.SetService(id, svc)
}

// ServicesInSync is called when all Services were read. The consumer is notified when the balancer has its rules.
func (d *Dataplane) ServicesInSync() { d.balancer.ServicesInSync(d.to.Services.ServicesInSync) }
