package felix

import (
	"maps"
	"net/netip"

	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

// Supersede removes the routes of a pod whose persistent addresses went to another pod while this node was fenced.
func (d *Dataplane) Supersede(key model.AttachmentKey) {
	d.migrations.Detach(key)
	d.agent.SetPodRoute(key, migration.Route{Standby: true})
	if err := d.cfg.Holders.SetStandby(key, true); err != nil {
		d.cfg.Log.Warn("cannot record a superseded pod; the next agent routes to it until it has read the blocks", "error", err)
	}
}

// AdoptMachine applies the Owner and Standby that IPAM has recovered for a running pod, after a downgrade.
func (d *Dataplane) AdoptMachine(ep model.Endpoint) {
	if ep.Standby {
		d.agent.SetPodRoute(ep.Key, migration.Route{Standby: true})
	}
	d.migrations.Attach(ep)
}

// SetSharedKey sets the key that authenticates link probes and the transfers of live migrations.
func (d *Dataplane) SetSharedKey(key []byte) {
	d.sharedKey.Store(&key)
	d.prober.SetKey(key)
}

func (d *Dataplane) currentKey() []byte {
	if key := d.sharedKey.Load(); key != nil {
		return *key
	}
	return nil
}

// SetRoute changes the routes of a migrating virtual machine's pod.
func (w *workloads) SetRoute(key model.AttachmentKey, r migration.Route) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ep, ok := w.endpoints[key]
	if !ok {
		return
	}
	if ep.Standby != r.Standby {
		stale := dataplane.Prefixes(dataplane.WorkloadRoutes(ep))
		ep.Standby = r.Standby
		w.endpoints[key] = ep
		w.cfg.Routes.Update(model.OwnerWorkload, model.RouteUpdate{Set: dataplane.WorkloadRoutes(ep), Delete: stale})
	}
	w.migrating[key] = r
	// In this order, a host route is never advertised with the normal preference in between.
	if r.Preference == "" {
		w.findOutside()
		w.publishPreferences()
	} else {
		w.publishPreferences()
		w.findOutside()
	}
}

// isStandby returns the current value of ep.Standby. A repeated ADD may have read the journal before the switch.
// mu is held.
func (w *workloads) isStandby(ep model.Endpoint) bool {
	if r, ok := w.migrating[ep.Key]; ok {
		return r.Standby
	}
	return ep.Standby
}

// hostRoutes returns the addresses of a pod that other nodes do not find by this node's blocks. mu is held.
func (w *workloads) hostRoutes(ep model.Endpoint) []netip.Addr {
	switch r := w.migrating[ep.Key]; {
	case r.Withdrawn:
		return nil
	case r.Preference != "": // an own block may still lend the addresses to the other node
		return ep.Addresses
	}
	return dataplane.Outside(w.advertised, ep)
}

// preference returns that of a pod's host routes, or "" for an ordinary pod or one without such routes. mu is held.
func (w *workloads) preference(ep model.Endpoint) model.Preference {
	r := w.migrating[ep.Key]
	routed := ep.Wired() && !ep.Standby && !r.Withdrawn
	if r.Preference == "" && ep.Owner.Kind != "" && routed {
		return model.PreferenceLow
	}
	return r.Preference
}

// publishPreferences is called with mu held.
func (w *workloads) publishPreferences() {
	all := map[netip.Addr]model.Preference{}
	for _, ep := range w.endpoints {
		preference := w.preference(ep)
		if preference == "" {
			continue
		}
		for _, addr := range ep.Addresses {
			all[addr] = preference
		}
	}
	if !maps.Equal(all, w.preferences) {
		w.preferences = all
		w.cfg.Preferences(all)
	}
}
