package gobgp

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp"
)

// wireRoute is a route as it appears in an UPDATE message.
type wireRoute struct {
	prefix      netip.Prefix
	path        []uint32
	communities []string // sorted, unique
	hop         netip.Addr
	localPref   uint32 // 0 if the attribute is missing
}

func (r wireRoute) String() string {
	return fmt.Sprintf("path %v communities %v local preference %d", r.path, r.communities, r.localPref)
}

// fakePeer is an in-process BGP peer. It advertises routes and records the routes that it receives.
type fakePeer struct {
	t    *testing.T
	addr netip.Addr
	asn  uint32

	mu       sync.Mutex
	conn     net.Conn
	initial  []wireRoute // advertised at the start of each session
	received map[netip.Prefix]wireRoute
	sessions int
	ended    int
}

// fakePeer starts a fakePeer on a new address and adds it to the desired peers.
func (l *lab) fakePeer(asn uint32, v6 bool, initial []wireRoute) *fakePeer {
	l.t.Helper()
	at, listener := l.listenAsPeer(asn, v6)
	x := &fakePeer{t: l.t, addr: at, asn: asn, initial: initial}
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go x.serve(c)
		}
	}()
	return x
}

// listenAsPeer listens on a new address and adds it to the desired peers.
func (l *lab) listenAsPeer(asn uint32, v6 bool) (netip.Addr, net.Listener) {
	l.t.Helper()
	l.links++
	at, far := l.addr(200, 2*l.links), l.addr(200, 2*l.links+1)
	if v6 {
		six := func(host int) netip.Addr {
			return netip.AddrFrom16([16]byte{0: 0xfd, 1: 0x99, 3: byte(l.id), 15: byte(host)})
		}
		at, far = six(2*l.links), six(2*l.links+1)
	}
	listener := l.listenOnLoopback(at, far)
	l.t.Cleanup(func() { listener.Close() })
	l.want.Peers = append(l.want.Peers, bgp.Peer{
		Addr: at, Port: 179, ASN: asn, LocalASN: ownASN, LocalAddr: far, Multihop: asn != ownASN,
		RestartTime: bgp.DefaultRestartTime, HoldTime: bgp.DefaultHoldTime, Keepalive: bgp.DefaultHoldTime / 3, Resource: "fake",
	})
	l.want.ListenAddrs = append(l.want.ListenAddrs, far)
	return at, listener
}

// listenOnLoopback listens at a peer's address. In a real lab it adds both addresses of the session to lo.
func (l *lab) listenOnLoopback(peer, node netip.Addr) net.Listener {
	l.t.Helper()
	at := netip.AddrPortFrom(peer, 179)
	if l.sim != nil {
		return l.sim.listen(at, "", 0)
	}
	for _, a := range []netip.Addr{peer, node} {
		must(l.t, "ip", "addr", "replace", netip.PrefixFrom(a, a.BitLen()).String(), "dev", "lo", "nodad")
	}
	listener, err := net.Listen("tcp", at.String())
	if err != nil {
		l.t.Fatal(err)
	}
	return listener
}

func (x *fakePeer) serve(c net.Conn) {
	defer c.Close()
	family := packet.RF_IPv4_UC
	if x.addr.Is6() {
		family = packet.RF_IPv6_UC
	}
	send := func(m *packet.BGPMessage) bool {
		b, err := m.Serialize()
		if err != nil {
			x.t.Errorf("fake peer %s: %v", x.addr, err)
			return false
		}
		_, err = c.Write(b)
		return err == nil
	}
	if !send(packet.NewBGPOpenMessage(uint16(x.asn), 90, netip.AddrFrom4([4]byte{1, 1, 1, x.addr.AsSlice()[x.addr.BitLen()/8-1]}).String(), []packet.OptionParameterInterface{
		packet.NewOptionParameterCapability([]packet.ParameterCapabilityInterface{packet.NewCapMultiProtocol(family), packet.NewCapFourOctetASNumber(x.asn)}),
	})) {
		return
	}
	for {
		head := make([]byte, packet.BGP_HEADER_LENGTH)
		if _, err := io.ReadFull(c, head); err != nil {
			break
		}
		body := make([]byte, int(head[16])<<8+int(head[17])-len(head))
		if _, err := io.ReadFull(c, body); err != nil {
			break
		}
		m, err := packet.ParseBGPMessage(append(head, body...))
		if err != nil {
			x.t.Errorf("fake peer %s: %v", x.addr, err)
			break
		}
		switch b := m.Body.(type) {
		case *packet.BGPOpen:
			x.mu.Lock()
			x.received = map[netip.Prefix]wireRoute{}
			x.sessions++
			x.conn = c
			initial := x.initial
			x.mu.Unlock()
			ok := send(packet.NewBGPKeepAliveMessage())
			for _, r := range initial {
				ok = ok && send(r.update(x.asn == ownASN))
			}
			if !ok || !send(packet.NewEndOfRib(family)) {
				return
			}
		case *packet.BGPKeepAlive: // echo it, so that the hold timer does not expire
			if !send(m) {
				return
			}
		case *packet.BGPUpdate:
			x.receive(b)
		}
	}
	x.mu.Lock()
	x.ended++
	x.mu.Unlock()
}

