package host

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/model"
)

// Query selects the exits to read.
type Query struct {
	Self    *model.Node
	Peers   []*model.Node
	Routers []model.Router
	MTU     int // the largest packet that pods can cause; 0 if unknown
	// Left is an uplink that the node avoids. Its routers get probes for the link's own address. Optional.
	Left string
}

// Exits is the result of a Query.
type Exits struct {
	Peers []exchange.Peer
	Links []exchange.Link
	// Sessions has the addresses of the directly connected routers, by link name.
	Sessions map[string][]netip.Addr
}

// survey caches the kernel's objects for one Query.
type survey struct {
	Query
	links    map[int]netlink.Link
	macs     map[nextHop][6]byte
	sessions []nextHop
	// routers names each router once, although it has an address in each family.
	routers map[station]netip.Addr
	out     Exits
}

type station struct {
	link int
	mac  [6]byte
}

// ReadExits reads the next hops to each peer: those of the kernel's route, and the BGP peers on other links.
func ReadExits(q Query) Exits {
	s := survey{Query: q, links: map[int]netlink.Link{}, macs: map[nextHop][6]byte{}, routers: map[station]netip.Addr{}}
	s.out.Sessions = map[string][]netip.Addr{}
	for _, r := range q.Routers {
		s.addSession(r)
	}
	for _, n := range q.Peers {
		s.out.Peers = append(s.out.Peers, exchange.Peer{Name: n.Name, Exits: append(s.toPeer(n, false), s.toPeer(n, true)...)})
	}
	if loops := s.loops(); len(loops) > 0 {
		s.out.Peers = append(s.out.Peers, exchange.Peer{Name: q.Self.Name, Exits: loops})
	}
	return s.out
}

// addSession skips a multihop peer.
func (s *survey) addSession(r model.Router) {
	hop := nextHop{gateway: r.Addr.WithZone("")}
	if r.Addr.Zone() == "" {
		if hops, _ := nextHops(r.Addr); len(hops) == 1 && !hops[0].gateway.IsValid() {
			hop.link = hops[0].link
		}
	} else if link := readLink(0, nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(r.Addr.Zone()))); link != nil {
		hop.link = link.Attrs().Index
	}
	link := s.uplink(hop.link)
	if link == nil {
		return
	}
	name := link.Attrs().Name
	s.out.Sessions[name] = append(s.out.Sessions[name], r.Addr)
	s.sessions = append(s.sessions, hop)
	s.routers[station{hop.link, s.mac(hop)}] = r.ID
}

// uplink returns an Ethernet link with a carrier, or nil.
func (s *survey) uplink(index int) netlink.Link {
	link, cached := s.links[index]
	if !cached && index != 0 {
		link = readLink(index)
		s.links[index] = link
	}
	if link == nil || link.Attrs().EncapType != "ether" || link.Attrs().RawFlags&unix.IFF_LOWER_UP == 0 {
		return nil
	}
	return link
}

func (s *survey) mac(hop nextHop) [6]byte {
	mac, cached := s.macs[hop]
	if !cached {
		mac = neighbour(hop)
		s.macs[hop] = mac
	}
	return mac
}

func (s *survey) toPeer(n *model.Node, v6 bool) (out []exchange.Exit) {
	src, dst := s.Self.Address(v6), n.Address(v6)
	if !src.IsValid() || !dst.IsValid() {
		return nil
	}
	routed, mtu := nextHops(dst)
	for _, hop := range routed {
		out = s.appendExit(out, hop, exchange.Exit{Src: src, Dst: dst, MTU: mtu, Routed: true})
	}
	for _, hop := range s.sessions {
		carriesFamily := hop.gateway.Is6() == v6 || hop.gateway.Is6() && hop.gateway.IsLinkLocalUnicast()
		if carriesFamily && !slices.ContainsFunc(routed, func(r nextHop) bool { return r.link == hop.link }) {
			out = s.appendExit(out, hop, exchange.Exit{Src: src, Dst: dst, MTU: mtu})
		}
	}
	return out
}

func (s *survey) loops() (out []exchange.Exit) {
	for _, hop := range s.sessions {
		if s.uplink(hop.link).Attrs().Name != s.Left {
			continue
		}
		source := lookUp(hop.gateway, netlink.RouteGetOptions{OifIndex: hop.link}).Src
		if own, ok := netip.AddrFromSlice(source); ok {
			out = s.appendExit(out, hop, exchange.Exit{Src: cmp.Or(s.Self.Address(own.Is6()), own), Dst: own})
		}
	}
	return out
}

// appendExit completes an exit, and appends it if its neighbour is resolved.
func (s *survey) appendExit(out []exchange.Exit, hop nextHop, e exchange.Exit) []exchange.Exit {
	link := s.uplink(hop.link)
	if link == nil || len(out) == exchange.MaxExits {
		return out
	}
	e.Link = s.describe(link)
	e.Left = e.Link.Name == s.Left
	e.MAC = s.mac(nextHop{hop.link, cmp.Or(hop.gateway, e.Dst)})
	e.MTU = min(link.Attrs().MTU, cmp.Or(e.MTU, MaxMTU), cmp.Or(s.MTU, MaxMTU), MaxMTU)
	duplicate := func(o exchange.Exit) bool { return o.Link == e.Link && o.MAC == e.MAC && o.Dst == e.Dst }
	if e.MAC == [6]byte{} || slices.ContainsFunc(out, duplicate) {
		return out
	}
	if key := (station{hop.link, e.MAC}); hop.gateway.IsValid() && hop.gateway != e.Dst {
		e.Router = cmp.Or(s.routers[key], hop.gateway)
		s.routers[key] = e.Router
	}
	return append(out, e)
}

// describe also adds the link to the result.
func (s *survey) describe(link netlink.Link) exchange.Link {
	for _, known := range s.out.Links {
		if known.Index == link.Attrs().Index {
			return known
		}
	}
	out := exchange.Link{Index: link.Attrs().Index, Name: link.Attrs().Name, Bond: isMaster(cmp.Or(parent(link), link))}
	s.out.Links = append(s.out.Links, out)
	return out
}
