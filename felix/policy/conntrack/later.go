package conntrack

import (
	"net/netip"
	"time"
)

// PokeLater is like Poke, but the round starts up to 250 ms later. All calls within that time share one walk of the
// kernel's table, which takes milliseconds of CPU time.
func (c *Cutter) PokeLater(addrs ...netip.Addr) {
	s := scopeOf(addrs)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.later.empty() {
		time.AfterFunc(settle, c.startLater)
	}
	c.later.add(s)
}

// startLater starts the round that PokeLater requested.
func (c *Cutter) startLater() {
	c.mu.Lock()
	c.pending.add(c.later)
	c.later = scope{}
	c.mu.Unlock()
	c.loop.Poke()
}

// scopeOf returns the scope of the flows of addrs, or of all flows if addrs is empty.
func scopeOf(addrs []netip.Addr) scope {
	s := scope{all: len(addrs) == 0, addrs: make(map[netip.Addr]struct{}, len(addrs)), since: time.Now()}
	for _, a := range addrs {
		s.addrs[a.Unmap()] = struct{}{}
	}
	return s
}
