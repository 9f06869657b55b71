// Package drift starts a repair when the kernel reports a change of a link, address, sysctl, route, routing rule,
// neighbour entry or qdisc (I5). felix/kernel/owned does the same for nftables.
//
// Of a link's sysctls, the kernel reports forwarding, rp_filter, proxy_arp and a few others (netconf). It does not report
// the IPv4 routes that it removes with a link or an address, so a feature with routes must also watch those.
package drift

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// minInterval is the time between two repairs. It batches a burst such as `sysctl --system`, and limits the cost of a
// program that reverts each repair.
const minInterval = 200 * time.Millisecond

// Watcher is a subscription. It has no socket and no goroutine unless it is started. Start and Stop must not be called
// concurrently.
type Watcher struct {
	Log   *slog.Logger // required
	Kinds Kind         // required
	// MainProtocol selects the routes of the main table that are reported, which may have a full BGP feed. Optional: none.
	MainProtocol uint8
	// MainDefaults selects the default routes of the main table instead, with any protocol. Optional.
	MainDefaults bool
	// Concerns reports whether a change needs a repair. It also gets the changes of this process, and Lost. Required.
	Concerns func(Change) bool
	// Repair is called after such a change: at once, but at most every minInterval. It must not block. Required.
	Repair func()

	stop func() // nil unless started
}

// Start subscribes in the network namespace of the calling thread, unless the Watcher is started. The caller must read
// the kernel's state afterwards.
func (w *Watcher) Start() error {
	if w.stop != nil {
		return nil
	}
	socket, err := nlmsg.Watch(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Groups: w.Kinds.groups(), Receive: 1 << 20, Read: 32 << 10})
	if err != nil {
		return fmt.Errorf("subscribe to changes of the kernel: %w", err)
	}
	switch {
	case w.MainDefaults:
		err = socket.Filter(mainTableFilter(offsetDstLen, 0))
	case w.Kinds&Route != 0:
		err = socket.Filter(mainTableFilter(offsetProtocol, w.MainProtocol))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("filter the notifications of routes: %w", err), socket.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	due := make(chan struct{}, 1)
	offer := func(c Change) {
		if w.Concerns(c) {
			select {
			case due <- struct{}{}:
			default:
			}
		}
	}
	running.Go(func() { w.repair(ctx, due) })
	running.Go(func() {
		each := func(m nlmsg.Message) {
			if c, ok := parse(m); ok {
				if c.Link == "" && c.index > 0 {
					c.Link = socket.LinkName(c.index)
				}
				offer(c)
			}
		}
		if err := socket.Run(ctx, each, func() { offer(Change{Kind: Lost}) }); err != nil {
			w.Log.Warn("netlink subscription failed; repairs wait for the resync", "error", err)
		}
	})
	w.stop = func() { cancel(); running.Wait() }
	return nil
}

func (w *Watcher) repair(ctx context.Context, due <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-due:
			w.Repair()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(minInterval):
		}
	}
}

// Stop ends the subscription. It waits for running calls of Concerns and Repair.
func (w *Watcher) Stop() {
	if w.stop != nil {
		w.stop()
		w.stop = nil
	}
}

// Enable calls Start or Stop.
func (w *Watcher) Enable(on bool) error {
	if on {
		return w.Start()
	}
	w.Stop()
	return nil
}
