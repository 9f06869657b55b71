package routes

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/bgpwire"
	"github.com/causeway-net/causeway/test/sandbox"
)

// Attribute types (RFC 4271, 1997, 4456, 4760 and 8092).
const (
	attrASPath           = 2
	attrNextHop          = 3
	attrLocalPref        = 5
	attrCommunities      = 8
	attrClusterList      = 10
	attrReach            = 14
	attrUnreach          = 15
	attrLargeCommunities = 32
)

// attributes are the compared attributes of a received route.
type attributes struct {
	NextHop     netip.Addr `json:"nextHop"`
	Path        []uint32   `json:"path,omitempty"`
	Communities []string   `json:"communities,omitempty"` // sorted and unique
	LocalPref   uint32     `json:"localPref,omitempty"`
}

// session is a neighbour's end of a BGP session with the node. It advertises routes and stores those it receives.
type session struct {
	name        string
	v6          bool
	external    bool
	sameCluster bool
	conn        net.Conn
	sent        map[netip.Prefix]string // the last UPDATE of each prefix

	mu       sync.Mutex // guards the fields below
	received map[netip.Prefix]attributes
	updates  int
	err      error // why the session ended
}

// dial establishes a session from the namespace ns.
func dial(ns string, s *set, name string, v6 bool) (*session, error) {
	n := neighbours[name]
	x := &session{name: name, v6: v6, external: s.external(name), sameCluster: s.sameCluster(name), received: map[netip.Prefix]attributes{}}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: n.addr(v6).AsSlice()}, Timeout: sandbox.Slow(5 * time.Second)}
	err := sandbox.Do(ns, func() (err error) {
		x.conn, err = dialer.Dial("tcp", netip.AddrPortFrom(onLink(v6, n.link, nodeHost).Addr(), 179).String())
		return err
	})
	if err != nil {
		return nil, err
	}
	family := bgpwire.IPv4Unicast
	if v6 {
		family = bgpwire.IPv6Unicast
	}
	open := bgpwire.Open(int(n.as), 240, n.addr(false), family, bgpwire.FourOctetAS(n.as))
	if err := bgpwire.Establish(x.conn, open); err != nil {
		x.conn.Close()
		return nil, err
	}
	go x.read()
	return x, nil
}

