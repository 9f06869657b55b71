// Package steering tests the weights and node selectors of Services, with kube-proxy behind two FRR ToRs and a spine.
package steering

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

const (
	bandwidth = "causeway-net.github.io/link-bandwidth"
	from      = "causeway-net.github.io/advertise-from"
	showBGP   = "vtysh -c 'show bgp ipv4 198.51.100.7/32'"
)

const topology = "testdata/steering.clab.yml"

// TestSteering_API needs kube-proxy.
func TestSteering_API(t *testing.T) {
	b := up(t, scenario.LongHoldTime(t, topology))
	run(t, "02 pods get equal shares", b.equalShares)
	run(t, "03 weights follow endpoints", b.scale)
	run(t, "04 a Service selects nodes", b.serviceSelects)
	run(t, "05 a pool selects nodes", b.poolSelects)
}

func TestLongSteering(t *testing.T) {
	b := up(t, topology)
	run(t, "01 without weights", b.unweighted)
	run(t, "02 pods get equal shares", b.equalShares)
	run(t, "03 weights follow endpoints", b.scale)
	run(t, "04 a Service selects nodes", b.serviceSelects)
	run(t, "05 a pool selects nodes", b.poolSelects)
	run(t, "06 an agent restarts", b.restart)
	run(t, "07 a path has no weight", b.missingWeight)
	run(t, "08 a node re-advertises", b.readvertised)
	run(t, "09 iBGP", b.internal)
}

// run runs a scenario. A failure ends the test.
func run(t *testing.T, name string, f func(*testing.T)) {
	if !t.Run(name, f) {
		t.FailNow()
	}
}

// deviation returns the largest difference between a pod's share of 20,000 connections and the mean, in percent.
func (b *bed) deviation(t *testing.T, address string) float64 {
	const connections = 20_000
	counts := b.connect(t, address, connections)
	percent := func(count int) float64 { return 100*float64(count*len(counts))/connections - 100 }
	low, high := percent(slices.Min(counts)), percent(slices.Max(counts))
	t.Logf("%s: %v, %+.1f %% to %+.1f %%", address, counts, low, high)
	return max(-low, high)
}

func (b *bed) unweighted(t *testing.T) {
	b.apply(t, service("Local", nil, b.Pods))
	b.awaitHops(t, "tor1", addresses, "eth2:1 eth3:1")
	b.awaitHops(t, "spine", addresses, "eth2:1 eth3:1")
	for _, address := range addresses {
		if b.deviation(t, address) < 100 {
			t.Error("the pod of n1 has less than twice the mean")
		}
	}
}

// weigh enables weights for all pods, and waits for the routers.
func (b *bed) weigh(t *testing.T) {
	t.Helper()
	b.apply(t, service("Local", object{bandwidth: "transitive"}, b.Pods))
	b.awaitHops(t, "tor1", addresses, "eth2:25 eth3:75")
	b.awaitHops(t, "tor2", addresses, "eth2")
	b.awaitHops(t, "spine", addresses, "eth2:33 eth3:66")
}

func (b *bed) equalShares(t *testing.T) {
	b.weigh(t)
	for _, address := range addresses {
		if b.deviation(t, address) > 15 {
			t.Error("a pod is more than 15 % from the mean")
		}
	}
	b.awaitOutput(t, "tor1", showBGP, "LB:23456:375000")
	b.awaitOutput(t, "tor2", showBGP, "LB:64603:1000000")
	b.awaitOutput(t, "n2", "causewayctl service shop/web", "198.51.100.7 yes, weight 3 n2")
	b.awaitOutput(t, "n2", "causewayctl routes 2001:db8:7::7", "this node weight 3")
	b.awaitOutput(t, "n2", "causewayctl status", "Weighted 2 Service routes")
}

func (b *bed) scale(t *testing.T) {
	weighted := pools(object{bandwidth: "transitive"})
	b.weigh(t)
	b.apply(t, weighted, service("Local", nil, slices.Concat(b.Pods[:2], b.Pods[4:])))
	b.awaitHops(t, "tor1", addresses, "eth2:50 eth3:50")
	b.awaitHops(t, "spine", addresses, "eth2:20 eth3:80")
	b.apply(t, weighted, service("Local", nil, b.Pods[1:]))
	b.awaitHops(t, "spine", addresses, "eth2:27 eth3:72")
	b.apply(t, weighted, service("Local", object{bandwidth: "non-transitive"}, b.Pods))
	b.awaitHops(t, "tor1", addresses, "eth2:25 eth3:75")
	b.awaitHops(t, "spine", addresses, "eth2:1 eth3:1")
	b.apply(t, weighted, service("Local", object{bandwidth: "none"}, b.Pods))
	b.awaitHops(t, "tor1", addresses, "eth2:1 eth3:1")
}

func (b *bed) serviceSelects(t *testing.T) {
	edge := object{from: "role == 'edge'"}
	b.apply(t, service("Cluster", edge, b.Pods))
	b.awaitHops(t, "tor1", addresses, "eth3")
	b.awaitHops(t, "spine", addresses, "eth2")
	b.awaitHops(t, "tor1", ranges, "eth2:1 eth3:1")
	for _, address := range addresses {
		if counts := b.connect(t, address, 100); counts[1]+counts[2]+counts[3] != 100 {
			t.Errorf("%s: not all connections arrive at n2: %v", address, counts)
		}
	}
	b.awaitOutput(t, "n1", "causewayctl service shop/web", "no n1 the annotation advertise-from of Service shop/web does not select the node")
	b.awaitOutput(t, "n2", "causewayctl status", "Selected for 2 Service routes")

	b.apply(t, service("Local", edge, b.Pods[:1]))
	b.awaitHops(t, "tor1", addresses, "")
	for _, command := range []string{"problems", "routes 198.51.100.7", "explain 10.40.9.2 198.51.100.7:80"} {
		b.awaitOutput(t, "n1", "causewayctl "+command, "selects no node with a ready endpoint")
	}
	b.Edit(t, "n1.yaml", "worker", "edge")
	b.awaitHops(t, "tor1", addresses, "eth2")
	operator.Await(t, time.Minute, b.Node("n3"), "no problems", operator.NoProblems)
	b.Edit(t, "n1.yaml", "edge", "worker")
	b.awaitHops(t, "tor1", addresses, "")
}

