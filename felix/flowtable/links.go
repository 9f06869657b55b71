package flowtable

import (
	"context"
	"fmt"
	"net"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// readLinks returns the kernel's interfaces by name.
func readLinks() (map[string]link, error) {
	all, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	qdiscs, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	if err != nil {
		return nil, fmt.Errorf("list qdiscs: %w", err)
	}
	// The CNI plugin `bandwidth` adds a tbf or an ingress qdisc. clsact only holds BPF programs, which run in any case.
	shaped := map[int]string{}
	for _, q := range qdiscs {
		if kind := q.Type(); kind != "noqueue" && kind != "clsact" {
			shaped[q.Attrs().LinkIndex] = kind
		}
	}
	bridges := map[int]bool{}
	for _, l := range all {
		bridges[l.Attrs().Index] = l.Type() == "bridge"
	}
	out := make(map[string]link, len(all))
	for _, l := range all {
		a := l.Attrs()
		x := link{index: a.Index, up: a.Flags&net.FlagUp != 0, loopback: a.Flags&net.FlagLoopback != 0, bridgePort: bridges[a.MasterIndex], qdisc: shaped[a.Index]}
		x.bypassed = x.up && a.Name == model.TunnelIPIP.Device() && bypassesIPIP()
		out[a.Name] = x
	}
	return out, nil
}

// watch starts the goroutines that only an enabled flowtable needs, unless they run.
func (o *Offload) watch(ctx context.Context) error {
	if o.stopWatchers != nil {
		return nil
	}
	if err := o.watcher.Start(); err != nil {
		return err
	}
	socket, err := openNeighbours()
	if err != nil {
		return err
	}
	ctx, o.stopWatchers = context.WithCancel(ctx)
	o.watchers.Go(func() { o.keepNeighbours(ctx, socket) })
	o.watchers.Go(func() { o.restoreTimeouts(ctx) })
	return nil
}

func (o *Offload) unwatch() {
	o.table.Close()
	o.watcher.Stop()
	if o.stopWatchers != nil {
		o.stopWatchers()
		o.watchers.Wait()
		o.stopWatchers = nil
	}
}
