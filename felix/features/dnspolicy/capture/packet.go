package capture

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Kind is the type of a Packet.
type Kind uint8

// The kinds.
const (
	Query     Kind = iota // a copy of a client's packet to a trusted server
	Answer                // a trusted server's packet, which waits for Release
	Untrusted             // a sample of another server's packets
)

// Packet is a packet from or to a client.
type Packet struct {
	Kind Kind
	ID   uint32 // of an Answer
	Link uint32 // the index of the pod's interface, or 0 for the host
	Data []byte // from the IP header
	// Src, Dst and UDP are read at fixed offsets of the IP header. Only the parser reads further.
	Src, Dst netip.Addr
	UDP      bool
}

// The attributes of a packet's message.
const (
	attrHeader   = 1 // of both
	logIn        = 4
	logOut       = 5
	logPayload   = 9
	queueOut     = 6
	queuePayload = 10
)

func parse(m nlmsg.Message) (p Packet, ok bool) {
	if m.Type != queuePacket && m.Type != logPacket || len(m.Body) < nft.HeaderLen {
		return p, false
	}
	var attrs [queuePayload + 1][]byte
	for typ, v := range nlmsg.Attributes(m.Body[nft.HeaderLen:]) {
		if int(typ) < len(attrs) {
			attrs[typ] = v
		}
	}
	switch header := attrs[attrHeader]; {
	case len(header) < 4:
		return p, false
	case m.Type == queuePacket:
		p = Packet{Kind: Answer, ID: nlmsg.Big(header[:4]), Link: nlmsg.Big(attrs[queueOut]), Data: attrs[queuePayload]}
	case header[2] == unix.NF_INET_PRE_ROUTING || header[2] == unix.NF_INET_LOCAL_OUT:
		p = Packet{Kind: Query, Link: nlmsg.Big(attrs[logIn]), Data: attrs[logPayload]}
	default:
		p = Packet{Kind: Untrusted, Link: nlmsg.Big(attrs[logOut]), Data: attrs[logPayload]}
	}
	switch b := p.Data; {
	case len(b) >= 20 && b[0]>>4 == 4:
		p.Src = netip.AddrFrom4([4]byte(b[12:]))
		p.Dst = netip.AddrFrom4([4]byte(b[16:]))
		p.UDP = b[9] == unix.IPPROTO_UDP
	case len(b) >= 40 && b[0]>>4 == 6:
		p.Src = netip.AddrFrom16([16]byte(b[8:]))
		p.Dst = netip.AddrFrom16([16]byte(b[24:]))
		p.UDP = b[6] == unix.IPPROTO_UDP
	}
	return p, true
}
