package server

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/kernel/drift"
)

// mendDelay batches the notifications of a link, and keeps its check out of the ADD that causes them.
const mendDelay = 100 * time.Millisecond

// changedLinks collects the pods' links that the kernel has reported.
type changedLinks struct {
	mu    sync.Mutex
	names map[string]bool
	all   bool // notifications were lost
}

// add reports whether the change needs a check.
func (l *changedLinks) add(c drift.Change) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.Kind == drift.Route:
		return c.Deleted && c.Protocol == veth.GatewayProtocol
	case c.Kind == drift.Lost:
		l.all = true
	case c.Kind == drift.Link && c.Deleted || !c.OfPod():
		return false
	default:
		l.names[c.Link] = true
	}
	return true
}

func (l *changedLinks) take() (names map[string]bool, all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	names, all = l.names, l.all
	l.names, l.all = map[string]bool{}, false
	return names, all
}

// keepLinks reverts external changes of the host end of the pods' links, after the kernel's notification and at each
// resync (I5). It leaves the pod's end alone.
func (s *Server) keepLinks(ctx context.Context) {
	changed, due := changedLinks{names: map[string]bool{}, all: true}, time.NewTimer(0)
	w := drift.Watcher{
		Log: s.Log, Kinds: drift.Link | drift.Address | drift.Sysctl | drift.Route, MainProtocol: veth.GatewayProtocol,
		Concerns: changed.add, Repair: func() { due.Reset(mendDelay) },
	}
	defer w.Stop()
	for resync := time.Tick(s.Resync); ; {
		select {
		case <-ctx.Done():
			return
		case <-resync:
			changed.add(drift.Change{Kind: drift.Lost})
		case <-s.grantsChanged():
			changed.add(drift.Change{Kind: drift.Lost})
		case <-due.C:
		}
		if err := w.Enable(!s.ResyncOnly); err != nil {
			s.Log.Warn("repairs of the pods' links wait for the resync", "error", err)
		}
		names, all := changed.take()
		s.mendLinks(ctx, names, all)
	}
}

func (s *Server) mendLinks(ctx context.Context, names map[string]bool, all bool) {
	if err := s.wirer.RouteGateway(); err != nil {
		s.Log.Error("pods without a static neighbour may not reach their gateway", "error", err)
	}
	var owned map[string]veth.Owner
	var err error
	if all {
		owned, err = s.wirer.Owned()
	} else {
		owned, err = s.wirer.OwnersOf(names)
	}
	if err != nil {
		s.Log.Error("cannot list the pods' links", "error", err)
		return
	}
	if all {
		s.detachVanished(ctx, owned)
	}
	for name, owner := range owned {
		if ctx.Err() != nil {
			return
		}
		ep, ok := s.IPAM.Endpoint(owner.Key)
		if !ok || ep.HostInterface != name || ep.Network != owner.Network {
			continue
		}
		found, err := s.wirer.Mend(veth.Spec{
			HostName: name, PodName: owner.Key.IfName, Owner: owner, Addresses: ep.Addresses, MTU: ep.MTU, ReversePath: s.reversePath(name),
		})
		if err != nil {
			s.Log.Error("cannot repair a pod's link", "attachment", owner.Key.String(), "link", name, "error", err)
			continue
		}
		if len(found) > 0 {
			var what []string
			for _, d := range found {
				what = append(what, d.String())
			}
			// This is no warning, because systemd applies its own rp_filter to each new link.
			s.Log.Info("a pod's link had other settings; repaired it", "attachment", owner.Key.String(), "link", name, "changed", strings.Join(what, "; "))
		}
	}
}
