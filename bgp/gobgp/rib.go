package gobgp

import (
	"iter"
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

// change is what became of one prefix: the whole new set of next hops, or none.
type change struct {
	prefix netip.Prefix
	hops   []model.NextHop // sorted, unique, read-only; empty: no learned route any more
	local  bool            // the best path is one that was put into the speaker over its API
	// martian: it has next hops and they are left out, since nobody may lead there.
	martian bool
	path    *api.Path // the first of the prefix in the event; of a withdrawal, the one that was best
}

// decode appends the changes of a table event to out. With multipath on, an event holds the best paths of
// each changed prefix, together and complete; what left the set is not mentioned.
//
// links tells, of a path from a link-local peer, which links that may be on and whether it is an
// internal one.
func decode(out []change, paths []*api.Path, links func(*api.Path) ([]string, bool)) []change {
	var c change
	for prefix, set := range pathSets(paths) {
		if c.path != set[0] || c.martian || martian(prefix) { // else packed prefixes share their next hops
			c = changeOf(prefix, set, links)
		}
		c.prefix = prefix
		out = append(out, c)
	}
	return out
}

// pathSets yields the unicast prefixes of a table event, the packed ones too (child.PackedKey), each with its paths.
func pathSets(paths []*api.Path) iter.Seq2[netip.Prefix, []*api.Path] {
	return func(yield func(netip.Prefix, []*api.Path) bool) {
		for n := 0; len(paths) > 0; paths = paths[n:] {
			prefix, ok := prefixOf(paths[0])
			for n = 1; ok && n < len(paths); n++ {
				if p, _ := prefixOf(paths[n]); p != prefix {
					break
				}
			}
			for more := paths[0].NlriBinary; unicast(paths[0].Family) && !erratum.IsShadow(paths[0]); {
				if ok && !yield(prefix, paths[:n]) {
					return
				}
				nlri, size := protowire.ConsumeBytes(more)
				if size < 0 {
					break
				}
				more = more[size:]
				prefix, ok = parseNLRI(nlri)
			}
		}
	}
}

// changeOf decodes the best paths of one prefix.
func changeOf(prefix netip.Prefix, paths []*api.Path, links func(*api.Path) ([]string, bool)) change {
	c := change{prefix: prefix, path: paths[0]}
	for _, p := range paths {
		switch {
		case p.IsWithdraw || p.IsNexthopInvalid:
		case isLocal(p):
			c.local = true
		case martian(prefix):
			c.martian = true
		default:
			c.hops = appendNextHops(c.hops, p, links)
		}
	}
	slices.SortFunc(c.hops, model.NextHop.Compare)
	c.hops = slices.Compact(c.hops)
	return c
}

// martians are destinations that no router may tell a host the way to: the host itself, its
// links and multicast (RFC 1122 section 3.2.1.3, RFC 3927 section 7, RFC 4291 section 2.5). A
// route to 169.254.169.254 or ::1 would take traffic that never leaves the host or its link.
var martians = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("127.0.0.0/8"),
	netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("224.0.0.0/4"),
	netip.MustParsePrefix("255.255.255.255/32"),
	netip.MustParsePrefix("::/96"), // unspecified, loopback and IPv4-compatible
	netip.MustParsePrefix("::ffff:0.0.0.0/96"),
	netip.MustParsePrefix("fe80::/10"),
	netip.MustParsePrefix("ff00::/8"),
}

// martian reports whether the whole prefix lies in one of martians. A wider one, as a default
// route, says nothing of them.
func martian(p netip.Prefix) bool {
	a := p.Addr()
	if a.Is4() {
		// The hot path: nearly every prefix is none of these.
		switch b := a.As4()[0]; {
		case b > 0 && b < 127, b > 127 && b < 169, b > 169 && b < 224, b >= 240 && b < 255:
			return false
		}
	} else if b := a.As16()[0]; b > 0 && b < 0xfe {
		return false
	}
	for _, m := range martians {
		if p.Bits() >= m.Bits() && m.Contains(a) {
			return true
		}
	}
	return false
}

// isLocal reports whether the path came over the API: GoBGP gives it a source without address.
func isLocal(p *api.Path) bool { return p.NeighborIp == "" || p.NeighborIp == "<nil>" }

