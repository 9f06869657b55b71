package owned

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

const flagTimeout = "timeout"

// ExpiringSet returns a set or map that rules fill with at most size elements. Each rule must have a timeout.
func ExpiringSet(name, typ string, size int) Object {
	set := Set(name, typ, Dynamic, flagTimeout)
	set.limits = fmt.Sprintf(" ; size %d", size)
	return set
}

// RecentSet returns a set of addresses that rules fill with "update". An address stays for 10 s after its last packet.
// A full set ends the rule, so that rule must have no verdict.
func RecentSet(name, typ string) Object {
	set := ExpiringSet(name, typ, 4096)
	set.limits = " ; timeout 10s" + set.limits
	return set
}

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
