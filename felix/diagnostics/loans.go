package diagnostics

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// loanSamples is the number of consecutive samples after which a missing route is reported. Blocks lag behind pods.
const loanSamples = 10

// unroutedLoans finds the addresses of this node's blocks that are on other nodes, and that end in the block's blackhole
// route here. A default route does not help, because the blackhole is more specific.
type unroutedLoans struct {
	mu      sync.Mutex
	samples map[model.Loan]int
}

func (u *unroutedLoans) sample(blocks []model.Block, self string, blackholed func(netip.Addr) bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	previous := u.samples
	u.samples = map[model.Loan]int{}
	for i := range blocks {
		if blocks[i].Node != self {
			continue
		}
		for _, loan := range blocks[i].Lent {
			if blackholed(loan.Addr) {
				u.samples[loan] = previous[loan] + 1
			}
		}
	}
}

func (u *unroutedLoans) warnings() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var names []string
	for loan, n := range u.samples {
		if n >= loanSamples {
			names = append(names, fmt.Sprintf("%s on %s", loan.Addr, loan.Node))
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("no host route to %s, so the blackhole route of this node's block drops the packets; "+
		"check that the other node is up, and let the routers advertise the pools' /32 and /128 routes to the nodes", plural.List(names, 3))}
}

func (d *Diagnostics) sampleLoans() {
	d.loans.sample(d.cfg.Host.Snapshot().Blocks, d.cfg.Node, func(a netip.Addr) bool {
		if _, route := d.cfg.Routes.Match(a); route == nil || route.Owner != model.OwnerBlock.String() {
			return false
		}
		link, err := outputLink(a) // WireGuard's table precedes the blackhole
		return err == nil && link == ""
	})
}
