package controlplane

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// gatewaySettleTime is how long a session with a gateway must be established before it replaces the one with a standby.
// Both ends need that time to exchange their routes.
const gatewaySettleTime = 5 * time.Second

// gatewaySessions follows the sessions with default gateways. A file keeps the working ones for the next agent, which
// would otherwise leave a standby gateway that has the node's only session (I3).
type gatewaySessions struct {
	bgp.GatewaySessions
	path   string
	lastUp map[netip.Addr]time.Time
}

func (s *gatewaySessions) load(path string, now time.Time) {
	s.path = path
	s.Working = rundir.LoadList(path, netip.ParseAddr)
	s.lastUp = map[netip.Addr]time.Time{}
	for _, a := range s.Working {
		s.lastUp[a] = now
	}
}

// update takes the start of each established session, and reports whether s.GatewaySessions has changed.
func (s *gatewaySessions) update(gateways []bgp.Gateway, established map[netip.Addr]time.Time, now time.Time) bool {
	var settled []netip.Addr
	for _, g := range gateways {
		since, up := established[g.Addr]
		if !up {
			continue
		}
		s.lastUp[g.Addr] = now
		if now.Sub(since) >= gatewaySettleTime {
			settled = append(settled, g.Addr)
		}
	}
	maps.DeleteFunc(s.lastUp, func(_ netip.Addr, at time.Time) bool { return now.Sub(at) >= bgp.GatewayHold })
	working := slices.SortedFunc(maps.Keys(s.lastUp), netip.Addr.Compare)
	changed := !slices.Equal(working, s.Working) || !slices.Equal(settled, s.Settled)
	s.GatewaySessions = bgp.GatewaySessions{Working: working, Settled: settled}
	return changed
}

// checkGateways recomputes the peers after a change of the sessions with default gateways. It is called with p.mu held.
func (p *plan) checkGateways(established func() map[netip.Addr]time.Time, now time.Time) {
	gateways := p.parts.defaultGateways()
	if len(gateways) == 0 || !p.gateways.update(gateways, established(), now) {
		return
	}
	if err := rundir.SaveList(p.gateways.path, p.gateways.Working); err != nil {
		p.log.Warn("cannot save the sessions with default gateways; the next agent does not peer with a standby gateway", "error", err)
	}
	p.update()
}
