package enforce

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// SetMigrationPorts sets the ports on which the sessions of live migrations pass host endpoints.
func (e *Enforcer) SetMigrationPorts(in, out []model.FailsafePort) {
	e.changeExemptions(func() { e.engine.SetMigrationPorts(in, out) })
}

// AllowsCopy reports whether the programmed rules allow a connection that began with p on another node.
func (e *Enforcer) AllowsCopy(p trace.Packet, fromHost, toHost bool) bool {
	p.Names = e.Resolved(p.Src, p.Dst).All() // a connection outlives the TTL
	return e.Evaluate(p, fromHost, toHost).Allowed
}

// ReconsiderCopies evaluates the connections of a pod again within 250 ms.
func (e *Enforcer) ReconsiderCopies(addrs []netip.Addr) { e.cutter.PokeLater(addrs...) }
