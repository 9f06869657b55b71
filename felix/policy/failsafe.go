package policy

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

const bgpPort = numbers.BGPPort

// bfdPorts are the UDP ports of single-hop BFD (RFC 5881) and multihop BFD (RFC 5883).
var bfdPorts = []uint16{3784, 4784}

// withBFD returns a copy of ports that also opens the BFD ports for each network for which the BGP port is open.
// Dropped BFD packets reset the BGP session, so opening only the BGP port does not keep the session up.
func withBFD(ports []model.FailsafePort) []model.FailsafePort {
	out := slices.Clone(ports)
	for _, p := range ports {
		if p.Protocol != model.ProtocolTCP || p.Port != bgpPort {
			continue
		}
		for _, port := range bfdPorts {
			if bfd := (model.FailsafePort{Protocol: model.ProtocolUDP, Port: port, Net: p.Net}); !slices.Contains(out, bfd) {
				out = append(out, bfd)
			}
		}
	}
	return out
}

// SetTunnelPorts adds UDP ports to the failsafe ports of both directions, and replaces those of the previous call.
func (e *Engine) SetTunnelPorts(ports []uint16) {
	e.tunnelPorts = nil
	for _, port := range ports {
		e.tunnelPorts = append(e.tunnelPorts, model.FailsafePort{Protocol: model.ProtocolUDP, Port: port})
	}
	if e.givenHost != nil {
		e.SetHost(*e.givenHost)
	}
}

// SetExemptMark sets model.HostPolicy.ExemptMark.
func (e *Engine) SetExemptMark(mark uint32) {
	if e.exemptMark = mark; e.givenHost != nil {
		e.SetHost(*e.givenHost)
	}
}

// SetMigrationPorts adds failsafe ports for the sessions of live migrations, and replaces those of the previous call.
func (e *Engine) SetMigrationPorts(in, out []model.FailsafePort) {
	e.migrationIn = in
	e.migrationOut = out
	if e.givenHost != nil {
		e.SetHost(*e.givenHost)
	}
}