func (b *bed) poolSelects(t *testing.T) {
	web := service("Local", object{from: "all()"}, b.Pods)
	b.apply(t, pools(object{from: "role == 'edge'"}), web)
	for _, prefixes := range [][2]string{addresses, ranges} {
		b.awaitHops(t, "tor1", prefixes, "eth3")
		b.awaitHops(t, "spine", prefixes, "eth2")
	}
	b.apply(t, pools(object{from: "role=edge"}), web)
	b.awaitHops(t, "spine", addresses, "")
	b.awaitHops(t, "spine", ranges, "")
	b.awaitOutput(t, "n1", "causewayctl problems", "is invalid, so it selects no node")
	b.awaitOutput(t, "n1", "causewayctl explain 10.40.9.2 198.51.100.7:80", "IPPool public-0 selects no node")
}

// restart checks that the ToR's kernel route does not change while an agent is killed and returns.
func (b *bed) restart(t *testing.T) {
	b.weigh(t)
	monitor := b.Node("tor1").NewDaemon("monitor", "ip", "-oneline", "monitor", "route")
	if err := monitor.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := b.Node("n2").Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.WaitEstablished(t, time.Minute)
	b.awaitOutput(t, "n2", "causewayctl service shop/web", "2001:db8:7::7 yes, weight 3 n2")
	b.awaitOutput(t, "tor1", showBGP+" | grep -c stale", "0")
	events, err := os.ReadFile(monitor.LogPath())
	if err != nil {
		t.Fatal(err)
	}
	for event := range strings.Lines(string(events)) {
		ours := strings.Contains(event, addresses[0]) || strings.Contains(event, addresses[1])
		if ours && !strings.Contains(event, "weight 75") {
			t.Errorf("the ToR's route changed: %s", event)
		}
	}
}

// missingWeight checks FRR's fallback for a path without the community, as an older agent sends it.
func (b *bed) missingWeight(t *testing.T) {
	b.weigh(t)
	set := func(no string) {
		b.configure(t, "tor2",
			"address-family ipv4", no+"neighbor 10.40.12.1 send-community extended", "exit",
			"address-family ipv6", no+"neighbor fd00:40:12::1 send-community extended")
	}
	set("no ")
	b.awaitHops(t, "spine", addresses, "eth2:1 eth3:1")
	set("")
	b.weigh(t)
}

// readvertised lets n2 peer only with n1. n1 must not attract the traffic for which n2 is selected, and must keep its weight.
func (b *bed) readvertised(t *testing.T) {
	b.apply(t, pools(nil))
	b.Restore(t, "n1-peers.yaml")
	b.Restore(t, "n2-peers.yaml")
	b.Write(t, "n2-peers.yaml", "apiVersion: projectcalico.org/v3\nkind: BGPPeer\nmetadata: {name: n2-n1}\nspec: {node: n2, peerSelector: kubernetes.io/hostname == 'n1'}\n")
	edge := pools(object{from: "role == 'edge'", bandwidth: "transitive"})
	b.awaitOutput(t, "tor1", fmt.Sprint("ip route get ", b.Pods[1].Address(false)), "via 10.40.1.2")
	// Without a selector, n1 re-advertises the ranges of n2 with itself as the next hop.
	b.Restore(t, "n1.yaml")
	b.Edit(t, "n1.yaml", "role: worker", `node.kubernetes.io/exclude-from-external-load-balancers: "true"`)
	b.awaitOutput(t, "n1", "causewayctl routes 198.51.100.0/24", "198.51.100.0/24 from 10.40.2.2 accepted, best")
	b.awaitHops(t, "tor1", ranges, "eth2")
	b.apply(t, edge, service("Cluster", object{from: "all()"}, b.Pods))
	b.awaitOutput(t, "n1", "causewayctl routes 198.51.100.7", "198.51.100.7/32 from 10.40.2.2 accepted")
	b.awaitHops(t, "tor1", addresses, "")
	b.awaitHops(t, "tor1", ranges, "")
	b.apply(t, edge, service("Local", nil, b.Pods))
	b.Edit(t, "n1-peers.yaml", "node: n1", "node: n1, nextHopMode: Keep")
	b.awaitOutput(t, "tor1", showBGP, "LB:23456:375000")
}

// internal moves each node into the AS of its ToR, for the rest of the test.
func (b *bed) internal(t *testing.T) {
	for i, n := range []struct{ tor, old, now string }{{"tor1", "4200000001", "65001"}, {"tor1", "4200000001", "65001"}, {"tor2", "64603", "65002"}} {
		b.configure(t, n.tor, fmt.Sprintf("neighbor 10.40.%d.2 remote-as internal", i+1), fmt.Sprintf("neighbor fd00:40:%d::2 remote-as internal", i+1))
		b.Edit(t, fmt.Sprintf("n%d.yaml", i+1), n.old, n.now)
	}
	b.apply(t, service("Local", object{bandwidth: "transitive"}, b.Pods))
	b.awaitOutput(t, "tor1", showBGP, "LB:65001:375000")
	b.weigh(t)
}
