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

// startWatching requests a resync whenever a routing rule is deleted (I5). The probe socket reports a device that is
// down or deleted. Routes, addresses and peers wait for the periodic resync.
func (e *Encryption) startWatching() error {
	if e.unwatch != nil {
		return nil
	}
	w, err := nlmsg.Watch(unix.NETLINK_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE)
	if err != nil {
		return fmt.Errorf("subscribe to changes of rules: %w", err)
	}
	deleted := func(m nlmsg.Message) bool {
		return m.Type == unix.RTM_DELRULE && !bytes.Contains(m.Body, []byte(model.WorkloadPrefix)) // felix/egress has rules for pods
	}
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	e.unwatch = func() { cancel(); running.Wait() }
	running.Go(func() {
		if err := w.Run(ctx, deleted, e.loop.PokeResync); err != nil {
			e.cfg.Log.Warn("netlink subscription failed; repairs wait for the resync", "error", err)
		}
	})
	return nil
}

func (e *Encryption) stopWatching() {
	if e.unwatch != nil {
		e.unwatch()
		e.unwatch = nil
	}
}
