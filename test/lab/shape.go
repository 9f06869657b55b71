package lab

import (
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Shape returns a text dump of the lab: each node's links with MTU and peer, its addresses, the routes of its exec
// lines, and the sysctls that the topology sets. It omits objects that agents and pods add. The dump must be the same
// whether this package or containerlab built the lab.
func (l *Lab) Shape() (string, error) {
	s := shape{ends: map[string]string{}}
	for _, n := range l.nodes {
		ns, err := netns.GetFromPath(fmt.Sprintf("/proc/%d/ns/net", n.init.PID))
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n, err)
		}
		defer ns.Close()
		h, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n, err)
		}
		defer h.Close()
		links, err := nlmsg.RetryDump(h.LinkList)
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n, err)
		}
		s.nodes = append(s.nodes, nodeShape{n, ns, h, links})
		for _, link := range links {
			s.ends[fmt.Sprint(n, " ", link.Attrs().Index)] = n.Name() + ":" + link.Attrs().Name
		}
	}
	for _, n := range s.nodes {
		if err := s.node(n); err != nil {
			return "", fmt.Errorf("node %s: %w", n.Node, err)
		}
	}
	return s.String(), nil
}

type nodeShape struct {
	*Node
	ns     netns.NsHandle
	handle *netlink.Handle
	links  []netlink.Link
}

type shape struct {
	strings.Builder
	nodes []nodeShape
	ends  map[string]string // maps "node ifindex" to "node:name"
}

func (s *shape) node(n nodeShape) error {
	fmt.Fprintln(s, n)
	names := map[int]string{}
	for _, link := range n.links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	slices.SortFunc(n.links, func(a, b netlink.Link) int { return strings.Compare(a.Attrs().Name, b.Attrs().Name) })
	for _, link := range n.links {
		a := link.Attrs()
		switch far := s.farEnd(n, a); {
		case link.Type() == "veth" && far != "":
			fmt.Fprintf(s, "  %s mtu %d to %s", a.Name, a.MTU, far)
		case link.Type() == "bridge", a.Flags&net.FlagLoopback != 0:
			fmt.Fprintf(s, "  %s", a.Name)
		default:
			continue
		}
		if a.Flags&net.FlagUp == 0 {
			s.WriteString(" down")
		}
		if a.MasterIndex != 0 {
			fmt.Fprintf(s, " in %s", names[a.MasterIndex])
		}
		s.WriteByte('\n')
		if err := s.addresses(n, link); err != nil {
			return err
		}
	}
	// `ip route add` uses the protocol "boot".
	routes, err := n.handle.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Protocol: unix.RTPROT_BOOT}, netlink.RT_FILTER_PROTOCOL)
	if err != nil {
		return err
	}
	var lines []string
	for _, r := range routes {
		lines = append(lines, fmt.Sprintf("  route %s via %s dev %s\n", r.Dst, r.Gw, names[r.LinkIndex]))
	}
	slices.Sort(lines)
	s.WriteString(strings.Join(lines, ""))
	return n.Do(func() error { // /proc/sys/net shows the network namespace of the reading thread
		s.WriteString("  sysctls")
		defer s.WriteByte('\n')
		for _, key := range slices.Sorted(maps.Keys(n.Spec.Sysctls)) {
			v, err := os.ReadFile("/proc/thread-self/root/proc/sys/" + sysctlPath(key))
			if err != nil {
				return err
			}
			fmt.Fprintf(s, " %s=%s", key, strings.TrimSpace(string(v)))
		}
		return nil
	})
}

func (s *shape) addresses(n nodeShape, link netlink.Link) error {
	addrs, err := n.handle.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	var lines []string
	for _, a := range addrs {
		if a.IP.IsLoopback() || a.IP.IsLinkLocalUnicast() {
			continue
		}
		line := "    " + a.IPNet.String()
		if a.Scope == int(netlink.SCOPE_LINK) {
			line += " scope link"
		}
		if a.Flags&unix.IFA_F_TENTATIVE != 0 {
			line += " tentative"
		}
		lines = append(lines, line+"\n")
	}
	slices.Sort(lines)
	s.WriteString(strings.Join(lines, ""))
	return nil
}

// farEnd returns the peer of a veth as "node:name", or "" if it is outside the lab. The kernel identifies the peer by
// its ifindex and a netns ID that is local to n.
func (s *shape) farEnd(n nodeShape, a *netlink.LinkAttrs) string {
	for _, o := range s.nodes {
		if id, err := n.handle.GetNetNsIdByFd(int(o.ns)); err == nil && id == a.NetNsID && id >= 0 {
			return s.ends[fmt.Sprint(o.Node, " ", a.ParentIndex)]
		}
	}
	return ""
}
