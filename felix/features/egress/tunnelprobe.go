package egress

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/model"
)

// probeTunnel sends a probe from an alias through the tunnel of a slot, and reports whether the previous one got a reply.
// The holder's kernel replies through the tunnel if it admits the alias. It must be called in the node's network namespace.
func (p *prober) probeTunnel(addr, from netip.Addr, s slot) (replied bool, err error) {
	p.mu.Lock()
	if t := p.targets[addr]; t != nil {
		replied, t.tunnelReplied = t.tunnelReplied, false
	}
	p.mu.Unlock()
	const ttl = 64
	to := model.EgressAliases[p.family].Addr() // no range has this alias, and no pool contains it
	message, protocol := p.message(addr, p.tunnelNonce, 0), pick[uint8](p.family, unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6)
	if p.family == ipv6 {
		binary.BigEndian.PutUint16(message[2:], checksum.Internet(slices.Concat(pseudoHeader(protocol, from, to, message), message)))
	}
	return replied, sendThrough(familySlot{p.family, s}, []packet{{to, ipPacket(protocol, ttl, from, to, message)}})
}
