package wireguard

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/nlmsg"
)

// subscriptions request a resync when a routing rule or one of the nftables tables changes (I5). The probe socket reports
// a device that is down or deleted. Routes, addresses and peers wait for the periodic resync.
var subscriptions = []struct {
	protocol int
	groups   []uint
	concerns func(nlmsg.Message) bool
}{
	{unix.NETLINK_ROUTE, []uint{unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE}, func(m nlmsg.Message) bool {
		return m.Type == unix.RTM_DELRULE && !bytes.Contains(m.Body, []byte(model.WorkloadPrefix)) // felix/egress has rules for pods
	}},
	{unix.NETLINK_NETFILTER, []uint{unix.NFNLGRP_NFTABLES}, func(m nlmsg.Message) bool { return bytes.Contains(m.Body, []byte(FilterTable)) }},
}

// startWatching starts the subscriptions, unless they run.
func (e *Encryption) startWatching() error {
	if e.unwatch != nil {
		return nil
	}
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	e.unwatch = func() { cancel(); running.Wait() }
	for _, s := range subscriptions {
		w, err := nlmsg.Watch(s.protocol, s.groups...)
		if err != nil {
			e.stopWatching()
			return fmt.Errorf("subscribe to changes of rules: %w", err)
		}
		running.Go(func() {
			if err := w.Run(ctx, s.concerns, e.loop.PokeResync); err != nil {
				e.cfg.Log.Warn("netlink subscription failed; repairs wait for the resync", "error", err)
			}
		})
	}
	return nil
}

func (e *Encryption) stopWatching() {
	if e.unwatch != nil {
		e.unwatch()
		e.unwatch = nil
	}
}
