package offload

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/tunnel/ethtool"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// maxLookups limits the route lookups of one decision. In a larger cluster the peers are sampled evenly.
const maxLookups = 256

// readNICs returns the NICs that the tunnel's outer packets can leave through, sorted by name.
func readNICs(t Tunnel) ([]nic, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	defer h.Close()
	links, err := nlmsg.RetryDump(h.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return h.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	uplinks := routedLinks(h, t)
	for _, a := range addrs {
		if ip, _ := netip.AddrFromSlice(a.IP); ip.Unmap() == t.Local {
			uplinks[a.LinkIndex] = true
		}
	}
	tool, err := ethtool.Open()
	if err != nil {
		return nil, err
	}
	defer tool.Close()
	nics := lowerLinks(links, uplinks)
	for i := range nics {
		if err := nics[i].read(tool); err != nil {
			return nil, fmt.Errorf("%s: %w", nics[i].name, err)
		}
	}
	return nics, nil
}

// read fills in the driver and the offloads.
func (n *nic) read(tool ethtool.Socket) error {
	driver, err := tool.Driver(n.name)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	features, err := tool.Features(n.name)
	if err != nil {
		return err
	}
	n.driver = cmp.Or(driver, "(unnamed)")
	n.tunnelTSO = features["tx-udp_tnl-segmentation"] || features["tx-udp_tnl-csum-segmentation"]
	n.checksum, err = tool.Checksum(n.name)
	return err
}

// routedLinks returns the ifindex of each next hop of the routes to the peers.
func routedLinks(h *netlink.Handle, t Tunnel) map[int]bool {
	indexes := map[int]bool{}
	for i := 0; i < len(t.Peers); i += 1 + len(t.Peers)/maxLookups {
		routes, err := h.RouteGetWithOptions(t.Peers[i].AsSlice(), &netlink.RouteGetOptions{SrcAddr: t.Local.AsSlice(), FIBMatch: true})
		if err != nil {
			continue // the peer is unreachable
		}
		for _, r := range routes {
			indexes[r.LinkIndex] = true
			for _, hop := range r.MultiPath {
				indexes[hop.LinkIndex] = true
			}
		}
	}
	return indexes
}

// lowerLinks resolves the uplinks, given by ifindex, to the NICs below them. It sets only name and bonded.
func lowerLinks(links []netlink.Link, uplinks map[int]bool) []nic {
	bonded := map[string]bool{} // by the NIC's name
	type step struct {
		index  int
		inBond bool
	}
	visited := map[step]bool{}
	var descend func(match func(netlink.Link) bool, inBond bool)
	descend = func(match func(netlink.Link) bool, inBond bool) {
		for _, l := range links {
			at, kind := l.Attrs(), l.Type()
			if !match(l) || nodeaddr.Ours(at.Name) || visited[step{at.Index, inBond}] {
				continue
			}
			visited[step{at.Index, inBond}] = true
			switch {
			case at.Flags&net.FlagLoopback != 0 || kind == "dummy":
				// With routing to the host, BGP can move the routes to any NIC at any time.
				descend(func(l netlink.Link) bool {
					return l.Attrs().Flags&net.FlagUp != 0 && slices.Contains([]string{"device", "bond", "team"}, l.Type())
				}, false)
			case kind == "bond" || kind == "team" || kind == "bridge":
				descend(func(port netlink.Link) bool { return port.Attrs().MasterIndex == at.Index }, inBond || kind != "bridge")
			case (kind == "vlan" || kind == "macvlan" || kind == "ipvlan") && at.NetNsID < 0: // the parent is in this namespace
				descend(func(parent netlink.Link) bool { return parent.Attrs().Index == at.ParentIndex }, inBond)
			default:
				bonded[at.Name] = bonded[at.Name] || inBond
			}
		}
	}
	descend(func(l netlink.Link) bool { return uplinks[l.Attrs().Index] }, false)
	var nics []nic
	for name, inBond := range bonded {
		nics = append(nics, nic{name: name, bonded: inBond})
	}
	slices.SortFunc(nics, func(a, b nic) int { return cmp.Compare(a.name, b.name) })
	return nics
}
