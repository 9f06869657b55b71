package egress

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// DirectMark is the mark with which a packet from or to a steered pod is routed, unless it enters the tunnel.
const DirectMark = uint32(slotDirect) << slotShift

// Path is how this node sends the packets of a connection that a local pod opens.
type Path struct {
	// Rule has neither Via nor Blocked if the packets are routed as without egress addresses. The other fields are set if
	// it has Via.
	Rule      model.EgressRule
	Holder    string
	Device    string
	Remote    netip.Addr // the outer destination; the zero Addr if Holder is this node
	Encrypted bool       // Remote is a WireGuard address
	Mark      uint32     // selects the routing table
}

// Explain returns the path from a source to a destination, which is the one after DNAT.
func (e *Egress) Explain(from, to netip.Addr) Path {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.report.views[familyOf(to)]
	if v == nil || v.isInternal(to) {
		return Path{}
	}
	for _, p := range e.in.pods {
		if !slices.Contains(p.Addresses, from) {
			continue
		}
		r := match(p.effectiveRules(), to)
		if reason := e.blocked(p, r); r.To.IsValid() && reason != "" {
			return Path{Rule: model.EgressRule{To: r.To, Blocked: reason}}
		} else if !r.Via.IsValid() {
			return Path{Rule: r}
		}
		a := e.report.addresses[r.Via]
		t := v.tunnels[a.via]
		path := Path{Rule: r, Holder: a.via, Device: linkTunnel, Remote: t.remote, Encrypted: t.encrypted, Mark: a.slot.mark() | numbers.WireGuardMark}
		if a.via == v.self {
			path.Device = linkLoopOut
		}
		return path
	}
	return Path{}
}

// Accepts reports whether this node holds an egress address, and whether it translates a source to it.
func (e *Egress) Accepts(from, addr netip.Addr) (held, accepted bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	held = e.report.addresses[addr].held
	c := e.in.clients.lookup(from)
	return held, held && c != nil && slices.Contains(c.Addresses, addr)
}

// Alias returns the source that a holder of addr sees in a client's new connections with ports. It returns the zero Addr
// if that is the client's own address.
func (e *Egress) Alias(from, addr netip.Addr) (none netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c, v := e.in.clients.lookup(from), e.report.views[familyOf(addr)]
	if c == nil || v == nil || v.addresses[addr].keepsSources || e.in.snap.Node(c.Node) == nil {
		return none
	}
	if claim, _ := ports.Parse(e.in.snap.Node(c.Node).EgressPorts); claim.Active.Size > 0 {
		return alias(familyOf(addr), claim.Active)
	}
	return none
}
