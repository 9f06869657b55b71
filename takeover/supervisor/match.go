package supervisor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// allocation is an address that an IPAMBlock gives to this node.
type allocation struct {
	Addr           netip.Addr
	Block          netip.Prefix
	Handle         string
	Namespace, Pod string
	Timestamp      string    // in UTC, so it sorts as text
	Launcher       *launcher `json:",omitempty"` // set for a persistent address
}

// inventory is the API server's record of this node's pods.
type inventory struct {
	Allocations []allocation
	Pods        []pod
}

// link is the host end of a pod's link, with the addresses that are routed to it.
type link struct {
	name      string
	mtu       int
	addresses []netip.Addr
}

// matching is the result of match.
type matching struct {
	ipam.Adoption
	// problems are the disagreements that a takeover could turn into an outage. notes are the harmless ones.
	problems, notes []string
	unidentified    int    // links without an endpoint
	migration       string // the problem of a pod in a live migration, if any
	source          string // of the allocations, for messages
}

func overlap(a, b []netip.Addr) bool {
	return slices.ContainsFunc(a, func(addr netip.Addr) bool { return slices.Contains(b, addr) })
}

// match joins the links with their allocations and pods.
func match(node string, calico takeover.Calico, snap *model.Snapshot, links []link, inv inventory) matching {
	m := matching{Adoption: ipam.Adoption{Blocks: map[netip.Addr]netip.Prefix{}}, source: "the IPAMBlocks"}
	if calico.UsesPodCIDR() {
		m.source = "host-local's files"
	}
	pods, byLink := map[string]*pod{}, map[string][]allocation{}
	for i := range inv.Pods {
		if p := &inv.Pods[i]; !p.HostNetwork {
			pods[veth.PodHostName(p.Namespace, p.Name)] = p
		}
	}
	for _, a := range inv.Allocations {
		m.Blocks[a.Addr] = a.Block
		if a.Pod != "" {
			name := veth.PodHostName(a.Namespace, a.Pod)
			byLink[name] = append(byLink[name], a)
		}
	}
	used := map[netip.Addr]bool{}
	for _, l := range links {
		p := pods[l.name]
		delete(pods, l.name)
		ep, ok := fromAllocations(l, p, byLink[l.name])
		if !ok {
			ep, ok = m.fromAnnotations(l, p, calico.CNI.Network, snap)
		}
		if !ok {
			m.unidentified++
			m.problemf("link %s has no allocation in %s; delete its pod, or the link if it has none", l.name, m.source)
			continue
		}
		ep.HostInterface, ep.MTU, ep.Key.IfName = l.name, l.mtu, "eth0"
		m.addOtherFamily(&ep, l, snap)
		slices.SortFunc(ep.Addresses, netip.Addr.Compare)
		m.compare(&ep, l, p)
		m.Endpoints = append(m.Endpoints, ep)
		for _, addr := range ep.Addresses {
			used[addr] = true
		}
	}
	for name, p := range pods {
		if p.Deleting {
			m.addDeleted(name, p, byLink[name], links)
		} else if len(p.Addresses) > 0 && p.Running && !p.OtherNetwork {
			m.problemf("pod %s has no link; delete the pod", p)
		}
	}
	m.dropAmbiguousLaunchers()
	for _, a := range inv.Allocations {
		if a.Pod != "" && a.Launcher == nil && !used[a.Addr] && !calico.UsesPodCIDR() {
			m.notes = append(m.notes, fmt.Sprintf("address %s is allocated to pod %s/%s, which has no link with it; calico-kube-controllers frees leaked addresses", a.Addr, a.Namespace, a.Pod))
		}
	}
	if calico.UsesPodCIDR() {
		m.matchPodCIDRs(node, snap, links)
	} else {
		m.matchTunnels(node, snap, inv.Allocations)
	}
	slices.Sort(m.problems)
	return m
}

// addDeleted adds a terminating pod without a link. Calico's DEL fails at that point if the API server is unreachable.
func (m *matching) addDeleted(name string, p *pod, allocations []allocation, links []link) {
	ep, ok := fromAllocations(link{}, p, allocations)
	if ok && ep.Key.ContainerID == p.ContainerID && !slices.ContainsFunc(links, func(l link) bool { return overlap(l.addresses, ep.Addresses) }) {
		ep.HostInterface, ep.Key.IfName = name, "eth0"
		slices.SortFunc(ep.Addresses, netip.Addr.Compare)
		m.Deleted = append(m.Deleted, ep)
	}
}

func (m *matching) problemf(format string, args ...any) {
	m.problems = append(m.problems, fmt.Sprintf(format, args...))
}

// fromAllocations selects the sandbox that owns a link. A pod's next sandbox reuses the link's name, while the previous
// one may still have its allocation and, from Felix, its route.
func fromAllocations(l link, p *pod, allocations []allocation) (ep model.Endpoint, ok bool) {
	annotated := func(a allocation) int {
		if _, container, _ := ipam.SplitHandle(a.Handle); p != nil && p.ContainerID == container {
			return 1
		}
		return 0
	}
	candidates := slices.DeleteFunc(slices.Clone(allocations), func(a allocation) bool {
		return len(l.addresses) > 0 && !slices.Contains(l.addresses, a.Addr)
	})
	if len(candidates) == 0 {
		return ep, false
	}
	best := slices.MaxFunc(candidates, func(a, b allocation) int {
		return cmp.Or(cmp.Compare(annotated(a), annotated(b)), cmp.Compare(a.Timestamp, b.Timestamp))
	})
	ep.Namespace, ep.Pod = best.Namespace, best.Pod
	ep.Network, ep.Key.ContainerID, ok = ipam.SplitHandle(best.Handle)
	for _, a := range allocations {
		// A repeated ADD can leave two addresses of one family under a handle.
		i := slices.IndexFunc(ep.Addresses, func(other netip.Addr) bool { return other.Is4() == a.Addr.Is4() })
		switch {
		case a.Handle != best.Handle:
		case i < 0:
			ep.Addresses = append(ep.Addresses, a.Addr)
		case slices.Contains(l.addresses, a.Addr):
			ep.Addresses[i] = a.Addr
		}
	}
	if best.Launcher != nil {
		ok = best.Launcher.describe(&ep, l, p)
	}
	return ep, ok
}

