package felix

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// agent is the rest of the agent, as the features and the diagnostics use it. Their interfaces describe its methods.
// It finds a part at each call, because some parts are built after their users.
type agent struct {
	*Consumers
	d *Dataplane

	mu     sync.Mutex
	exempt map[string]bool // the features that use numbers.ExemptMark
}

func (a *agent) Snapshot() *model.Snapshot          { return a.d.Snapshot() }
func (a *agent) Features() []features.Feature       { return a.d.features.List() }
func (a *agent) Endpoints() []model.Endpoint        { return a.d.cfg.IPAM.Endpoints() }
func (a *agent) Uplinks() []string                  { return a.d.links.Names() }
func (a *agent) Addresses() map[string][]netip.Addr { return a.d.links.Addresses() }
func (a *agent) Guards() [2]model.EncapGuard        { return a.d.filter.Guards() }
func (a *agent) HostInterfaces() ([]string, bool)   { return a.d.policy.HostInterfaces() }
func (a *agent) SetTunnelPorts(ports []uint16)      { a.d.policy.SetTunnelPorts(ports) }
func (a *agent) ReconsiderCut(addr netip.Addr)      { a.d.policy.ReconsiderCut(addr) }
func (a *agent) Resume()                            { a.d.policy.Resume() }
func (a *agent) FlushOffload()                      { a.d.offload.Flush() }
func (a *agent) RequestAddresses(t []model.Tunnel)  { a.d.addresses.of(byWireGuard)(t) }

func (a *agent) EncryptsInUserspace() bool {
	return wireguard.InUserspace(&a.Snapshot().Felix.WireGuard)
}

func (a *agent) SetPodRoute(key model.AttachmentKey, r migration.Route) {
	a.d.workloads.SetRoute(key, r)
	a.d.policy.SetStandby(key, r.Standby)
}

func (a *agent) FiltersForwarding() bool {
	return slices.ContainsFunc(a.d.policy.Endpoints(), func(ep policy.Endpoint) bool {
		return ep.Interface == "*" && len(ep.ForwardIngress.Tiers) > 0
	})
}

func (a *agent) Exempt(feature string, on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if on {
		a.exempt[feature] = true
	} else {
		delete(a.exempt, feature)
	}
	var mark uint32
	if len(a.exempt) > 0 {
		mark = numbers.ExemptMark
	}
	a.d.filter.SetExemptMark(mark)
	a.d.policy.SetExemptMark(mark)
}

// ProbeSize returns the uplinks' MTU. If the pods have a configured MTU, the fabric may carry less, and that applies.
func (a *agent) ProbeSize() int {
	config := &a.Snapshot().Felix
	devices := config.WireGuard.Devices
	if config.TunnelMTU != [model.Tunnels]int{} || devices[0].MTU != 0 || devices[1].MTU != 0 {
		return a.d.PodMTU()
	}
	return a.d.links.MTU()
}
