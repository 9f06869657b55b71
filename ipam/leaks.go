package ipam

import (
	"context"
	"net/netip"
	"time"
)

// Stray is an address that a block allocates to a pod of this node, but that is missing from the journal. This
// happens if the node was reinstalled under the same name, the journal was lost, or another IPAM client allocated it.
type Stray struct {
	Addr                 netip.Addr
	Namespace, Pod       string
	Network, ContainerID string // parsed from the handle; empty for another client's handle
}

// leakChecks is the number of stray checks per LeakGrace, as in Calico
// (kube-controllers/pkg/controllers/node/ipam.go).
const leakChecks = 2

// reclaim releases the strays whose pods Config.Known has not found for LeakGrace. Like Calico, it keeps allocations
// without a pod name, and keeps all addresses of a handle while one of them is in use. Only this agent frees strays
// while the Node exists. The controller frees the addresses of deleted nodes.
func (a *Allocator) reclaim(ctx context.Context) {
	if a.cfg.Known == nil {
		return
	}
	grace := a.cfg.LeakGrace()
	strays := a.strays(grace)
	if len(strays) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, readPatience)
	defer cancel()
	known, err := a.cfg.Known(limited, strays)
	if err != nil {
		a.log.Warn("cannot check whether the pods of possibly leaked addresses exist; the addresses stay allocated", "addresses", len(strays), "error", err)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	alive := map[string]bool{} // by handle
	for _, s := range strays {
		if known[s.Addr] {
			alive[a.orphans[s.Addr].handle] = true
		}
	}
	now := a.cfg.Now()
	for _, s := range strays {
		o, ok := a.orphans[s.Addr]
		switch {
		case !ok: // an ADD, DEL or GC handled it meanwhile
			continue
		case alive[o.handle]:
			o.unknown = time.Time{}
		case o.unknown.IsZero():
			o.unknown = now
		case now.Sub(o.unknown) >= grace:
			a.log.Info("leaked address freed: its pod is not in the journal and no longer exists", "address", s.Addr.String(), "handle", o.handle,
				"pod", s.Namespace+"/"+s.Pod, "since", o.unknown)
			delete(a.orphans, s.Addr)
			a.record(record{Kind: recFree, Addrs: []netip.Addr{s.Addr}, Block: o.block, Handle: o.handle, At: now})
			a.dirty[o.block] = struct{}{}
			continue
		}
		a.orphans[s.Addr] = o
	}
}

// strays returns the strays to check, or nil if no check is due.
func (a *Allocator) strays(grace time.Duration) []Stray {
	a.mu.Lock()
	defer a.mu.Unlock()
	if grace <= 0 || a.handedBack || !a.sure() || a.cfg.Now().Sub(a.checked) < grace/leakChecks {
		return nil
	}
	var out []Stray
	for addr, o := range a.orphans {
		if o.namespace != "" && o.pod != "" {
			network, container, _ := splitHandle(o.handle)
			out = append(out, Stray{addr, o.namespace, o.pod, network, container})
		}
	}
	if len(a.orphans) > 0 {
		a.checked = a.cfg.Now()
	}
	return out
}

// leaksDue returns how long Run may sleep until the next stray check. a.mu is held.
func (a *Allocator) leaksDue() time.Duration {
	if a.cfg.Known == nil || len(a.orphans) == 0 {
		return a.cfg.Resync
	}
	if grace := a.cfg.LeakGrace(); grace > 0 {
		return max(grace/leakChecks-a.cfg.Now().Sub(a.checked), a.cfg.Batch)
	}
	return a.cfg.Resync
}
