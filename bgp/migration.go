package bgp

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// GracefulShutdown is the community GRACEFUL_SHUTDOWN (RFC 8326).
const GracefulShutdown = "65535:0"

// demotedLocalPref is the lowest LOCAL_PREF that GoBGP can set.
const demotedLocalPref = 1

// lowPadding is the padding of model.PreferenceLow. It must be shorter than that of a demoted route.
const lowPadding = rankPadding - 1

// addMigrating adds or replaces the host routes of persistent addresses. Every router must prefer a migration's target
// to its source, without a route policy.
func (b *builder) addMigrating(s *Speaker) {
	for i := range b.Snapshot.Blocks {
		for _, shared := range b.Snapshot.Blocks[i].Shared {
			if shared.Active.Node == b.Node || shared.Alternate.Node == b.Node {
				s.ExpectedLocalPrefs = append(s.ExpectedLocalPrefs, demotedLocalPref, b.elevatedLocalPref(shared.Addr))
			}
		}
	}
	for addr, preference := range b.Migrating {
		prefix := netip.PrefixFrom(addr, addr.BitLen())
		if pool := b.pool(prefix); pool != nil && pool.DisableBGPExport {
			continue
		}
		a := b.described(Advert{Prefix: prefix})
		switch preference {
		case model.PreferenceLow:
			covers := func(block Advert) bool { return !block.Prefix.IsSingleIP() && block.Prefix.Contains(addr) }
			if !slices.ContainsFunc(s.Adverts, covers) {
				continue
			}
			a.Padding = lowPadding
		case model.PreferenceDemoted:
			// Some routers ignore the community, and some remove private AS numbers.
			a = a.with(GracefulShutdown)
			a.Padding = rankPadding
			a.LocalPref = demotedLocalPref
		case model.PreferenceElevated:
			a.LocalPref = b.elevatedLocalPref(addr)
		}
		s.Adverts = Apply(s.Adverts, []Change{{Advert: a}})
	}
}

// elevatedLocalPref returns the value that Calico's nodes turn into the kernel's metric.
func (b *builder) elevatedLocalPref(addr netip.Addr) uint32 {
	return uint32(model.FilterPriority - b.Snapshot.Felix.LiveMigration.ElevatedPriority(addr))
}

// elevatedPriorities returns the priorities of elevated routes, if an export rule of the filters matches on priority.
func (b *builder) elevatedPriorities(filters []model.BGPFilter) (out []int) {
	hasPriority := func(r model.FilterRule) bool { return r.Priority != 0 }
	for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		matches := func(f model.BGPFilter) bool { return slices.ContainsFunc(f.Rules(true, family.Is6()), hasPriority) }
		if slices.ContainsFunc(filters, matches) {
			out = append(out, b.Snapshot.Felix.LiveMigration.ElevatedPriority(family))
		}
	}
	return slices.Compact(out)
}
