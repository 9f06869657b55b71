package ipam

import "time"

// An address that a tunnel gave up stays allocated in its block until the kernel has removed it from the device. A pod
// with that address would be unreachable, because the node receives its packets (I1). The journal has the pending
// release, so a restarted agent checks the kernel again.

// removalPoll is the interval of those checks.
const removalPoll = time.Second

// awaitsRemoval reports whether a device may still have the address of a pending release. a.mu is held.
func (a *Allocator) awaitsRemoval(h *hold) bool {
	if a.cfg.InKernel == nil || a.handedBack {
		return false
	}
	return h.state == freeing && !h.removed && a.isTunnel(h.handle)
}

// checkRemovals permits the release of each former tunnel address that has left the kernel. The writer's token is held.
func (a *Allocator) checkRemovals() {
	a.mu.Lock()
	var pending []*hold
	for _, h := range a.state.holds {
		if a.awaitsRemoval(h) {
			pending = append(pending, h)
		}
	}
	// Until Config.Tunnels has the current addresses, the dataplane may add a former one again.
	notified := a.state.tunnels == a.tunnels.told
	a.tunnels.lingers = false
	a.mu.Unlock()
	for _, h := range pending {
		removed := notified && !a.cfg.InKernel(h.addr)
		a.mu.Lock()
		if removed {
			h.removed = true
			h.at = a.cfg.Now() // the cooldown begins now
			a.dirty[h.block] = struct{}{}
		} else {
			a.tunnels.lingers = true
		}
		a.mu.Unlock()
	}
}
