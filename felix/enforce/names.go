package enforce

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/domain"
)

// Names learns the addresses of DNS names. felix/dnspolicy implements it.
type Names interface {
	// Wrap returns a backend that replaces the names in rules by learned addresses. It works behind the gate, so
	// addresses are also learned while the datastore is unreachable.
	Wrap(Backend) Backend
	// Resolved returns the names that the pod or host with the address client has resolved to addr.
	Resolved(client, addr netip.Addr) domain.Resolutions
	// Reads reports whether the answers for that pod or host are read.
	Reads(client netip.Addr) bool
}

// ReadsDNS reports whether the answers for the pod or host with an address are read.
func (e *Enforcer) ReadsDNS(client netip.Addr) bool {
	return e.cfg.Names != nil && e.cfg.Names.Reads(client)
}

// Resolved returns the names that the pod or host with the address client has resolved to addr. It is cheap, and may
// be called with any lock held.
func (e *Enforcer) Resolved(client, addr netip.Addr) domain.Resolutions {
	if e.cfg.Names == nil {
		return nil
	}
	return e.cfg.Names.Resolved(client, addr)
}

// ReconsiderCut evaluates the cut connections to an address again, because a DNS answer may have allowed it.
func (e *Enforcer) ReconsiderCut(dst netip.Addr) { e.cutter.PokeCut(dst) }
