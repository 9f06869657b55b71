package felix

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/linkprobe"
	"github.com/causeway-net/causeway/internal/model"
)

// Sessions are the node's BGP sessions with routers.
type Sessions interface {
	Routers() []model.Router
	// LeaveRouters gives the paths of some sessions the lowest preference, in both directions.
	LeaveRouters([]netip.Addr)
}

func (d *Dataplane) buildProber() {
	d.prober = linkprobe.New(linkprobe.Config{
		Log: d.cfg.Log, Node: d.cfg.Node, File: d.cfg.RunDir.Path("left-uplink.json"), ProcSys: d.cfg.ProcSys, MTU: d.probeSize,
		NATFile: d.cfg.RunDir.Path("nat-uplinks.json"), Addresses: Host{d}.Addresses,
		Routers: func() []model.Router { return d.to.Sessions.Routers() },
		Leave:   func(sessions []netip.Addr) { d.to.Sessions.LeaveRouters(sessions) },
	})
}

// probeSize returns the uplinks' MTU. If the pods have a configured MTU, the fabric may carry less, and that applies.
func (d *Dataplane) probeSize() int {
	config := &d.Snapshot().Felix
	devices := config.WireGuard.Devices
	if config.TunnelMTU != [model.Tunnels]int{} || devices[0].MTU != 0 || devices[1].MTU != 0 {
		return d.PodMTU()
	}
	return d.links.MTU()
}

// SetSharedKey sets the key that authenticates link probes and the transfers of live migrations.
func (d *Dataplane) SetSharedKey(key []byte) {
	d.sharedKey.Store(&key)
	d.prober.SetKey(key)
}
