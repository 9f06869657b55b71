package wireguard

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// watcher requests a resync when the devices, their routes or the routing rules may have changed (I5). The kernel does
// not report changes of a device's key or peers.
type watcher struct {
	drift.Watcher
	devices [2]string
	// foreignRule is called when another program adds or removes a routing rule. It must not block.
	foreignRule func()
	socket      *nlmsg.Socket // writes the routes, so that its port identifies their notifications; nil while stopped
}

// start subscribes, unless it has done so for these devices.
func (w *watcher) start(devices [2]string) (err error) {
	if w.socket == nil {
		if w.socket, err = openRoutes(); err != nil {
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
	w.socket.Close()
	w.socket = nil
}

func (w *watcher) concerns(c drift.Change) bool {
	switch {
	case c.Kind == drift.Route:
		return c.Table == routeTable && c.Port != w.socket.Port
	case c.Kind == drift.Rule:
		if c.Protocol != route.DefaultProtocol {
			w.foreignRule()
			return false
		}
		return c.Deleted && (c.Table == routeTable || c.Table == unix.RT_TABLE_MAIN)
	case c.Link == "" || c.OfPod():
		return c.Kind == drift.Lost
	}
	return c.ReversePathOn || slices.Contains(w.devices[:], c.Link) // see checkReversePathByMark
}

func openRoutes() (*nlmsg.Socket, error) {
	return nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 16, Read: 1 << 12})
}
