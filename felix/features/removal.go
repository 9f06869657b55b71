package features

import (
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
)

// Removal deletes objects from the kernel, and collects the results. It continues after an error.
type Removal struct {
	// Done has a line for each object that existed.
	Done []string
	Err  error
}

// Note records the result of a deletion.
func (r *Removal) Note(removed bool, err error, format string, args ...any) {
	r.Err = errors.Join(r.Err, err)
	if removed && err == nil {
		r.Done = append(r.Done, fmt.Sprintf(format, args...))
	}
}

// Link deletes a link. The kernel removes its routes and neighbour entries.
func (r *Removal) Link(name string) {
	removed, err := rtnl.RemoveLink(name)
	r.Note(removed, err, "link %s removed", name)
}

// Routing deletes the routing rules and routes of a feature.
func (r *Removal) Routing(s rtnl.Scope, feature string) {
	family := "IPv4"
	if s.IPv6 {
		family = "IPv6"
	}
	n, err := rtnl.Remove(s)
	r.Note(n > 0, err, "%d %s routes and routing rules of %s removed", n, family, feature)
}

// Table deletes an nftables table.
func (r *Removal) Table(ctx context.Context, t nft.Table) {
	removed, err := t.Remove(ctx)
	r.Note(removed, err, "%s removed from nftables", t)
}
