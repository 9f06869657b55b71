package fabric

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// reportLoss gives each node an uplink to each of its routers, and the faults with the given causes.
func (w *world) reportLoss(state *State, causes map[string][]status.LinkCause) {
	for name, old := range w.outlines {
		links := &status.Links{Continuous: true, Peers: w.Nodes[:5]}
		for i, a := range slices.SortedFunc(maps.Keys(old.Peers), netip.Addr.Compare) {
			links.Uplinks = append(links.Uplinks, status.Uplink{
				Interface: fmt.Sprint("eth", i), Routers: []netip.Addr{routerID(a.String())}, Sessions: []netip.Addr{a},
				Out: status.ProbeCount{Probes: 1000, Lost: 31 * i}, In: status.ProbeCount{Probes: 1000}, RoundTrip: 200 * time.Microsecond,
			})
		}
		if c := causes[name]; c != nil {
			links.Faults = []status.LinkFault{{LinkCause: c[0], Alternatives: c[1:], Loss: 0.031, MinSize: 200, Since: time.Now()}}
		}
		o := status.OutlineOf(&status.Status{Node: name, Version: old.Version, Ready: true, Blocks: old.Blocks, Links: links}, &status.Denied{})
		o.Peers = old.Peers
		state.setOutline(name, &o)
	}
}

// routerID returns a BGP identifier that differs from the address of the session.
func routerID(session string) netip.Addr {
	a := netip.MustParseAddr(session).As4()
	a[1] = 255
	return netip.AddrFrom4(a)
}

// TestPacketLoss_Slow checks that the page marks the causes of a loss, and not the nodes that observe it.
func TestPacketLoss_Slow(t *testing.T) {
	uplink := status.LinkCause{Kind: status.CauseUplink, Place: "n2/eth1", Direction: status.DirectionOut, Node: "n2", Interface: "eth1", Router: routerID("10.10.0.2")}
	tor := status.LinkCause{Kind: status.CauseRouter, Place: "10.255.1.1", Direction: status.DirectionBoth, Router: routerID("10.10.1.1")}
	node := status.LinkCause{Kind: status.CauseNode, Place: "n3", Direction: status.DirectionIn, Node: "n3"}
	path := status.LinkCause{
		Kind: status.CausePath, Place: "10.255.2.2", Direction: status.DirectionOut, Router: routerID("10.10.2.2"),
		Hops: []netip.Addr{netip.MustParseAddr("10.9.0.1")}, FromRacks: []string{"rack3"}, ToRacks: []string{"rack1", "rack2"},
	}
	b := open(t)
	for _, size := range []struct {
		racks, each int
		scheme      string
	}{{3, 2, "light"}, {8, 20, "dark"}} {
		w := newWorld(size.racks, size.each)
		state, url := serveState(t, w)
		b.window(1440, 900, size.scheme)
		b.do("Page.navigate", map[string]any{"url": url}, nil)
		awaitCounts := func(problems, wires, hubs, nodes int) {
			t.Helper()
			b.await(fmt.Sprintf(`['#troubles li', '.wire.lossy', '.hub.loses', '.node:not(.s0)']
				.map((s) => document.querySelectorAll(s).length).join() === '%d,%d,%d,%d'`, problems, wires, hubs, nodes))
		}
		w.reportLoss(state, map[string][]status.LinkCause{"n3": {node, tor}})
		awaitCounts(1, 0, 1, 1)

		w.reportLoss(state, map[string][]status.LinkCause{"n2": {uplink}, "n3": {node, tor}, "n4": {tor}, "n5": {path}, "n6": {path}})
		awaitCounts(3, 2, 2, 1)
		b.await("document.querySelector('.mark.lossy').textContent === '3.1 %' && " + wiresAttached)
		b.awaitText("#summary", fmt.Sprintf("%d of %[1]d sessions up", 2*len(w.Nodes)))
		b.click(".hub.beyond")
		b.awaitText("#node", "a router that replies from 10.9.0.1; from rack3 to rack1, rack2")
		b.click(".router.loses")
		b.awaitText("#node", "tor2a", "router 10.255.1.1 loses 3.1 %", "round trip 0.2 ms")
		b.click("#n-n2.s2")
		b.awaitText("#node", "uplink eth1 of n2", "3.1 % loss out, 0 % loss in, round trip 0.2 ms")
		b.picture(fmt.Sprint("loss-", len(w.Nodes)))

		w.reportLoss(state, nil)
		awaitCounts(0, 0, 0, 0)
		b.awaitText("#log", "resolved: packet loss at uplink eth1 of n2")
		b.do("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.await("!document.querySelector('#picture')")
	}
	if messages := b.console(); len(messages) > 0 {
		t.Errorf("the page's console: %v", messages)
	}
}
