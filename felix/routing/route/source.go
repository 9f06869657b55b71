package route

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// SetSource sets the preferred source address (RTA_PREFSRC) of routes for each family. The host uses it for its own
// packets to pods. With the zero Addr the kernel selects the source. The addresses must be local, or the kernel rejects
// the routes. Routes through tunnels keep the tunnel's source. SetSource does not block.
func (t *Table) SetSource(v4, v6 netip.Addr) {
	t.ask(request{kind: reqSource, own: []netip.Addr{v4, v6}})
}

// sources interns preferred source addresses. There are few addresses and many routes, so each route stores only a
// one-byte index into known.
type sources struct {
	known  []netip.Addr // index 0 is the zero Addr
	v4, v6 uint8        // indexes of the configured addresses
}

// manySources is the index of every address that does not fit into known. Foreign routes may have any number of
// different sources.
const manySources = 255

func (s *sources) index(a netip.Addr) uint8 {
	if !a.IsValid() {
		return 0
	}
	if s.known == nil {
		s.known = make([]netip.Addr, 1)
	}
	i := slices.Index(s.known, a)
	if i < 0 && len(s.known) < manySources {
		i, s.known = len(s.known), append(s.known, a)
	}
	if i < 0 {
		return manySources
	}
	return uint8(i)
}

func (s *sources) addr(i uint8) netip.Addr {
	if i == 0 {
		return netip.Addr{}
	}
	return s.known[i]
}

// source returns the index in sources.known of the preferred source for the candidate's route.
func (c *core) source(k *cand) uint8 {
	switch {
	case k.set == nil, k.asked != nil, c.owners[k.owner].owner == model.OwnerTunnel:
		return 0 // a blackhole, or a route through a tunnel
	case k.entry.prefix.Addr().Is4():
		return c.sources.v4
	}
	return c.sources.v6
}

// setSources changes the preferred sources, and queues all routes for an update.
func (c *core) setSources(v4, v6 netip.Addr) {
	s := &c.sources
	now4, now6 := s.index(v4), s.index(v6)
	if now4 == manySources || now6 == manySources || now4 == s.v4 && now6 == s.v6 {
		return
	}
	s.v4, s.v6 = now4, now6
	for i := range c.owners {
		for _, k := range c.owners[i].cands {
			delete(c.failed, k.entry)
			c.enqueue(k.entry)
		}
	}
}
