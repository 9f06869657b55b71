package egress

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// lacks has the errors of the kernel features that only a holder needs. The rules that use a missing one are left out,
// because the kernel would refuse the whole table, and the node's own pods need that.
type lacks struct {
	zones error // the node cannot translate
	dup   error // the node cannot relay
}

// checkFeatures updates s.lacks, and reports whether the plan must change. It tries nft_dup only on a holder, because
// that loads the module. It tries a missing feature again at each read of the kernel.
func (s *stack) checkFeatures(v *view, cfg *Config, reread bool) (changed bool) {
	family := s.family.table().Family
	was := s.lacks
	if s.view == nil || reread && was.zones != nil {
		s.lacks.zones = cfg.check(nft.Zones, family)
	}
	if len(v.holds) > 0 && (!s.dupChecked || reread && was.dup != nil) {
		s.lacks.dup, s.dupChecked = cfg.check(nft.Dup, family), true
	}
	return (was.zones == nil) != (s.lacks.zones == nil) || (was.dup == nil) != (s.lacks.dup == nil)
}

// limitation returns how missing features affect this node as a holder, or nil.
func (s *stack) limitation() error {
	switch {
	case len(s.holds) == 0 || !s.hasTable(): // the error of the table has the cause
	case s.lacks.zones != nil:
		return fmt.Errorf("this node does not advertise its %s egress addresses; select other holders: %w", s.family, s.lacks.zones)
	case s.lacks.dup != nil:
		return fmt.Errorf("this holder translates but cannot relay %s packets to another holder, so a drain loses some: %w", s.family, s.lacks.dup)
	}
	return nil
}

// hasTable reports whether the kernel has the nftables table. Without it only the guards affect a pod.
func (s *stack) hasTable() bool { return s.ledger.have[activeTable.key()] != nil }
