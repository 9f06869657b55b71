package kubevirt

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netns"
)

// Guest is a network namespace that stands in for a virtual machine. Like QEMU, it copies frames between its own link
// and the tap of one pod. The link therefore keeps its carrier, hardware address and neighbours when the guest moves.
type Guest struct {
	first  *Binding
	ns     netns.NsHandle
	link   *os.File
	taps   map[*Binding]*os.File
	active atomic.Pointer[os.File] // nil while paused
	tasks  sync.WaitGroup
}

// Boot starts a guest with the hardware address, addresses and gateways of its first pod.
func Boot(ctx context.Context, b *Binding) (*Guest, error) {
	g := &Guest{first: b, ns: netns.None(), taps: map[*Binding]*os.File{}}
	err := onThread(func() (err error) {
		if g.ns, err = netns.New(); err != nil {
			return err
		}
		if g.link, err = openTap("eth0"); err != nil {
			return err
		}
		return configure(b)
	})
	if err == nil {
		err = g.Plug(ctx, b)
	}
	if err != nil {
		g.Close()
		return nil, err
	}
	g.Resume(b)
	g.tasks.Go(func() { copyFrames(g.link, g.active.Load) })
	return g, nil
}

func configure(b *Binding) error {
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/eth0/accept_dad", []byte("0"), 0o644); err != nil {
		return err
	}
	commands := []string{"link set lo up", fmt.Sprintf("link set eth0 address %s mtu %d txqueuelen %d up", b.MAC, b.MTU, queueLength)}
	for _, a := range b.Addresses {
		commands = append(commands, fmt.Sprintf("address add %s dev eth0", a))
	}
	for _, a := range b.Gateways {
		commands = append(commands, fmt.Sprintf("route add %s dev eth0", a), fmt.Sprintf("route add default via %s dev eth0", a))
	}
	return ip(commands...)
}

// Plug opens the tap of a migration's target. Frames from it are dropped until Resume.
func (g *Guest) Plug(ctx context.Context, b *Binding) error {
	tap, err := b.OpenTap(ctx)
	if err != nil {
		return err
	}
	g.taps[b] = tap
	g.tasks.Go(func() {
		copyFrames(tap, func() *os.File {
			if g.active.Load() != tap {
				return nil
			}
			return g.link
		})
	})
	return nil
}

// Unplug closes a pod's tap, as the exit of its QEMU does.
func (g *Guest) Unplug(b *Binding) {
	g.taps[b].Close()
	delete(g.taps, b)
}

// Pause drops all frames until Resume.
func (g *Guest) Pause() { g.active.Store(nil) }

// Resume moves the guest to a plugged pod at once. It sends nothing.
func (g *Guest) Resume(b *Binding) { g.active.Store(g.taps[b]) }

// Announce sends QEMU's five RARPs: one now, and the others within 0.8 s unless the guest moves again.
func (g *Guest) Announce() error {
	tap, frame := g.active.Load(), RARP(g.first.MAC)
	g.tasks.Go(func() {
		for _, delay := range []time.Duration{50, 150, 250, 350} {
			time.Sleep(delay * time.Millisecond)
			if g.active.Load() != tap {
				return
			}
			_, _ = tap.Write(frame) // the pod may be gone
		}
	})
	_, err := tap.Write(frame)
	return err
}

// RARP returns the frame with which QEMU announces a guest: a broadcast "request reverse" (RFC 903) of 60 bytes.
func RARP(mac net.HardwareAddr) []byte {
	broadcast := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	header := []byte{0x80, 0x35, 0, 1, 0x08, 0, 6, 4, 0, 3}
	return slices.Concat(broadcast, mac, header, mac, make([]byte, 4), mac, make([]byte, 4+18))
}

// Address returns the guest's IPv4 or IPv6 address, or the zero value.
func (g *Guest) Address(v6 bool) netip.Addr {
	for _, a := range g.first.Addresses {
		if a.Is6() == v6 {
			return a
		}
	}
	return netip.Addr{}
}

func (g *Guest) String() string { return "guest" }

// Do runs f on a thread in the guest.
func (g *Guest) Do(f func() error) error {
	return onThread(func() error {
		if err := netns.Set(g.ns); err != nil {
			return err
		}
		return f()
	})
}

// Close removes the guest. It may be called again.
func (g *Guest) Close() {
	g.Pause()
	for b := range g.taps {
		g.Unplug(b)
	}
	g.link.Close()
	g.ns.Close()
	g.tasks.Wait()
}

// copyFrames copies until from is closed. It drops a frame if to returns nil or the write fails.
func copyFrames(from *os.File, to func() *os.File) {
	frame := make([]byte, 1<<16)
	for {
		n, err := from.Read(frame)
		if err != nil {
			return
		}
		if out := to(); out != nil {
			_, _ = out.Write(frame[:n])
		}
	}
}

// onThread runs f on a locked thread, and then restores the thread's network namespace.
func onThread(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	if err != nil {
		return err
	}
	defer home.Close()
	defer func() {
		if err := netns.Set(home); err != nil {
			panic(err) // other goroutines would run in the guest
		}
	}()
	return f()
}
