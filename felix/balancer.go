package felix

import (
	"github.com/causeway-net/causeway/felix/balancer"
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

// SetService sets a Service, or deletes it if svc is nil.
func (d *Dataplane) SetService(id model.ServiceID, svc *model.Service) {
	d.balancer.SetService(id, svc)
	d.to.Services.SetService(id, svc)
}

// ServicesInSync is called when all Services were read. The consumer is notified when the balancer has its rules.
func (d *Dataplane) ServicesInSync() { d.balancer.ServicesInSync(d.to.Services.ServicesInSync) }
