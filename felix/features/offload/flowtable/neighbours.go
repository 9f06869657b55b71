package flowtable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Since Linux 6.19 and 6.18.45 (commit b5964aac51e0), an offloaded packet copies the address in its next hop's neighbour
// entry, and neither refreshes nor resolves that entry. The kernel therefore collects it as unused. The next packet
// creates it again in the state NUD_NONE, and the flow goes to 00:00:00:00:00:00 from then on.
//
// This file does what the normal path would do. It runs on all kernels, because distributions backport that commit. It
// polls, because the kernel does not report the creation of an entry.

const (
	neighbourInterval = 500 * time.Millisecond
	// maxRefreshed is the number of dynamic entries outside the pods' links up to which stale ones are refreshed. The
	// kernel must remain able to shrink a larger table, whose default limit is 1024. An entry that a flow needs is then
	// resolved again within neighbourInterval.
	maxRefreshed = 256

	attrFlagsExt = 15 // NDA_FLAGS_EXT
)

// neighbour identifies an entry.
type neighbour struct {
	index int // of the link
	addr  netip.Addr
}

// neighbourPlan decides which entries need a request. It does no I/O.
type neighbourPlan struct {
	probed map[neighbour]bool // the entries whose resolution this package has started
}

// next takes the states of the dynamic entries on the devices. It returns the entries to resolve, and those to delete.
//
// An entry whose resolution has failed is deleted once. It returns only if a flow still uses it, so a dead neighbour is
// not probed forever. Other failed entries stay, because the kernel avoids their routers.
func (p *neighbourPlan) next(states map[neighbour]uint16, devices map[int]string) (resolve, remove []neighbour) {
	others := 0
	for n := range states {
		if !members.IsPod(devices[n.index]) {
			others++
		}
	}
	probed := map[neighbour]bool{}
	for n, state := range states {
		switch {
		case state == unix.NUD_NONE, state == unix.NUD_STALE && (others <= maxRefreshed || members.IsPod(devices[n.index])):
			resolve, probed[n] = append(resolve, n), true
		case !p.probed[n] || state == unix.NUD_REACHABLE:
		case state == unix.NUD_FAILED:
			remove = append(remove, n)
		default:
			probed[n] = true
		}
	}
	p.probed = probed
	return resolve, remove
}

// keepNeighbours keeps the next hops of offloaded flows resolved until ctx is cancelled. It closes the socket.
func (o *Offload) keepNeighbours(ctx context.Context, socket neighbourSocket) {
	defer socket.Close()
	var plan neighbourPlan
	for tick := time.Tick(neighbourInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		o.mu.Lock()
		devices := o.devices
		o.mu.Unlock()
		err := socket.refresh(&plan, devices)
		if err != nil {
			err = fmt.Errorf("offloaded connections can stall: %w", err)
		}
		o.mu.Lock()
		o.neighbourErr = err
		o.mu.Unlock()
	}
}

type neighbourSocket struct{ *nlmsg.Socket }

func openNeighbours() (neighbourSocket, error) {
	s, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16})
	return neighbourSocket{s}, err
}

func (s neighbourSocket) refresh(plan *neighbourPlan, devices map[int]string) error {
	states, err := nlmsg.RetryDump(func() (map[neighbour]uint16, error) { return s.list(devices) })
	if err != nil {
		return fmt.Errorf("list neighbours: %w", err)
	}
	resolve, remove := plan.next(states, devices)
	request := func(typ uint16, flags byte, entries []neighbour) {
		for _, n := range entries {
			// The entry or its link may have been deleted meanwhile.
			if failed := s.Request(n.message(typ, unix.NLM_F_ACK, flags), nil); failed != nil && !errors.Is(failed, unix.ENOENT) && !errors.Is(failed, unix.ENODEV) {
				err = fmt.Errorf("refresh the neighbour %s on %s: %w", n.addr, devices[n.index], failed)
			}
		}
	}
	request(unix.RTM_NEWNEIGH, unix.NTF_USE, resolve)
	request(unix.RTM_DELNEIGH, 0, remove)
	return err
}

// list returns the states of the entries on the devices, except those that are static or that other software maintains.
func (s neighbourSocket) list(devices map[int]string) (map[neighbour]uint16, error) {
	out := map[neighbour]uint16{}
	return out, s.Request(neighbour{}.message(unix.RTM_GETNEIGH, unix.NLM_F_DUMP, 0), func(m nlmsg.Message) {
		if len(m.Body) < unix.SizeofNdMsg {
			return
		}
		n, state, flags := neighbour{index: int(binary.NativeEndian.Uint32(m.Body[4:]))}, binary.NativeEndian.Uint16(m.Body[8:]), m.Body[10]
		if devices[n.index] == "" || state&(unix.NUD_PERMANENT|unix.NUD_NOARP) != 0 || flags&unix.NTF_EXT_LEARNED != 0 {
			return
		}
		for typ, v := range nlmsg.Attributes(m.Body[unix.SizeofNdMsg:]) {
			switch typ {
			case unix.NDA_DST:
				n.addr, _ = netip.AddrFromSlice(v)
			case attrFlagsExt:
				return
			}
		}
		if n.addr.IsValid() {
			out[n] = state
		}
	})
}

// message returns a request about the entry. The zero neighbour stands for all entries.
func (n neighbour) message(typ, flags uint16, entryFlags byte) []byte {
	family := byte(unix.AF_UNSPEC)
	if n.addr.Is4() {
		family = unix.AF_INET
	} else if n.addr.Is6() {
		family = unix.AF_INET6
	}
	var e nlmsg.Encoder
	at := e.Begin(typ, flags, 0)
	e.Buf = binary.NativeEndian.AppendUint32(append(e.Buf, family, 0, 0, 0), uint32(n.index))
	e.Buf = append(e.Buf, 0, 0, entryFlags, 0) // the state, the flags and the type
	if n.addr.IsValid() {
		e.Bytes(unix.NDA_DST, n.addr.AsSlice()...)
	}
	e.End(at)
	return e.Buf
}
