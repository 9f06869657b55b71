package controlplane

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// TestStandbyGateway follows a failover and the return, with a restart of the agent before the first gateway's session is back.
func TestStandbyGateway(t *testing.T) {
	const onlyFirst, onlyStandby, both = "[10.0.1.1]", "[10.0.2.1]", "[10.0.1.1 10.0.2.1]"
	first := bgp.Gateway{Addr: netip.MustParseAddr("10.0.1.1"), Link: "eth1", Metric: 100}
	standby := bgp.Gateway{Addr: netip.MustParseAddr("10.0.2.1"), Link: "eth2", Metric: 101}
	vanished := first
	vanished.Vanished = true
	snap := testSnapshot()
	snap.Nodes = snap.Nodes[:1]
	snap.Peers = []model.BGPPeer{{Name: "tor", DefaultGateway: model.GatewayIPv4}}

	dir := t.TempDir()
	r := newRig(t, dir)
	now := time.Now()
	up := map[netip.Addr]time.Time{}
	check := func(when string, after time.Duration, want string) {
		t.Helper()
		now = now.Add(after)
		r.checkSessions(func() map[netip.Addr]time.Time { return up }, now)
		var peers []netip.Addr
		for _, p := range r.applied.Peers {
			peers = append(peers, p.Addr)
		}
		if fmt.Sprint(peers) != want {
			t.Fatalf("%s: peers %v, want %s", when, peers, want)
		}
	}
	routes := func(gateways ...bgp.Gateway) {
		r.defaults = gateways
		r.set(snap)
	}
	routes(first, standby)
	check("before the first session", time.Minute, onlyFirst)
	up[first.Addr] = now
	check("with the first session", time.Minute, onlyFirst)

	routes(vanished, standby)
	check("the first route has vanished", 0, both)
	up = map[netip.Addr]time.Time{standby.Addr: now}
	vanished.Diverted = true
	routes(vanished, standby)
	check("its link is down", time.Second, onlyStandby)
	routes(standby)
	check("after the hold", bgp.GatewayHold, onlyStandby)

	routes(standby, first)
	check("the route has returned without a session", time.Hour, both)
	r = newRig(t, dir)
	now = time.Now()
	clear(up)
	routes(standby, first)
	check("after a restart", time.Second, both)
	up[first.Addr] = now
	up[standby.Addr] = now
	check("the session has just returned", time.Second, both)
	check("the session has settled", gatewaySettleTime, onlyFirst)

	delete(up, standby.Addr)
	check("later", bgp.GatewayHold, onlyFirst)
	clear(up)
	check("the session ends, and its route stays", time.Second, onlyFirst)
}
