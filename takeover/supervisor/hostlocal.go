package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/calico/hostlocal"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

// This file moves a node's addresses between host-local's files and the journal. While host-local's directory is fenced,
// the journal is current and the files are outdated. Otherwise the files are current, and are never written.

func (h *host) hostLocal(c takeover.Calico) hostlocal.Dir {
	return hostlocal.Dir(filepath.Join(cmp.Or(h.hostLocalDir, hostlocal.DataDir), c.CNI.Network))
}

// performHostLocal is perform for a Calico with host-local.
func (h *host) performHostLocal(ctx context.Context, s step, r record, v view) error {
	dir := h.hostLocal(r.State.Calico)
	switch s {
	case adoptPods:
		// The directory is still fenced if a revert was abandoned early.
		if err := h.updateReservations(r, v); err != nil {
			return err
		}
		if err := h.adoptPods(ctx, r, v); err != nil {
			return err
		}
		return dir.Fence()
	case handBack, writeJournal: // Calico reads no IPAM objects
		return nil
	case returnRoutes:
		// The directory may have been deleted, with its fence.
		if have, err := dir.Read(); err == nil && len(have) == 0 {
			if err := dir.Fence(); err != nil {
				return err
			}
		}
	case restoreCNI:
		if err := h.updateReservations(r, v); err != nil {
			return err
		}
		if err := dir.Unfence(); err != nil {
			return err
		}
	case removeJournal:
		if err := h.deleteBlocks(ctx, r); err != nil {
			return fmt.Errorf("delete this node's IPAMBlocks: %w", err)
		}
	case finish:
		if err := errors.Join(dir.Replace(nil), dir.Unfence()); err != nil {
			h.Log.Warn("cannot remove host-local's files", "error", err)
		}
	}
	return h.performCommon(ctx, s, r, v)
}

// updateReservations writes the pods' addresses to a fenced directory. It needs no API server.
func (h *host) updateReservations(r record, v view) error {
	dir := h.hostLocal(r.State.Calico)
	if !dir.Fenced() {
		return nil
	}
	have, err := dir.Read()
	if err != nil {
		return err
	}
	links, err := podLinks()
	if err != nil {
		return err
	}
	owners, err := veth.Owners(h.ProcSys)
	if err != nil {
		return err
	}
	// A routed address is in use, also if the journal lacks it. The owner in a link's alias is newer than an old journal.
	want := hostlocal.Reservations{}
	for _, l := range links {
		var annotated model.AttachmentKey
		if p := podOfLink(v.pods, l); p != nil && p.ContainerID != "" {
			annotated = model.AttachmentKey{ContainerID: p.ContainerID, IfName: "eth0"}
		}
		for _, addr := range l.addresses {
			want[addr] = cmp.Or(owners[l.name].Key, have[addr], annotated)
		}
	}
	err = h.withJournal(r, func() ([]model.Endpoint, error) { return felix.PodLinks(felix.RouteProtocol) }, func(a *ipam.Allocator) error {
		for _, ep := range a.Endpoints() {
			for _, addr := range ep.Addresses {
				if !slices.ContainsFunc(links, func(l link) bool { return slices.Contains(l.addresses, addr) && owners[l.name].Key.ContainerID != "" }) {
					want[addr] = ep.Key
				}
			}
		}
		return nil
	})
	if err != nil {
		h.Log.Warn("cannot read the journal; reserving only the routed addresses for host-local", "error", err)
	}
	return dir.Replace(want)
}

// deleteBlocks deletes the blocks of a reverted node, because Calico would not update them.
func (h *host) deleteBlocks(ctx context.Context, r record) error {
	ctx, cancel := context.WithTimeout(ctx, handBackTimeout)
	defer cancel()
	clients, err := h.clients(r.State)
	if err != nil {
		return err
	}
	store, err := ipamkube.New(ipamkube.Config{Clients: clients, Log: h.Log})
	if err != nil {
		return err
	}
	blocks, err := ipam.Collect(store.List(ctx, ipam.Query{Owner: h.Node}))
	for _, b := range blocks {
		if len(b.Borrowers()) > 0 {
			continue // admission refuses the deletion
		}
		if err := store.Delete(ctx, b); err != nil && !errors.Is(err, ipam.ErrNotFound) {
			return err
		}
	}
	return err
}

func podOfLink(pods []pod, l link) *pod {
	if i := slices.IndexFunc(pods, func(p pod) bool { return !p.HostNetwork && veth.PodHostName(p.Namespace, p.Name) == l.name }); i >= 0 {
		return &pods[i]
	}
	return nil
}

// readReservations is readBlocks for host-local.
func (h *host) readReservations(c takeover.Calico, snap *model.Snapshot, links []link, v view) (inventory, error) {
	reserved, err := h.hostLocal(c).Read()
	if err != nil {
		return inventory{}, fmt.Errorf("cannot read host-local's files: %w", err)
	}
	if !v.podsKnown && slices.ContainsFunc(links, func(l link) bool { return podOfLink(v.pods, l) == nil }) {
		return inventory{}, errors.New("the node's pods were not read yet")
	}
	return inventory{Pods: v.pods, Allocations: reservedAllocations(reserved, c.CNI.Network, snap, links, v.pods)}, nil
}

// reservedAllocations returns host-local's reservations as allocations. A reservation names no pod, so the routes
// connect its container to a link. Leaked reservations have no link, and are omitted.
func reservedAllocations(reserved hostlocal.Reservations, network string, snap *model.Snapshot, links []link, pods []pod) (out []allocation) {
	byContainer := map[string]*pod{}
	for _, l := range links {
		p := podOfLink(pods, l)
		if p == nil {
			continue
		}
		for _, addr := range l.addresses {
			byContainer[reserved[addr].ContainerID] = p
		}
		// A pod can edit its annotations, so routes take precedence.
		if len(l.addresses) == 0 && byContainer[p.ContainerID] == nil {
			byContainer[p.ContainerID] = p
		}
	}
	for _, addr := range slices.SortedFunc(maps.Keys(reserved), netip.Addr.Compare) {
		container := reserved[addr].ContainerID
		if p := byContainer[container]; p != nil && container != "" {
			out = append(out, allocation{Addr: addr, Block: blockOf(snap, addr), Handle: network + "." + container, Namespace: p.Namespace, Pod: p.Name})
		}
	}
	return out
}

// matchPodCIDRs replaces matchTunnels. Calico derives the IPIP address from the first podCIDR, and does not reserve it.
func (m *matching) matchPodCIDRs(node string, snap *model.Snapshot, links []link) {
	self := snap.Node(node)
	if self == nil {
		return
	}
	for _, p := range snap.Pools {
		if p.IPIPMode != model.EncapNever && p.PodCIDR.Addr().Is4() && slices.Index(self.PodCIDRs, p.PodCIDR) == 0 {
			addr := p.PodCIDR.Addr().Next()
			m.Tunnels[model.TunnelIPIP], m.Blocks[addr] = addr, blockOf(snap, addr)
		}
	}
	for _, l := range links {
		for _, addr := range l.addresses {
			if !slices.ContainsFunc(snap.Pools, func(p model.Pool) bool { return p.PodCIDR.Contains(addr) }) {
				m.problemf("address %s of link %s is outside the podCIDRs %v, or they have no usable IPPool; see `kubectl causeway takeover check`", addr, l.name, self.PodCIDRs)
			}
		}
	}
}
