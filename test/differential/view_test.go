package differential

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// view is the compared state of one fabric: the node's FIB, and the routes that each peer has from the node.
type view map[entry]route

// entry is a prefix in the routing table of a peer, or in the node's FIB if peer is 0.
type entry struct {
	peer   int
	prefix netip.Prefix
}

func (e entry) String() string {
	if e.peer == 0 {
		return fmt.Sprintf("node's FIB, %s", e.prefix)
	}
	return fmt.Sprintf("%s's table, %s", peer{N: e.peer}.Name(), e.prefix)
}

// route has the attributes of a route by name. A route of the FIB has "via" only.
type route map[string]string

func (r route) String() string {
	if r == nil {
		return "no route"
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		parts = append(parts, name+" "+r[name])
	}
	return strings.Join(parts, "; ")
}

// diff describes the entries that differ, sorted.
func diff(causeway, reference view) []string {
	all := maps.Clone(causeway)
	maps.Copy(all, reference)
	var out []string
	for e := range all {
		if got, want := causeway[e], reference[e]; !maps.Equal(got, want) {
			out = append(out, fmt.Sprintf("%s\n    Causeway:  %s\n    reference: %s", e, got, want))
		}
	}
	slices.Sort(out)
	return out
}

// readFIB returns the routes that routing daemons have installed in the node's main table.
func (s *side) readFIB() (view, error) {
	routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) { return s.netlink.RouteList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("%s: list routes: %w", s.node, err)
	}
	hops := map[netip.Prefix][]string{}
	for _, r := range routes {
		if r.Protocol == unix.RTPROT_KERNEL {
			continue
		}
		prefix, err := netip.ParsePrefix(r.Dst.String())
		if err != nil {
			return nil, fmt.Errorf("%s: route %s: %w", s.node, r, err)
		}
		switch {
		case r.Type == unix.RTN_BLACKHOLE:
			hops[prefix] = append(hops[prefix], "blackhole")
		case r.Type != unix.RTN_UNICAST:
			hops[prefix] = append(hops[prefix], fmt.Sprint("type ", r.Type))
		case len(r.MultiPath) == 0:
			r.MultiPath = []*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via}}
		}
		for _, hop := range r.MultiPath {
			gateway := hop.Gw
			if via, ok := hop.Via.(*netlink.Via); ok { // RFC 8950
				gateway = via.Addr
			}
			hops[prefix] = append(hops[prefix], fmt.Sprintf("%s%%%s", gateway, s.links[hop.LinkIndex]))
		}
	}
	v := view{}
	for prefix, list := range hops {
		slices.Sort(list)
		v[entry{0, prefix}] = route{"via": strings.Join(list, ", ")}
	}
	return v, nil
}

// read returns the view of one fabric. It leaves out peers that do not run.
func (s *side) read(top topology, st state) (view, error) {
	v, err := s.readFIB()
	if err != nil {
		return nil, err
	}
	for _, p := range top.Peers {
		if !st.running(p.N) {
			continue
		}
		for _, session := range p.Sessions() {
			routes, err := receivedRoutes(s.host(p.N), session.Name)
			if err != nil {
				return nil, err
			}
			for prefix, r := range routes {
				v[entry{p.N, prefix}] = r
			}
		}
	}
	return v, nil
}