func (r wireRoute) update(internal bool) *packet.BGPMessage {
	attrs := []packet.PathAttributeInterface{packet.NewPathAttributeOrigin(0), packet.NewPathAttributeAsPath([]packet.AsPathParamInterface{packet.NewAs4PathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, r.path)})}
	if len(r.path) == 0 {
		attrs[1] = packet.NewPathAttributeAsPath(nil)
	}
	if internal {
		attrs = append(attrs, packet.NewPathAttributeLocalPref(r.localPref))
	}
	plain, large, err := parseCommunities(r.communities)
	if err != nil {
		panic(err)
	}
	if len(plain) > 0 {
		attrs = append(attrs, packet.NewPathAttributeCommunities(plain))
	}
	if len(large) > 0 {
		var list []*packet.LargeCommunity
		for _, c := range large {
			list = append(list, &packet.LargeCommunity{ASN: c.GlobalAdmin, LocalData1: c.LocalData1, LocalData2: c.LocalData2})
		}
		attrs = append(attrs, packet.NewPathAttributeLargeCommunities(list))
	}
	bits, addr := uint8(r.prefix.Bits()), r.prefix.Addr().String()
	if r.prefix.Addr().Is6() {
		attrs = append(attrs, packet.NewPathAttributeMpReachNLRI(r.hop.String(), []packet.AddrPrefixInterface{packet.NewIPv6AddrPrefix(bits, addr)}))
		return packet.NewBGPUpdateMessage(nil, attrs, nil)
	}
	return packet.NewBGPUpdateMessage(nil, append(attrs, packet.NewPathAttributeNextHop(r.hop.String())), []*packet.IPAddrPrefix{packet.NewIPAddrPrefix(bits, addr)})
}

func (x *fakePeer) receive(u *packet.BGPUpdate) {
	x.mu.Lock()
	defer x.mu.Unlock()
	prefix := func(n packet.AddrPrefixInterface) netip.Prefix { return netip.MustParsePrefix(n.String()) }
	var r wireRoute
	var list []netip.Prefix
	for _, n := range u.WithdrawnRoutes {
		delete(x.received, prefix(n))
	}
	for _, n := range u.NLRI {
		list = append(list, prefix(n))
	}
	for _, a := range u.PathAttributes {
		switch a := a.(type) {
		case *packet.PathAttributeMpUnreachNLRI:
			for _, n := range a.Value {
				delete(x.received, prefix(n))
			}
		case *packet.PathAttributeMpReachNLRI:
			for _, n := range a.Value {
				list = append(list, prefix(n))
			}
		case *packet.PathAttributeAsPath:
			for _, s := range a.Value {
				r.path = append(r.path, s.GetAS()...)
			}
		case *packet.PathAttributeCommunities:
			for _, c := range a.Value {
				r.communities = append(r.communities, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
			}
		case *packet.PathAttributeLargeCommunities:
			for _, c := range a.Values {
				r.communities = append(r.communities, c.String())
			}
		case *packet.PathAttributeLocalPref:
			r.localPref = a.Value
		case *packet.PathAttributeExtendedCommunities:
			x.t.Errorf("fake peer %s received extended communities: %v", x.addr, a)
		}
	}
	slices.Sort(r.communities)
	r.communities = slices.Compact(r.communities)
	for _, p := range list {
		r.prefix = p
		x.received[p] = r
	}
}

// flap withdraws and advertises routes on the established session.
func (x *fakePeer) flap(withdraw, advertise []wireRoute) {
	x.t.Helper()
	var out []byte
	add := func(m *packet.BGPMessage) {
		b, err := m.Serialize()
		if err != nil {
			x.t.Fatal(err)
		}
		out = append(out, b...)
	}
	for _, r := range withdraw {
		bits, addr := uint8(r.prefix.Bits()), r.prefix.Addr().String()
		if r.prefix.Addr().Is6() {
			add(packet.NewBGPUpdateMessage(nil, []packet.PathAttributeInterface{packet.NewPathAttributeMpUnreachNLRI([]packet.AddrPrefixInterface{packet.NewIPv6AddrPrefix(bits, addr)})}, nil))
		} else {
			add(packet.NewBGPUpdateMessage([]*packet.IPAddrPrefix{packet.NewIPAddrPrefix(bits, addr)}, nil, nil))
		}
	}
	for _, r := range advertise {
		add(r.update(x.asn == ownASN))
	}
	x.mu.Lock()
	c := x.conn
	x.mu.Unlock()
	if _, err := c.Write(out); err != nil {
		x.t.Fatal(err)
	}
}

// setInitial sets the routes that the peer advertises when its next session starts.
func (x *fakePeer) setInitial(routes []wireRoute) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.initial = routes
}

// has returns the route that the peer has received for a prefix.
func (x *fakePeer) has(p netip.Prefix) (wireRoute, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r, ok := x.received[p]
	return r, ok
}

// firstSessionUp reports whether the peer's first session is still up.
func (x *fakePeer) firstSessionUp() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.sessions == 1 && x.ended == 0
}
