package egressresolver

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

func (p *pod) addresses() []netip.Addr {
	if len(p.Addresses) > 0 {
		return p.Addresses
	}
	return p.announced
}

func (r *Resolver) claim(p *pod) {
	for _, a := range p.addresses() {
		r.claims[a] = append(r.claims[a], p)
	}
	r.touch(p)
}

func (r *Resolver) unclaim(p *pod) {
	r.touch(p)
	for _, a := range p.addresses() {
		if r.claims[a] = slices.DeleteFunc(r.claims[a], func(x *pod) bool { return x == p }); len(r.claims[a]) == 0 {
			delete(r.claims, a)
		}
	}
}

// owner returns the pod that has an address, or nil. A Pod object keeps its address after the sandbox is gone, so
// several pods can list one. The choice does not depend on the order of events: a pod that is not terminating wins,
// then the newest, then the one whose status is not written yet.
func (r *Resolver) owner(a netip.Addr) *pod {
	if len(r.claims[a]) == 0 {
		return nil
	}
	rank := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(r.claims[a], func(x, y *pod) int {
		return cmp.Or(rank(y.Terminating)-rank(x.Terminating), x.Created.Compare(y.Created), rank(x.announced != nil)-rank(y.announced != nil), cmp.Compare(x.UID, y.UID))
	})
}

// sharesWith reports whether two pods with one address can belong to one virtual machine. A forged name gains nothing,
// because the pods of a group have the same namespace and selection.
func (p *pod) sharesWith(o *pod) bool {
	const launcher = "virt-launcher-"
	return p.group == o.group && strings.HasPrefix(p.Name, launcher) && strings.HasPrefix(o.Name, launcher)
}

// Announced sets the addresses of another node's new pod before its status has them. They apply only to a pod with that
// UID on that node. The notification is kept for a while if the pod is not known yet.
func (r *Resolver) Announced(node string, name model.PodName, uid string, addrs []netip.Addr, now time.Time) {
	if uid == "" || node == r.node || len(addrs) == 0 || !r.Enabled() {
		return
	}
	p := r.pods[podKey{name, false}]
	switch {
	case p == nil || p.Node != node || uid != p.UID && uid != p.StaticUID:
		r.early.put(notified{name, node, uid}, slices.Clone(addrs), now)
	case len(p.Addresses) == 0:
		r.unclaim(p)
		p.announced = slices.Clone(addrs)
		r.claim(p)
	}
}

// A notification of an unknown pod is kept for keepNotified to twice as long, or until maxNotified newer ones arrived.
const (
	keepNotified = 30 * time.Second
	maxNotified  = 2048
)

// notified identifies the pod of a notification.
type notified struct {
	model.PodName
	node, uid string
}

// notifications has two generations, so that expiry needs no search.
type notifications struct {
	young, old map[notified][]netip.Addr
	since      time.Time // when young began
}

func (n *notifications) expire(now time.Time) {
	if age := now.Sub(n.since); age >= keepNotified || len(n.young) >= maxNotified {
		n.young, n.old, n.since = nil, n.young, now
		if age >= 2*keepNotified {
			n.old = nil
		}
	}
}

func (n *notifications) put(key notified, addrs []netip.Addr, now time.Time) {
	if n.expire(now); n.young == nil {
		n.young = map[notified][]netip.Addr{}
	}
	n.young[key] = addrs
}

// take returns and removes the newest notification of a pod, or nil.
func (n *notifications) take(p *Pod, now time.Time) (addrs []netip.Addr) {
	n.expire(now)
	for _, generation := range []map[notified][]netip.Addr{n.old, n.young} {
		for _, uid := range []string{p.StaticUID, p.UID} {
			key := notified{p.PodName, p.Node, uid}
			if found, ok := generation[key]; ok {
				addrs = found
				delete(generation, key)
			}
		}
	}
	return addrs
}
