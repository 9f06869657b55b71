package enforce

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// Names learns the addresses of DNS names. felix/features/dnspolicy implements it.
type Names interface {
	// Wrap returns a backend that replaces the names in rules by learned addresses. It works behind the gate, so
	// addresses are also learned while the datastore is unreachable.
	Wrap(Backend) Backend
	// Ready reports whether the backend may get a delta. It returns false while the answers for a running pod's first
	// rule with names are not read yet. Enforcer.Resume must then be called. It does not block.
	Ready(*policy.Delta) bool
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

// Resume passes the deltas to the backend for which Names.Ready has returned false.
func (e *Enforcer) Resume() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hand()
	e.tell()
}