// fromAnnotations identifies a link without an allocation: one whose address is not from IPAM, was freed by mistake, or
// is newer than the inventory.
func (m *matching) fromAnnotations(l link, p *pod, network string, snap *model.Snapshot) (model.Endpoint, bool) {
	if p == nil || p.ContainerID == "" || !overlap(p.Annotated, l.addresses) {
		return model.Endpoint{}, false
	}
	ep := model.Endpoint{Key: model.AttachmentKey{ContainerID: p.ContainerID}, Network: network, Namespace: p.Namespace, Pod: p.Name}
	for _, addr := range p.Annotated {
		// A pod can edit its annotations, so only routes are proof.
		if !slices.Contains(l.addresses, addr) || slices.ContainsFunc(ep.Addresses, func(other netip.Addr) bool { return other.Is4() == addr.Is4() }) {
			continue
		}
		ep.Addresses = append(ep.Addresses, addr)
		if m.Blocks[addr] = blockOf(snap, addr); m.Blocks[addr].IsValid() {
			m.problemf("address %s of pod %s is not allocated to it in %s; delete the pod", addr, p, m.source)
		}
	}
	return ep, true
}

// addOtherFamily adds the routed address of a family that an endpoint lacks. Calico allocates the two families in turn, so
// a saved inventory can have only the first.
func (m *matching) addOtherFamily(ep *model.Endpoint, l link, snap *model.Snapshot) {
	for _, addr := range l.addresses {
		hasFamily := slices.ContainsFunc(ep.Addresses, func(other netip.Addr) bool { return other.Is4() == addr.Is4() })
		_, allocated := m.Blocks[addr]
		if hasFamily || allocated {
			continue
		}
		block := blockOf(snap, addr)
		if !block.IsValid() {
			continue
		}
		ep.Addresses = append(ep.Addresses, addr)
		m.Blocks[addr] = block
		m.problemf("address %s of pod %s/%s is not allocated to it in %s; delete the pod", addr, ep.Namespace, ep.Pod, m.source)
	}
}

// compare checks an endpoint against its routes and its pod, and sets the pod's UID.
func (m *matching) compare(ep *model.Endpoint, l link, p *pod) {
	if p == nil {
		m.problemf("link %s belongs to pod %s/%s, which is gone or has terminated; delete the link", l.name, ep.Namespace, ep.Pod)
		return
	}
	// Otherwise the pod is a successor with the same name.
	if p.ContainerID == ep.Key.ContainerID || overlap(p.Addresses, ep.Addresses) || overlap(p.Annotated, ep.Addresses) {
		ep.PodUID = p.UID
	}
	if p.Deleting {
		return
	}
	if ep.Standby {
		m.migration = fmt.Sprintf("pod %s is in a live migration; wait for its end, or restart the machine if none runs", p)
		m.problems = append(m.problems, m.migration)
		return
	}
	if !slices.Equal(slices.SortedFunc(slices.Values(l.addresses), netip.Addr.Compare), ep.Addresses) {
		m.problemf("pod %s has the addresses %v, but its link %s has routes to %v; delete the pod", p, ep.Addresses, l.name, l.addresses)
	} else if len(p.Addresses) > 0 && !overlap(p.Addresses, ep.Addresses) {
		m.problemf("pod %s has the addresses %v in its status, but %v on its link %s; delete the pod", p, p.Addresses, ep.Addresses, l.name)
	}
}

// tunnelAddresses returns the addresses in a Node's annotations, by model.Tunnel. n may be nil.
func tunnelAddresses(n *model.Node) (addrs [model.AddressedTunnels]netip.Addr) {
	if n == nil {
		return addrs
	}
	for t, end := range n.Tunnels {
		addrs[t] = end.Addr
	}
	for family, end := range n.WireGuard {
		addrs[model.WireGuardTunnel(family)] = end.Addr
	}
	return addrs
}

// matchTunnels adopts the tunnel addresses that the other nodes know from the Node's annotations.
func (m *matching) matchTunnels(node string, snap *model.Snapshot, allocations []allocation) {
	for i, addr := range tunnelAddresses(snap.Node(node)) {
		if !addr.IsValid() {
			continue
		}
		t := model.Tunnel(i)
		if slices.ContainsFunc(allocations, func(a allocation) bool { return a.Addr == addr && a.Handle == ipam.TunnelHandle(t, node) }) {
			m.Tunnels[t] = addr
		} else {
			m.problemf("the address %s of %s is not allocated to it in the IPAMBlock; restart calico-node on this node", addr, t.Device())
		}
	}
}

// blockOf returns the block of an address: an existing one, or the one that its pool implies. It returns the zero Prefix
// for an address outside all pools.
func blockOf(snap *model.Snapshot, addr netip.Addr) netip.Prefix {
	for i := range snap.Blocks {
		if snap.Blocks[i].CIDR.Contains(addr) {
			return snap.Blocks[i].CIDR
		}
	}
	for i := range snap.Pools {
		if p := &snap.Pools[i]; p.CIDR.Contains(addr) {
			return netip.PrefixFrom(addr, p.BlockSize).Masked()
		}
	}
	return netip.Prefix{}
}
