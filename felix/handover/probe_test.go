package handover_test

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// here is the namespace of the node.
const here = "/proc/thread-self/ns/net"

// probes send UDP packets, each from a new socket, so that each one is a new connection.
type probes struct {
	t       *testing.T
	prober  traffic.Prober
	all     []*traffic.Probe              // the forbidden ones are OneWay
	sources map[*traffic.Probe]netip.Addr // the source that the receiver must see
	allowed int                           // the number of checked connections
}

// startProbes starts all probes. The first one needs the masquerade of the host's packets into tunnels.
func (n *node) startProbes() *probes {
	ps := &probes{t: n.t, sources: map[*traffic.Probe]netip.Addr{}}
	served := map[string]bool{}
	for _, c := range []struct {
		ns, from, at, to string
		seen             string // empty: from
		forbidden        bool
	}{
		{ns: here, from: "192.0.2.1", at: n.remote, to: "10.2.1.1:9000", seen: "10.2.0.0"},
		{ns: n.client, from: "10.1.0.2", at: n.server, to: "10.2.0.2:9000"},
		{ns: n.client, from: "fd00:2::1:2", at: n.server, to: "[fd00:2::1:3]:9000"},
		{ns: n.client, from: "10.1.0.2", at: n.remote, to: "10.1.1.1:9000"},
		{ns: n.server, from: "10.2.0.2", at: n.remote, to: "10.2.1.1:9000"},
		{ns: n.client, from: "fd00:2::1:2", at: n.remote, to: "[fd00:2::2:1]:9000"},
		{ns: n.client, from: "fd00:2::1:2", at: n.remote, to: "[fd00:1::2:1]:9000"},
		{ns: n.client, from: "10.1.0.2", at: n.remote, to: "203.0.113.1:9000", seen: "192.0.2.1"},
		{ns: n.client, from: "10.1.0.2", at: here, to: "192.0.2.1:9000"},
		{ns: n.remote, from: "10.1.1.1", at: n.client, to: "10.1.0.2:9000"},
		{ns: n.remote, from: "10.2.1.1", at: n.server, to: "10.2.0.2:9000", forbidden: true},
		{ns: n.remote, from: "10.2.1.1", at: n.server, to: "10.2.0.2:9001", forbidden: true},
		{ns: n.remote, from: "fd00:2::2:1", at: n.server, to: "[fd00:2::1:3]:9000", forbidden: true},
	} {
		p := &traffic.Probe{
			Mode: traffic.NewConnections, From: traffic.Netns(c.ns), Source: netip.MustParseAddr(c.from), To: c.at, Target: netip.MustParseAddrPort(c.to),
			Interval: sandbox.Slow(2 * time.Millisecond), OneWay: c.forbidden,
		}
		if !served[c.to] {
			served[c.to] = true
			ps.must(ps.prober.ServeUDP(n.t.Context(), traffic.Server{At: traffic.Netns(c.at), Address: p.Target.Addr(), Port: p.Target.Port()}))
		}
		if !c.forbidden {
			p.ReplyWait = 100 * time.Millisecond // more packets would overflow the queue of an unresolved neighbour
		}
		ps.must(ps.prober.Start(n.t.Context(), p))
		if !c.forbidden {
			ps.must(traffic.AwaitReplies(n.t.Context(), p))
			p.Take(p.LastReply().Sent)
		}
		ps.all, ps.sources[p] = append(ps.all, p), netip.MustParseAddr(cmp.Or(c.seen, c.from))
	}
	return ps
}

func (ps *probes) must(err error) {
	ps.t.Helper()
	if err != nil {
		ps.t.Fatal(err)
	}
}

// check lets each probe send several more packets. It fails the test if a packet was lost, had a wrong source, or passed
// although it is forbidden.
func (ps *probes) check(step any) {
	since := time.Now()
	for _, p := range ps.all {
		sent := len(p.Packets(since))
		wait.Until(ps.t, p.String(), func() bool { return len(p.Packets(time.Now())) > sent+5 })
	}
	ps.judge(step)
}

// stopFirst ends the first probe, if there is one.
func (ps *probes) stopFirst(step any) {
	if len(ps.all) == 0 {
		return
	}
	ps.all[0].Stop()
	ps.judge(step)
	ps.all = ps.all[1:]
}

func (ps *probes) judge(step any) {
	end := time.Now()
	ps.prober.Settle(ps.t.Context(), end, 5*time.Second, ps.all...)
	for _, p := range ps.all {
		// A forbidden packet keeps its record, so that the next step reports a late arrival.
		packets, wrong := p.Packets(end), func(k traffic.Packet) bool { return k.Arrived || k.Err != nil }
		if !p.OneWay {
			packets, wrong = p.Take(end), func(k traffic.Packet) bool { return !k.Answered || k.Source != ps.sources[p] }
			ps.allowed += len(packets)
		}
		if i := slices.IndexFunc(packets, wrong); i >= 0 {
			ps.t.Errorf("%s: %s (forbidden: %t, expected source: %s) has the wrong result %+v", step, p, p.OneWay, ps.sources[p], packets[i])
		}
	}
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
