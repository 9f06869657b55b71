package hop

import (
	"context"

	"github.com/causeway-net/causeway/felix/diagnostics/capacity"
)

// fullTables reports the kernel tables that have no room for the packet's entry.
func (p *packet) fullTables(context.Context) error {
	if p.cfg.Tables == nil {
		return nil
	}
	neighbours := capacity.Neighbour4
	if p.fib.Neighbour.Is6() {
		neighbours = capacity.Neighbour6
	}
	for _, t := range p.cfg.Tables() {
		switch {
		case !t.Full:
		case t.Name == capacity.Conntrack && !p.q.Reply && !p.Untracked:
			p.stop("conntrack", t.Remedy(), "%s", t.Problem())
		case t.Name == neighbours && !p.fib.Local && p.fib.Tunnel == nil: // a tunnel's neighbours are permanent
			p.Warn("link", t.Remedy(), "%s", t.Problem())
		}
	}
	return nil
}