// isEOR reports whether a path of a table event stands for an End-of-RIB marker.
func isEOR(p *api.Path) bool { return p.Nlri == nil && len(p.NlriBinary) == 0 }

func unicast(f *api.Family) bool {
	return f != nil && f.Safi == api.Family_SAFI_UNICAST && (f.Afi == api.Family_AFI_IP || f.Afi == api.Family_AFI_IP6)
}

// prefixOf reads the NLRI of an IPv4 or IPv6 unicast path.
func prefixOf(p *api.Path) (netip.Prefix, bool) {
	if !unicast(p.Family) || p.Nlri == nil || !is(p.Nlri, "IPAddressPrefix") {
		return netip.Prefix{}, false
	}
	return parseNLRI(p.Nlri.Value)
}

// parseNLRI reads an encoded IPAddressPrefix.
func parseNLRI(nlri []byte) (netip.Prefix, bool) {
	var bits uint64
	var text string
	eachField(nlri, func(n protowire.Number, v uint64, b []byte) {
		switch n {
		case 1:
			bits = v
		case 2:
			text = string(b)
		}
	})
	a, err := netip.ParseAddr(text)
	if err != nil || bits > 128 {
		return netip.Prefix{}, false
	}
	prefix, err := a.Prefix(int(bits))
	return prefix, err == nil
}

// appendNextHops adds the path's next hop, if it is one that the kernel could resolve. What came
// over a link leads back to the router at its other end, as the link-local next hop says that
// GoBGP keeps of none but itself (RFC 2545, section 3; table.ProcessMessage); only an internal
// peer may name a router elsewhere. From another session a link-local next hop leads nowhere.
// There is more than one where the same router is the peer on several links.
func appendNextHops(hops []model.NextHop, p *api.Path, links func(*api.Path) ([]string, bool)) []model.NextHop {
	var hop netip.Addr
	attr, field := nextHopAttribute(p)
	eachField(attr, func(n protowire.Number, _ uint64, b []byte) {
		if n != field || hop.IsValid() {
			return
		}
		a, err := netip.ParseAddr(string(b))
		a = a.Unmap().WithZone("")
		if err == nil && !a.IsUnspecified() && !a.IsLinkLocalUnicast() && !a.IsLoopback() && !a.IsMulticast() {
			hop = a
		}
	})
	if from, err := netip.ParseAddr(p.NeighborIp); err == nil && linkLocal(from) {
		if on, internal := links(p); !internal || !hop.IsValid() {
			for _, link := range on {
				hops = append(hops, model.NextHop{Addr: from.WithZone(link)})
			}
			return hops
		}
	}
	if hop.IsValid() {
		hops = append(hops, model.NextHop{Addr: hop})
	}
	return hops
}

// nextHopAttribute returns the encoded attribute that has the path's next hop, and the field of that.
// MP_REACH_NLRI precedes NEXT_HOP (RFC 4760, section 3).
func nextHopAttribute(p *api.Path) (attr []byte, field protowire.Number) {
	for _, a := range p.Pattrs {
		switch {
		case is(a, "MpReachNLRIAttribute"):
			return a.Value, 2
		case is(a, "NextHopAttribute"):
			attr = a.Value
		}
	}
	return attr, 1
}

// is reports whether the message is GoBGP's of that name.
func is(m *anypb.Any, name string) bool {
	s, ok := strings.CutSuffix(m.TypeUrl, name)
	return ok && strings.HasSuffix(s, ".")
}

// eachField calls f with the varint and the bytes fields of a message; at a malformed one it
// stops. It spares the hot path an allocation per message that protobuf's own decoder costs.
func eachField(m []byte, f func(n protowire.Number, v uint64, b []byte)) {
	for len(m) > 0 {
		n, typ, l := protowire.ConsumeTag(m)
		if l < 0 {
			return
		}
		m = m[l:]
		switch typ {
		case protowire.VarintType:
			v, l := protowire.ConsumeVarint(m)
			if l < 0 {
				return
			}
			f(n, v, nil)
			m = m[l:]
		case protowire.BytesType:
			b, l := protowire.ConsumeBytes(m)
			if l < 0 {
				return
			}
			f(n, 0, b)
			m = m[l:]
		default:
			if l = protowire.ConsumeFieldValue(n, typ, m); l < 0 {
				return
			}
			m = m[l:]
		}
	}
}