// read stores UPDATEs and answers KEEPALIVEs until the connection ends.
func (x *session) read() {
	for {
		msg, err := bgpwire.Read(x.conn)
		x.mu.Lock()
		switch {
		case err != nil:
		case bgpwire.Kind(msg) == bgpwire.TypeUpdate:
			x.update(msg)
		case bgpwire.Kind(msg) == bgpwire.TypeKeepalive:
			_, err = x.conn.Write(msg)
		case bgpwire.Kind(msg) == bgpwire.TypeNotification:
			err = fmt.Errorf("received NOTIFICATION %x", msg[bgpwire.HeaderLength:])
		}
		x.err = err
		x.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// update applies an UPDATE. Like a real router, it treats a route with a loop, or with its own address as next hop, as withdrawn.
func (x *session) update(msg []byte) {
	x.updates++
	withdrawn, list, announced := bgpwire.Split(msg)
	var a attributes
	looped := false
	for _, attr := range list {
		v := attr.Value
		switch attr.Type {
		case attrASPath:
			for ; len(v) > 0; v = v[2+4*int(v[1]):] {
				a.Path = append(a.Path, words(v[2:2+4*int(v[1])])...)
			}
		case attrNextHop:
			a.NextHop, _ = netip.AddrFromSlice(v)
		case attrLocalPref:
			a.LocalPref = words(v)[0]
		case attrCommunities:
			for _, c := range words(v) {
				a.Communities = append(a.Communities, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
			}
		case attrLargeCommunities:
			for c := range slices.Chunk(words(v), 3) {
				a.Communities = append(a.Communities, fmt.Sprintf("%d:%d:%d", c[0], c[1], c[2]))
			}
		case attrClusterList:
			looped = x.sameCluster && slices.Contains(words(v), words(netip.MustParseAddr(clusterID).AsSlice())[0])
		case attrReach:
			a.NextHop, _ = netip.AddrFromSlice(v[4:20])
			announced = v[5+int(v[3]):]
		case attrUnreach:
			withdrawn = v[3:]
		}
	}
	slices.Sort(a.Communities)
	a.Communities = slices.Compact(a.Communities)
	for _, p := range x.prefixes(withdrawn) {
		delete(x.received, p)
	}
	for _, p := range x.prefixes(announced) {
		x.received[p] = a
		if looped || slices.Contains(a.Path, neighbours[x.name].as) || a.NextHop == neighbours[x.name].addr(x.v6) {
			delete(x.received, p)
		}
	}
}

func words(b []byte) (out []uint32) {
	for word := range slices.Chunk(b, 4) {
		out = append(out, binary.BigEndian.Uint32(word))
	}
	return out
}

func (x *session) prefixes(nlri []byte) (out []netip.Prefix) {
	for len(nlri) > 0 {
		bits := int(nlri[0])
		end := 1 + (bits+7)/8
		bytes := make([]byte, neighbours[x.name].addr(x.v6).BitLen()/8)
		copy(bytes, nlri[1:end])
		addr, _ := netip.AddrFromSlice(bytes)
		out = append(out, netip.PrefixFrom(addr, bits))
		nlri = nlri[end:]
	}
	return out
}

// advertise sends the changes that lead to the session's routes of a set.
func (x *session) advertise(routes []route) error {
	want := map[netip.Prefix]string{}
	var out []byte
	for _, r := range routes {
		if r.From != x.name || r.Prefix.Addr().Is6() != x.v6 {
			continue
		}
		want[r.Prefix] = string(x.encode(r))
		if want[r.Prefix] != x.sent[r.Prefix] {
			out = append(out, want[r.Prefix]...)
		}
	}
	for p := range x.sent {
		switch {
		case want[p] != "":
		case x.v6:
			out = append(out, bgpwire.Update(nil, bgpwire.Encode(bgpwire.Unreach(2, bgpwire.Prefix(p))), nil)...)
		default:
			out = append(out, bgpwire.Update(bgpwire.Prefix(p), nil, nil)...)
		}
	}
	x.sent = want
	_, err := x.conn.Write(out)
	return err
}

func (r route) nextHop() netip.Addr {
	n := neighbours[r.From]
	if r.ViaToR {
		n.host = 1
	}
	return n.addr(r.Prefix.Addr().Is6())
}

func (x *session) encode(r route) []byte {
	list := []bgpwire.Attribute{bgpwire.Origin}
	if x.external {
		list = append(list, bgpwire.ASPath(slices.Insert(slices.Clone(r.Path), 0, neighbours[x.name].as)...))
	} else {
		list = append(list, bgpwire.ASPath(r.Path...), bgpwire.Attr(bgpwire.WellKnown, attrLocalPref, bgpwire.U32(max(r.LocalPref, 100))))
	}
	var standard, large []byte
	for _, c := range r.Communities {
		var parts []uint32
		for part := range strings.SplitSeq(c, ":") {
			n, _ := strconv.ParseUint(part, 10, 32) // the generator's constants are valid
			parts = append(parts, uint32(n))
		}
		if len(parts) == 2 {
			standard = append(standard, bgpwire.U32(parts[0]<<16|parts[1])...)
		} else {
			large = append(large, bgpwire.U32(parts...)...)
		}
	}
	if standard != nil {
		list = append(list, bgpwire.Attr(bgpwire.Transitive, attrCommunities, standard))
	}
	if large != nil {
		list = append(list, bgpwire.Attr(bgpwire.Transitive, attrLargeCommunities, large))
	}
	if x.v6 {
		return bgpwire.Update(nil, bgpwire.Encode(append(list, bgpwire.Reach(2, r.nextHop().AsSlice(), bgpwire.Prefix(r.Prefix)))...), nil)
	}
	return bgpwire.Update(nil, bgpwire.Encode(append(list, bgpwire.NextHop(r.nextHop()))...), bgpwire.Prefix(r.Prefix))
}
