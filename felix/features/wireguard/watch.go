package wireguard

import (
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/numbers"
)

// watcher requests a resync when the devices, their routes or the routing rules may have changed (I5). The kernel does
// not report changes of a device's key or peers.
type watcher struct {
	drift.Watcher
	devices [2]string
	// foreignRule is called when another program adds or removes a routing rule. It must not block.
	foreignRule func()
	routing     *rtnl.Conn // nil while stopped
}

// start subscribes, unless it has done so for these devices.
func (w *watcher) start(devices [2]string) (err error) {
	if w.routing == nil {
		if w.routing, err = rtnl.Open(); err != nil {
			return err
		}
	}
	if devices != w.devices {
		w.Stop()
		w.devices = devices
	}
	return w.Start()
}

func (w *watcher) stop() {
	w.Stop()
	if w.routing != nil {
		w.routing.Close()
		w.routing = nil
	}
}

func (w *watcher) concerns(c drift.Change) bool {
	switch {
	case c.Kind == drift.Rule && c.Protocol != numbers.RouteProtocol:
		w.foreignRule()
		return false
	case c.Kind == drift.Route, c.Kind == drift.Rule:
		return w.routing.Damages(scope(0), c)
	case c.Link == "" || c.OfPod():
		return c.Kind == drift.Lost
	}
	return c.ReversePathOn || slices.Contains(w.devices[:], c.Link) // see checkReversePathByMark
}
