package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/test/lab"
)

// Routes of the sender: /24s from firstRoute on.
var firstRoute = netip.MustParseAddr("20.0.0.0")

// routeAt is the i-th route of the sender.
func routeAt(i int) netip.Prefix {
	b := firstRoute.As4()
	binary.BigEndian.PutUint32(b[:], binary.BigEndian.Uint32(b[:])+uint32(i)<<8)
	return netip.PrefixFrom(netip.AddrFrom4(b), 24)
}

// fibWatch counts, from outside, the sender's routes that come into a node's kernel. It
// listens as `ip monitor` does, for whoever writes them, and drains its socket every few
// milliseconds: so it costs every receiver the same, and little.
type fibWatch struct {
	socket *nlmsg.Socket
	want   int
	seen   []bool
	have   int // of the first want routes, those that are as they should be
	// refused says which routes should not be in the kernel; nil: all should.
	refused func(i int) bool

	first, last time.Time // of the first and the last change for the better, to fibTick
}

// fibTick is how exact a fibWatch's times are.
const fibTick = 2 * time.Millisecond

// watchFIB begins to listen in n for the first want routes.
func watchFIB(n *lab.Node, want int) (*fibWatch, error) {
	w := &fibWatch{want: want, seen: make([]bool, want)}
	err := n.Do(func() (err error) {
		w.socket, err = nlmsg.Open(nlmsg.Config{
			Protocol: unix.NETLINK_ROUTE, Nonblock: true, Receive: 256 << 20, Read: 64 << 10, Groups: []uint{unix.RTNLGRP_IPV4_ROUTE},
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("node %s: watching routes: %w", n, err)
	}
	return w, nil
}

func (w *fibWatch) close() {
	w.socket.Close()
	w.socket = nil
}

// expect changes which routes should be in the kernel.
func (w *fibWatch) expect(refused func(i int) bool) {
	w.refused, w.have = refused, 0
	for i, there := range w.seen {
		if there != refused(i) {
			w.have++
		}
	}
}

// wait returns when all routes are as they should be.
func (w *fibWatch) wait(ctx context.Context) error {
	tick := time.NewTicker(fibTick)
	defer tick.Stop()
	for {
		before := w.have
		if err := w.drain(); err != nil {
			return fmt.Errorf("watching routes: %w", err)
		}
		if w.have > before {
			w.last = time.Now()
			if before == 0 {
				w.first = w.last
			}
		}
		if w.have == w.want {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%d of %d routes are right: %w", w.have, w.want, context.Cause(ctx))
		}
	}
}

// drain reads what has come. Losing a message (ENOBUFS) is an error: counts would be wrong.
func (w *fibWatch) drain() (err error) {
	for err == nil {
		err = w.socket.ReceiveMany(512, func(m nlmsg.Message) error {
			w.note(m.Type, m.Body)
			return nil
		})
	}
	if errors.Is(err, unix.EAGAIN) {
		return nil
	}
	return err
}

// note counts a route of the sender that has come or gone. The layout is struct rtmsg
// and its attributes (include/uapi/linux/rtnetlink.h).
func (w *fibWatch) note(kind uint16, body []byte) {
	there := kind == unix.RTM_NEWROUTE
	if !there && kind != unix.RTM_DELROUTE || len(body) < unix.SizeofRtMsg || body[1] != 24 || body[4] != unix.RT_TABLE_MAIN {
		return
	}
	for b := body[unix.SizeofRtMsg:]; len(b) >= unix.SizeofRtAttr; {
		size := int(binary.NativeEndian.Uint16(b))
		if size < unix.SizeofRtAttr || size > len(b) {
			return
		}
		if binary.NativeEndian.Uint16(b[2:]) == unix.RTA_DST && size == unix.SizeofRtAttr+4 {
			base := firstRoute.As4()
			i := int(binary.BigEndian.Uint32(b[unix.SizeofRtAttr:])-binary.BigEndian.Uint32(base[:])) >> 8
			if i < 0 || i >= w.want || w.seen[i] == there {
				return
			}
			w.seen[i] = there
			if refused := w.refused != nil && w.refused(i); there != refused {
				w.have++
			} else {
				w.have--
			}
			return
		}
		b = b[min(len(b), (size+3)&^3):]
	}
}
