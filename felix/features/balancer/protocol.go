package balancer

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
)

// All nodes must agree on the values in this file, also across releases.

// vniOf returns the VXLAN network identifier of the packets for the node with an address. A node accepts only its own.
//
// Each step of a search leads to a higher address, so it cannot loop if the sender and the receiver agree on that address.
// The outer destination does not show this, because with WireGuard it is another address.
func vniOf(node netip.Addr) uint32 { return max(seedOf(node.String())&0xffffff, 1) }

// tunnelHeader matches the tunnel's packets for any node, by the flags of VXLAN and the first byte of receiverMAC.
const tunnelHeader = "@th,64,32 0x8000000 @th,128,8 0x3 "

// phase is the step at which a packet is, as the TTL with which it arrives from the tunnel.
type phase int

const (
	phaseOwner        phase = 64 + 2*iota // to the owner
	phaseOwnerChanged                     // the same, from a node whose shares have changed within udpWindow
	phaseDirect                           // to the member that has reported the connection
	phaseSearch                           // to the next member
	phaseSearchUnsure                     // the same, after a node whose members have changed within resetDelay
	phaseSilent                           // a copy for a member that replies to no probes, where it ends
	phaseFinal                            // back to the owner, because no member has the connection
	phaseFinalUnsure                      // the same, but the search may have missed a member
	phaseAffinity                         // a new connection, to the next member that may have its client
	phaseOpen                             // back to the owner, because no member has the client
	phaseFound                            // a copy for the owner, from the member that has the connection
)

// phaseConfirmed is a copy for the owner, from a member that has received a UDP flow in phaseDirect. It arrives with a TTL
// that phaseFound also matches, so an agent of 0.6.0 handles it as that phase.
const phaseConfirmed = phaseFound + 1

// set returns the statement that sets the phase. It must precede each "dup", which decrements the TTL.
func (p phase) set() string { return fmt.Sprintf("$ttl set %d ", p+1) }

// is returns the match of the phase, whether it was set on this node or on the sender.
func (p phase) is() string { return p.through(p) }

// through returns the match of a range of phases.
func (p phase) through(last phase) string { return fmt.Sprintf("$ttl %d-%d ", p, last+1) }

// notThrough returns the opposite match.
func (p phase) notThrough(last phase) string { return fmt.Sprintf("$ttl != %d-%d ", p, last+1) }

// A probe is an ICMP echo request with this identifier, whose data begins with probeMagic.
const (
	probeID    = 7180
	probeMagic = 0x63776c62
)

// senderMAC returns the address of a node's tunnel device, which identifies the sender of a packet.
func senderMAC(node string) net.HardwareAddr {
	sum := sha256.Sum256([]byte(node))
	return append(net.HardwareAddr{0x02}, sum[:5]...)
}

// receiverMAC returns the destination of all packets. It is a group address, so every device receives it.
func receiverMAC(cookie [5]byte) net.HardwareAddr {
	return append(net.HardwareAddr{0x03}, cookie[:]...)
}

// seedOf returns the seed of the hash for one choice. The kernel replaces the seed 0 by a random one.
func seedOf(name string) uint32 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint32(sum[:]) | 1<<31
}
