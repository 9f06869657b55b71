package recorder

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// linger is how long a lease is kept after its end. Conntrack removes a closed connection within two minutes.
	linger flows.Millis = 5 * 60_000
	// lateEvent is how long after a lease's end an event without a timestamp still belongs to it.
	lateEvent flows.Millis = 2000
	running   flows.Millis = math.MaxInt64
)

// local is the node or one of its pods. The zero value is a remote end.
type local struct {
	id flows.ID
	*flows.Identity
}

func (l local) is(kind flows.Type) bool { return l.id != 0 && l.Type == kind }

type lease struct {
	local
	addr     netip.Addr
	from, to flows.Millis
}

// leases is the recent history of the local addresses. It has its own lock, because a CNI ADD writes it.
type leases struct {
	mu      sync.Mutex
	byAddr  map[netip.Addr][]*lease // oldest first
	byOwner map[model.PolicyEndpointID][]*lease
}

func newLeases() *leases {
	return &leases{byAddr: map[netip.Addr][]*lease{}, byOwner: map[model.PolicyEndpointID][]*lease{}}
}

// setPod records the attached endpoints of a pod. A standby pod has no lease.
func (l *leases) setPod(pod model.PolicyEndpointID, endpoints []model.PolicyEndpoint, now flows.Millis) {
	addrs := map[netip.Addr]local{}
	for _, ep := range endpoints {
		if ep.Interface == "" || len(ep.Addresses) == 0 || ep.Standby {
			continue
		}
		identity := &flows.Identity{
			Type: flows.Workload, Namespace: pod.Namespace, Name: flows.WorkloadName(pod.Name, ep.Labels),
			Labels: maps.Clone(ep.Labels), ServiceAccount: ep.ServiceAccount, Ports: slices.Clone(ep.Ports), Owner: ep.Owner,
		}
		owner := local{flows.IDOf(identity), identity}
		for _, a := range ep.Addresses {
			addrs[a] = owner
		}
	}
	l.set(pod, addrs, now)
}

// readHost records the addresses of the host's interfaces. kube-proxy puts Services' addresses on kube-ipvs0.
func (l *leases) readHost(node string, now flows.Millis) error {
	found, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return err
	}
	if link, err := netlink.LinkByName("kube-ipvs0"); err == nil {
		found = slices.DeleteFunc(found, func(a netlink.Addr) bool { return a.LinkIndex == link.Attrs().Index })
	}
	identity := &flows.Identity{Type: flows.Node, Name: node}
	owner := local{flows.IDOf(identity), identity}
	addrs := map[netip.Addr]local{}
	for _, a := range found {
		if addr, ok := netip.AddrFromSlice(a.IP); ok {
			addrs[addr.Unmap()] = owner
		}
	}
	l.set(model.PolicyEndpointID{Kind: model.EndpointHost}, addrs, now)
	return nil
}

// set replaces the addresses of an owner. It changes addrs.
func (l *leases) set(owner model.PolicyEndpointID, addrs map[netip.Addr]local, now flows.Millis) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var current []*lease
	for _, old := range l.byOwner[owner] {
		if addrs[old.addr].id == old.id {
			current = append(current, old)
			delete(addrs, old.addr)
		} else {
			old.to = now
		}
	}
	for a, holder := range addrs {
		next := &lease{holder, a, now, running}
		current = append(current, next)
		l.byAddr[a] = append(l.byAddr[a], next)
	}
	l.byOwner[owner] = current
	if len(current) == 0 {
		delete(l.byOwner, owner)
	}
}

// backdate moves the start of each address's first lease.
func (l *leases) backdate(from flows.Millis) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, history := range l.byAddr {
		history[0].from = from
	}
}

// owner returns the owner of an address at a time. The oldest lease also covers the time before it. So does that of
// a virtual machine that has returned, because its connections are copied before it arrives.
func (l *leases) owner(a netip.Addr, at flows.Millis) local {
	l.mu.Lock()
	defer l.mu.Unlock()
	history := l.byAddr[a]
	for i, x := range slices.Backward(history) {
		returned := i > 0 && x.Owner != "" && x.Owner == history[i-1].Owner && at-lateEvent > history[i-1].to
		if (x.from <= at || i == 0 || returned) && at-lateEvent <= x.to {
			return x.local
		}
	}
	return local{}
}

// addTo adds all leases and identities to a segment that ends now. Other nodes cannot reach the host's link-local and
// loopback addresses, so those are omitted.
func (l *leases) addTo(s *flows.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for a, history := range l.byAddr {
		for _, x := range history {
			s.Identities[x.id] = x.Identity
			if a.IsGlobalUnicast() {
				s.Leases = append(s.Leases, flows.Lease{Addr: a, ID: x.id, From: x.from, To: max(min(x.to, s.To), x.from)})
			}
		}
	}
}

// prune removes the leases that ended more than linger ago. No table may have rows of them.
func (l *leases) prune(now flows.Millis) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for a, history := range l.byAddr {
		l.byAddr[a] = slices.DeleteFunc(history, func(x *lease) bool { return x.to < now-linger })
		if len(l.byAddr[a]) == 0 {
			delete(l.byAddr, a)
		}
	}
}
