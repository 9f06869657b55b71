package wireguard

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/owned"
)

// Required mode drops the packets to a pool's addresses outside all blocks, because such an address may belong to a block
// that the agent has not read yet. It may also belong to a machine outside the cluster, so the drops are reported.

const (
	// setUnanswered has the recent destinations in the pools that had not replied to a connection yet.
	setUnanswered     = "unanswered"
	unclaimedInterval = 3 * time.Second
	maxUnclaimed      = 3 // addresses in the report
)

// findUnclaimed updates t.unclaimed if that is due.
func (t *tunnel) findUnclaimed() error {
	if !t.plan.required || !t.plan.complete {
		t.unclaimed, t.unclaimedDue = nil, time.Time{}
		return nil
	}
	if time.Now().Before(t.unclaimedDue) {
		return nil
	}
	t.unclaimed, t.unclaimedDue = nil, time.Now().Add(unclaimedInterval)
	recent, err := owned.WireGuard[t.family].Recent(setUnanswered)
	if err != nil {
		return fmt.Errorf("read the destinations of dropped packets: %w", err)
	}
	for _, addr := range recent {
		if len(t.unclaimed) < maxUnclaimed && t.plan.inPods(addr) && !t.claimed(addr) {
			t.unclaimed = append(t.unclaimed, addr.String())
		}
	}
	return nil
}

// claimed reports whether an address belongs to a node's block. The peers' prefixes spare most searches of all claims.
func (t *tunnel) claimed(addr netip.Addr) bool {
	for bits := addr.BitLen(); bits >= 0; bits-- {
		if _, found := t.device.allowed[netip.PrefixFrom(addr, bits).Masked()]; found {
			return true
		}
	}
	return slices.ContainsFunc(t.plan.claims, func(c claim) bool { return c.prefix.Contains(addr) })
}
