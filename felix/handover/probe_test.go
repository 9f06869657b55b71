package handover_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// here is the namespace of the node.
const here = "/proc/thread-self/ns/net"

// probe sends UDP packets, each from a new socket, so that each one is a new connection.
type probe struct {
	ns, from, to string
	seen         string // the source that the receiver must see; empty: from

	sent atomic.Int64
}

// echo replies to each packet with its source address. If forbidden is set, a packet fails the test.
func echo(t *testing.T, ns, address string, forbidden func(netip.Addr) bool, step *atomic.Value) {
	var conn *net.UDPConn
	if err := sandbox.Do(ns, func() (err error) {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	t.Cleanup(func() { conn.Close(); done.Wait() })
	done.Go(func() {
		for {
			_, from, err := conn.ReadFromUDPAddrPort(make([]byte, 1))
			if err != nil {
				return
			}
			if forbidden != nil && forbidden(from.Addr()) {
				t.Errorf("%s: a forbidden packet from %s reached %s", step.Load(), from, address)
				return
			}
			_, _ = conn.WriteToUDPAddrPort([]byte(from.Addr().String()), from)
		}
	})
}

// send sends one packet from the calling thread's namespace. With a timeout it checks the reply.
func (p *probe) send(timeout time.Duration) error {
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(p.from)}, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(p.to)))
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte{0}); err != nil || timeout == 0 {
		return err
	}
	reply := make([]byte, 64)
	_ = conn.SetReadDeadline(time.Now().Add(timeout))
	n, err := conn.Read(reply)
	if want := cmp.Or(p.seen, p.from); err == nil && string(reply[:n]) != want {
		return fmt.Errorf("the receiver saw the source %s, want %s", reply[:n], want)
	}
	return err
}

// start sends packets until stop is called or the test ends. If allowed is set, a lost packet fails the test.
func (p *probe) start(t *testing.T, allowed bool, step *atomic.Value) (stop func()) {
	var timeout time.Duration
	if allowed {
		timeout = sandbox.Slow(5 * time.Second)
		sandbox.Wait{Timeout: 10 * time.Second}.Succeeds(t, func() error {
			return sandbox.Do(p.ns, func() error { return p.send(100 * time.Millisecond) })
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		err := sandbox.Do(p.ns, func() error {
			for ctx.Err() == nil {
				during := step.Load()
				if err := p.send(timeout); err != nil {
					return fmt.Errorf("%s: probe from %s to %s: %w", during, p.from, p.to, err)
				}
				p.sent.Add(1)
				time.Sleep(sandbox.Slow(2 * time.Millisecond))
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); done.Wait() }
	t.Cleanup(stop)
	return stop
}

// monitorRoutes fails the test when a prefix loses its last route, however briefly.
func monitorRoutes(t *testing.T, step *atomic.Value) {
	updates, stop := make(chan netlink.RouteUpdate, 1024), make(chan struct{})
	if err := netlink.RouteSubscribe(updates, stop); err != nil {
		t.Fatal(err)
	}
	routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
	if err != nil {
		t.Fatal(err)
	}
	metrics := map[string]map[int]bool{}
	for _, r := range routes {
		if r.Protocol != unix.RTPROT_KERNEL {
			metrics[r.Dst.String()] = map[int]bool{r.Priority: true}
		}
	}
	var done sync.WaitGroup
	t.Cleanup(func() { close(stop); done.Wait() })
	done.Go(func() {
		for {
			select {
			case <-stop:
				return
			case u := <-updates:
				have := metrics[u.Dst.String()]
				if have == nil || u.Table != unix.RT_TABLE_MAIN {
					continue
				}
				if u.Type == unix.RTM_NEWROUTE {
					have[u.Priority] = true
				} else if delete(have, u.Priority); len(have) == 0 {
					t.Errorf("%s: the last route to %s was deleted", step.Load(), u.Dst)
				}
			}
		}
	})
}
