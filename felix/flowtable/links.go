package flowtable

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/nlmsg"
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
		out[a.Name] = link{up: a.Flags&net.FlagUp != 0, loopback: a.Flags&net.FlagLoopback != 0, bridgePort: bridges[a.MasterIndex], qdisc: shaped[a.Index]}
	}
	return out, nil
}

// watch starts the goroutines that only an enabled flowtable needs, unless they run.
func (o *Offload) watch(ctx context.Context) error {
	if o.stopWatchers != nil {
		return nil
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("subscribe to links: %w", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK | unix.RTMGRP_TC}); err != nil {
		unix.Close(fd)
		return fmt.Errorf("subscribe to links: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "netlink")
	ctx, o.stopWatchers = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { socket.Close() })
	o.watchers.Go(func() { o.followLinks(socket) })
	o.watchers.Go(func() { o.restoreTimeouts(ctx) })
	return nil
}

func (o *Offload) unwatch() {
	o.table.Close()
	if o.stopWatchers != nil {
		o.stopWatchers()
		o.watchers.Wait()
		o.stopWatchers = nil
	}
}

// followLinks schedules a reconciliation at each notification of a link or qdisc, until the socket is closed.
func (o *Offload) followLinks(socket *os.File) {
	var header [unix.SizeofNlMsghdr]byte // the kernel discards the rest of the message
	for {
		if _, err := socket.Read(header[:]); err != nil && !errors.Is(err, unix.ENOBUFS) {
			if !errors.Is(err, os.ErrClosed) {
				o.log.Warn("netlink subscription failed; changes of links wait for the resync", "error", err)
			}
			return
		}
		o.kernelChanged()
	}
}
