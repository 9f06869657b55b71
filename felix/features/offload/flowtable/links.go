package flowtable

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// readLinks returns the kernel's interfaces by name.
func readLinks() (map[string]link, error) {
	all, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	qdiscs, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	if err != nil {
		return nil, fmt.Errorf("list qdiscs: %w", err)
	}
	// The CNI plugin `bandwidth` adds a tbf or an ingress qdisc. clsact only holds BPF programs, which run in any case.
	shaped := map[int]string{}
	for _, q := range qdiscs {
		if kind := q.Type(); kind != "noqueue" && kind != "clsact" {
			shaped[q.Attrs().LinkIndex] = kind
		}
	}
	bridges := map[int]bool{}
	described := make([]nodeaddr.Link, len(all))
	for i, l := range all {
		a := l.Attrs()
		bridges[a.Index] = l.Type() == "bridge"
		described[i] = nodeaddr.Link{Name: a.Name, Index: a.Index, Kind: l.Type(), Master: a.MasterIndex}
	}
	out := make(map[string]link, len(all))
	for i, l := range all {
		a := l.Attrs()
		x := link{index: a.Index, up: a.Flags&net.FlagUp != 0, loopback: a.Flags&net.FlagLoopback != 0, bridgePort: bridges[a.MasterIndex], qdisc: shaped[a.Index]}
		x.bypassed = x.up && a.Name == model.TunnelIPIP.Device() && bypassesIPIP()
		x.uplink = isUplink(described[i], described)
		if bridges[a.Index] {
			x.vlanParents = vlanParents(a.Index, all)
		}
		out[a.Name] = x
	}
	return out, nil
}

// vlanParents returns the names of the links below the VLAN ports of a bridge. VLANs can be stacked.
func vlanParents(bridge int, all []netlink.Link) (names []string) {
	for _, l := range all {
		if l.Attrs().MasterIndex != bridge {
			continue
		}
		for l.Type() == "vlan" && l.Attrs().NetNsID < 0 { // otherwise the parent is in another namespace
			i := slices.IndexFunc(all, func(parent netlink.Link) bool { return parent.Attrs().Index == l.Attrs().ParentIndex })
			if i < 0 {
				break
			}
			l = all[i]
			names = append(names, l.Attrs().Name)
		}
	}
	return names
}

// uplinkKinds omits tunnels, whose owners may depend on their netfilter rules.
var uplinkKinds = []string{"device", "bond", "team", "vlan", "bridge", "veth", "macvlan", "ipvlan"}

// isUplink reports whether a link can lead to other hosts. It needs no address: BGP can be unnumbered, and recent
// kernels offload a VLAN only if its parent is in the flowtable.
func isUplink(l nodeaddr.Link, all []nodeaddr.Link) bool {
	if l.Master != 0 || nodeaddr.Ours(l.Name) {
		return false
	}
	return slices.Contains(uplinkKinds, l.Kind) && !nodeaddr.Internal(l, all)
}

// watch starts the goroutines that only an enabled flowtable needs, unless they run.
func (o *Offload) watch(ctx context.Context) error {
	if o.stopWatchers != nil {
		return nil
	}
	if err := o.watcher.Start(); err != nil {
		return err
	}
	socket, err := openNeighbours()
	if err != nil {
		return err
	}
	ctx, o.stopWatchers = context.WithCancel(ctx)
	o.watchers.Go(func() { o.keepNeighbours(ctx, socket) })
	o.watchers.Go(func() { o.watchMultipath(ctx) })
	o.watchers.Go(func() { o.restoreTimeouts(ctx) })
	return nil
}

func (o *Offload) unwatch() {
	o.table.Close()
	o.watcher.Stop()
	if o.stopWatchers != nil {
		o.stopWatchers()
		o.watchers.Wait()
		o.stopWatchers = nil
	}
}
