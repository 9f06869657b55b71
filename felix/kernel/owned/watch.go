package owned

import (
	"context"
	"sync"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// watch subscribes to changes of the table, except those from the netlink port own. Lost notifications (ENOBUFS) count
// as a change.
func (r *Reconciler) watch(own uint32) (stop func(), err error) {
	subscription, err := nft.Subscribe(1 << 20)
	if err != nil {
		return nil, err
	}
	if r.large {
		_ = subscription.OnlyTables([4]byte([]byte(r.table.Name))) // without the filter there are only more reads
	}
	changed := func() {
		r.stale.Store(true)
		r.changed()
	}
	each := func(n nft.Notification) {
		if n.Port != own && n.InTable(r.table.Table) {
			changed()
		}
	}
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() {
		if err := subscription.Run(ctx, each, changed); err != nil {
			r.log.Warn("netlink subscription failed; repairs wait for the resync", "table", r.table.Name, "error", err)
		}
	})
	return func() { cancel(); running.Wait() }, nil
}
