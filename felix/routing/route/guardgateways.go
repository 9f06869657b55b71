package route

import (
	"net/netip"
	"slices"
	"sync"
)

// guardInputs holds the last arguments of Guard and GuardGateways, which have different callers.
type guardInputs struct {
	sync.Mutex
	own, others, gateways []netip.Addr
}

func (in *guardInputs) request() request {
	return request{kind: reqGuard, own: in.own, others: slices.Concat(in.others, in.gateways)}
}

// GuardGateways guards the addresses of default gateways, in addition to the addresses passed to Guard.
func (t *Table) GuardGateways(gateways []netip.Addr) {
	t.guarded.Lock()
	defer t.guarded.Unlock()
	if slices.Equal(gateways, t.guarded.gateways) {
		return
	}
	t.guarded.gateways = slices.Clone(gateways)
	t.ask(t.guarded.request())
}
