package owned

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
)

// flagTimeout is the flag of a RecentSet, and recentLimits are its further options.
const flagTimeout, recentLimits = "timeout", " ; timeout 10s ; size 4096"

// RecentSet returns a set of addresses that rules fill with "update". An address stays for 10 s after its last packet.
// A full set ends the rule, so that rule must have no verdict.
func RecentSet(name, typ string) Object { return Set(name, typ, Dynamic, flagTimeout) }

// Recent returns the addresses in a RecentSet, sorted. A missing set has none.
func (t Table) Recent(set string) (out []netip.Addr, err error) {
	err = nft.With(func(conn *nft.Conn) error {
		elements, err := conn.Elements(t.Table, set)
		for _, e := range elements {
			out = append(out, keyAddr(e))
		}
		return err
	})
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out), err // a dump repeats elements while the set is resized
}

// ClearRecent empties a RecentSet.
func (t Table) ClearRecent(ctx context.Context, set string) error {
	return nft.Run(ctx, fmt.Sprintf("flush set %s %s %s", t.Family, t.Name, set))
}
