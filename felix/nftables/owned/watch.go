package owned

import (
	"context"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// watch subscribes to changes of the table, except those from the netlink port own. Lost notifications (ENOBUFS) count
// as a change.
func (r *Reconciler) watch(own uint32) (stop func(), err error) {
	w, err := nlmsg.Watch(unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES)
	if err != nil {
		return nil, err
	}
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() {
		err := w.Run(ctx, func(m nlmsg.Message) bool { return m.Port != own && r.table.concerns(m) }, func() {
			r.stale.Store(true)
			r.changed()
		})
		if err != nil {
			r.log.Warn("netlink subscription failed; repairs wait for the resync", "table", r.table.Name, "error", err)
		}
	})
	return func() { cancel(); running.Wait() }, nil
}

// concerns reports whether a notification is about the table. It runs for each change of kube-proxy, and so reads only
// the table's name, which is attribute 1 of every message but NFT_MSG_NEWGEN.
func (t Table) concerns(m nlmsg.Message) bool {
	if m.Type&0xff == unix.NFT_MSG_NEWGEN || len(m.Body) < nft.HeaderLen || nft.Family(m.Body[0]) != t.Family {
		return false
	}
	for typ, value := range nlmsg.Attributes(m.Body[nft.HeaderLen:]) {
		if typ == unix.NFTA_TABLE_NAME {
			return strings.TrimSuffix(string(value), "\x00") == t.Name
		}
	}
	return false
}
