package felix

import (
	"context"
	"net/netip"

	"github.com/causeway-net/causeway/felix/egress"
	"github.com/causeway-net/causeway/internal/model"
)

func (d *Dataplane) buildEgress() {
	cfg := &d.cfg
	d.egress = egress.New(egress.Config{
		Log: cfg.Log, Node: cfg.Node, HasPods: cfg.Datastore.HasPods(), Takeover: cfg.Takeover, ProcSys: cfg.ProcSys, Resync: cfg.Resync,
		Holds: func(holds []model.EgressHold) { d.to.BGP.SetEgress(holds) }, Reselected: d.offload.Flush,
		PublishPorts: func(claim string) error { return d.to.EgressPorts(claim) },
		Unadvertised: func(addr netip.Addr) string {
			if d.to.Unadvertised == nil {
				return ""
			}
			return d.to.Unadvertised(addr)
		},
		Exempt: func(mark uint32) { d.setExemption(&d.exemptions.egress, mark != 0) },
	})
}

// SetEgress applies an update of the pods' egress selections, and of the clients of this node's egress addresses.
func (d *Dataplane) SetEgress(u *model.EgressUpdate) { d.egress.Update(u) }

// ExplainEgress returns how this node sends the packets of a connection that a local pod opens.
func (h diagHost) ExplainEgress(from, to netip.Addr) egress.Path { return h.egress.Explain(from, to) }

// EgressAccepts reports whether this node holds an egress address, and whether it translates a source to it.
func (h diagHost) EgressAccepts(from, addr netip.Addr) (held, accepted bool) {
	return h.egress.Accepts(from, addr)
}

// EgressAlias returns the source that this holder sees in the connections of a client.
func (h diagHost) EgressAlias(from, addr netip.Addr) netip.Addr { return h.egress.Alias(from, addr) }

// podRules adds the rules of egress addresses to a pod's policy, so that both precede the pod's routes.
type podRules struct {
	enforcer
	egress *egress.Egress
}

func (r podRules) Restore(eps ...model.Endpoint) {
	r.egress.Restore(eps...)
	r.enforcer.Restore(eps...)
}

func (r podRules) Recovering(on bool) {
	r.egress.Recovering(on)
	r.enforcer.Recovering(on)
}

// Attach begins with egress addresses: a pod needs no route to send, so its packets can leave once policy permits them.
func (r podRules) Attach(ctx context.Context, ep model.Endpoint) error {
	if err := r.egress.Attach(ctx, ep); err != nil {
		return err
	}
	return r.enforcer.Attach(ctx, ep)
}

func (r podRules) Detach(ep model.Endpoint) {
	r.enforcer.Detach(ep)
	r.egress.Detach(ep)
}
