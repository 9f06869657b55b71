package egress

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The links. A packet for this node enters linkLoopOut and arrives on linkLoopIn.
const (
	linkTunnel  = model.EgressDevice
	linkLoopOut = model.EgressDevice + "-tx"
	linkLoopIn  = model.EgressDevice + "-rx"
)

// family is an IP family.
type family int

const (
	ipv4 family = iota
	ipv6
)

var families = [...]family{ipv4, ipv6}

func familyOf(a netip.Addr) family {
	if a.Is4() {
		return ipv4
	}
	return ipv6
}

// pick returns the value for the family.
func pick[T any](f family, v4, v6 T) T {
	if f == ipv4 {
		return v4
	}
	return v6
}

func (f family) String() string   { return pick(f, "IPv4", "IPv6") }
func (f family) number() int      { return pick(f, unix.AF_INET, unix.AF_INET6) }
func (f family) table() nft.Table { return owned.Egress[f].Table }

func (f family) everything() netip.Prefix {
	return netip.PrefixFrom(pick(f, netip.IPv4Unspecified(), netip.IPv6Unspecified()), 0)
}

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// The bits of the packet mark. The mark of a steered connection has its slot in the same bits.
const (
	markOwn   = numbers.ExemptMark // the tunnel's outer packets, probes, and the other packets that this package creates
	markSlots = numbers.EgressMarks
	slotShift = 23
)

// slot is the number of an egress address on this node and in its family. It selects the mark, the routing table, the
// conntrack zone and the next hop. 0 is no slot.
type slot int

const (
	maxAddresses      = 508
	slotGuards   slot = 0   // its routing table is for the packets without a slot
	slotDirect   slot = 509 // a packet from or to a steered pod takes its ordinary route; the slot ends after routing
	slotDiscard  slot = 510 // the packet is discarded after conntrack has recorded its connection
	slotReturn   slot = 511 // a holder returns the packet to a client, or relays it to another holder
)

// tableBase plus the slot is the number of the routing table and of the conntrack zone.
const tableBase = numbers.FirstEgressTable

// A probe is an ICMP echo message with this identifier, whose data begins with probeMagic. An ordinary ping can have the
// identifier, too.
const (
	probeID    = 7200
	probeMagic = 0x63776567
)

// refreshTTL identifies the packets that only create a connection on the holder. A forwarded packet cannot have it.
const refreshTTL = 255

func (s slot) mark() uint32 { return uint32(s) << slotShift }
func (s slot) table() int   { return tableBase + int(s) }

// gateway returns the next hop of the slot's routes. It exists only as a neighbour entry.
func (s slot) gateway(f family) netip.Addr {
	high, low := byte(s>>8), byte(s)
	return pick(f, netip.AddrFrom4([4]byte{169, 254, 72 + high, low}), netip.AddrFrom16([16]byte{0xfe, 0x80, 13: 0x72, 14: high, 15: low}))
}

// returnMAC is the destination of the packets that a holder sends into the tunnel.
//
// All destinations are group addresses, so a link receives them whatever its own address is. The kernel forwards such a
// packet only after the rules have changed its type, and so not while the rules are missing.
const returnMAC = "07:00:00:00:00:01"

// discardMAC is the destination of the packets of slotDiscard.
const discardMAC = "07:00:00:00:00:02"

// requestMAC returns the destination of the packets that are to be translated to an address. It is part of the protocol
// between nodes.
func requestMAC(a netip.Addr) string {
	mac := net.HardwareAddr{0x03, 0, 0, 0, 0, 0}
	if a.Is4() {
		copy(mac[2:], a.AsSlice())
	} else {
		sum := sha256.Sum256(a.AsSlice())
		copy(mac[1:], sum[:])
	}
	return mac.String()
}

// The roles of the chains that an address can have. Their names contain the slot and the address, from which the next
// agent restores the slots.
const (
	roleVia     = "via"     // steers a pod's packet to the address
	roleRequest = "request" // admits a packet from the tunnel
	roleHold    = "hold"    // receives the packets for the address
)

func addressChain(role string, s slot, a netip.Addr) string {
	return fmt.Sprintf("%s-%d-%s", role, s, strings.ReplaceAll(a.String(), ":", "_"))
}

func parseAddressChain(name string) (s slot, a netip.Addr, ok bool) {
	fields := strings.Split(name, "-")
	if len(fields) != 3 {
		return 0, a, false
	}
	n, numberErr := strconv.Atoi(fields[1])
	a, addrErr := netip.ParseAddr(strings.ReplaceAll(fields[2], "_", ":"))
	return slot(n), a, numberErr == nil && addrErr == nil && n >= 1 && n <= maxAddresses
}

var errNoSlot = errors.New("a node can use and hold at most " + strconv.Itoa(maxAddresses) + " egress addresses of a family; the packets of the others are dropped")

// slots assigns the slots of one family.
type slots struct {
	of        map[netip.Addr]slot
	taken     [maxAddresses + 1]bool
	last      slot // the search continues here, so that a released slot rests for as long as possible
	exhausted bool // an address has got no slot
}

func (s *slots) assign(a netip.Addr, n slot) {
	if s.of == nil {
		s.of = map[netip.Addr]slot{}
	}
	if s.of[a] == 0 && !s.taken[n] {
		s.of[a], s.taken[n], s.last = n, true, n
	}
}

// get returns the slot of an address, and assigns one if necessary. It returns 0 if all are taken.
func (s *slots) get(a netip.Addr) slot {
	for i := slot(0); i < maxAddresses && s.of[a] == 0; i++ {
		s.assign(a, (s.last+i)%maxAddresses+1)
	}
	s.exhausted = s.exhausted || s.of[a] == 0
	return s.of[a]
}

func (s *slots) release(a netip.Addr) {
	s.taken[s.of[a]] = false
	delete(s.of, a)
}
