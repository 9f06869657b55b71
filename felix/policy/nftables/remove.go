package nftables

import (
	"context"
	"fmt"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/frame"
)

// HasPolicy reports whether the table filters forwarded packets in the calling thread's network namespace.
func HasPolicy() (found bool) {
	_ = nft.With(func(conn *nft.Conn) error { // a kernel without nf_tables has no rules
		return conn.Rules(policyTable, frameChains[frame.Forward].name, func(nft.Rule) { found = true })
	})
	return found
}

// Remove takes the table away, and with it all that is ours. Nothing that
// is not there is an error, nor is a kernel without nf_tables. It must not run beside a Policy. kernel is optional: a
// Host of this network namespace. gone: there was a table.
func Remove(ctx context.Context, kernel Kernel) (gone bool, err error) {
	if kernel == nil {
		kernel = NewHost()
	}
	now, err := kernel.Read(ctx)
	switch {
	case nft.Unsupported(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read table inet %s: %w", TableName, err)
	case !now.there:
		return false, nil
	}
	// Base chains are flushed first. A packet that is in a chain during the deletion would find the maps empty, and be
	// dropped. If the flush fails, the deletion reports the cause.
	var flush strings.Builder
	for name, c := range now.chains {
		if c.base != (base{}) {
			flush.WriteString(policyTable.Command("flush chain", name))
		}
	}
	_ = kernel.Run(ctx, flush.String())
	if err := kernel.Run(ctx, policyTable.Deletion()); err != nil {
		return true, fmt.Errorf("remove table inet %s: %w", TableName, err)
	}
	return true, nil
}
