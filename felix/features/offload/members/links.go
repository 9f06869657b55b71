package members

import (
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// Link is an interface in the kernel.
type Link struct {
	Index                    int
	Up, Loopback, BridgePort bool
	Ethernet                 bool
	Uplink                   bool     // see isUplink
	Qdisc                    string   // the kind of a qdisc that can limit bandwidth, or ""
	Filters                  bool     // it has the qdisc ingress or clsact
	VLANParents              []string // of a bridge: the links below its VLAN ports
}

// ReadLinks returns the kernel's interfaces by name.
func ReadLinks() (map[string]Link, error) {
	all, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	qdiscs, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	if err != nil {
		return nil, fmt.Errorf("list qdiscs: %w", err)
	}
	// The CNI plugin `bandwidth` adds a tbf or an ingress qdisc. clsact only holds filters.
	shaped, filtered := map[int]string{}, map[int]bool{}
	for _, q := range qdiscs {
		kind, index := q.Type(), q.Attrs().LinkIndex
		if kind != "noqueue" && kind != "clsact" {
			shaped[index] = kind
		}
		if kind == "ingress" || kind == "clsact" {
			filtered[index] = true
		}
	}
	bridges := map[int]bool{}
	described := make([]nodeaddr.Link, len(all))
	for i, l := range all {
		a := l.Attrs()
		bridges[a.Index] = l.Type() == "bridge"
		described[i] = nodeaddr.Link{Name: a.Name, Index: a.Index, Kind: l.Type(), Master: a.MasterIndex}
	}
	out := make(map[string]Link, len(all))
	for i, l := range all {
		a := l.Attrs()
		x := Link{
			Index:      a.Index,
			Up:         a.Flags&net.FlagUp != 0,
			Loopback:   a.Flags&net.FlagLoopback != 0,
			BridgePort: bridges[a.MasterIndex],
			Ethernet:   a.EncapType == "ether",
			Uplink:     isUplink(described[i], described),
			Qdisc:      shaped[a.Index],
			Filters:    filtered[a.Index],
		}
		if bridges[a.Index] {
			x.VLANParents = vlanParents(a.Index, all)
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
