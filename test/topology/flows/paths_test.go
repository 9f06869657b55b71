package flows

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestPaths_Slow checks the ends and the counters of allowed connections.
func TestPaths_Slow(t *testing.T) {
	c := up(t)
	c.start(t)
	c.eachWay(t, "two nodes", c.betweenPods)
	c.eachWay(t, "one node", func(t *testing.T, a, _ *node) { c.betweenPods(t, a, a) })
	c.eachWay(t, "hosts", c.hosts)
	c.eachWay(t, "outside", c.outsideEnds)
	c.eachWay(t, "Services", c.services)
	c.eachWay(t, "long connections", c.longConnections)
	c.eachWay(t, "short-lived pods", c.shortLivedPods)
	t.Run("ICMP", c.pings)
	t.Run("VXLAN", c.vxlan)
	t.Run("WireGuard", c.wireGuard)
}

// hosts has no host endpoints, so only the pod's node records a connection.
func (c *cluster) hosts(t *testing.T, a, b *node) {
	toHost, fromHost := "front/client > node "+a.Name(), "node "+a.Name()+" > back/server"
	c.check(t, route{from: a.client, to: a, target: a.addresses()}, a.src(toHost), a.dst(toHost))
	c.check(t, route{from: a, to: a.server}, a.src(fromHost), a.dst(fromHost))
	c.check(t, route{from: b.client, to: a, target: a.addresses()}, b.src(toHost))
	c.check(t, route{from: a, to: b.server}, b.dst(fromHost))
}

// outsideEnds checks that outside clients keep their addresses (calico#10601).
func (c *cluster) outsideEnds(t *testing.T, a, _ *node) {
	for _, r := range c.check(t, route{from: c.outside, source: public, to: a.server}, a.dst("public network > back/server")) {
		if !slices.Equal(r.Source.Addresses, []netip.Addr{public[family(r)]}) || r.Source.More {
			t.Errorf("source %+v, want %s", r.Source, public[family(r)])
		}
	}
	c.check(t, route{from: a.client, to: c.outside, target: public}, a.src("front/client > public network"))
}

// translate adds NAT rules as kube-proxy does, from a port of any address to the same port of a pod.
func (n *node) translate(t *testing.T, port uint16, to *lab.Pod, masquerade bool) uint16 {
	after := ""
	if masquerade {
		after = fmt.Sprintf("tcp dport %d masquerade;", port)
	}
	sh(t, n, `nft 'table inet proxy {
		chain before { type nat hook prerouting priority dstnat; tcp dport %d dnat ip to %s; tcp dport %[1]d dnat ip6 to %[3]s; }
		chain after { type nat hook postrouting priority srcnat; %s }; }'`, port, to.Address(false), to.Address(true), after)
	return port
}

func (c *cluster) services(t *testing.T, a, b *node) {
	records := c.check(t, route{from: a.client, to: b.server, target: clusterIP, port: a.translate(t, c.port(), b.server, false)},
		a.src(clientToServer+" DNAT"), b.dst(clientToServer))
	oneFlow(t, records, false)
	for _, r := range records {
		if want := netip.AddrPortFrom(clusterIP[family(r)], r.Port.Number); r.Reporter == flows.Src && r.Service.Address != want {
			t.Errorf("Service %s, want %s", r.Service, want)
		}
	}
	const hairpin = "back/server > back/server DNAT SNAT"
	c.check(t, route{from: a.server, to: a.server, target: clusterIP, port: a.translate(t, c.port(), a.server, true)}, a.src(hairpin), a.dst(hairpin))
	// Node ports with the traffic policies Local and Cluster.
	c.check(t, route{from: c.outside, source: public, to: a.server, target: a.addresses(), port: a.translate(t, c.port(), a.server, false)},
		a.dst("public network > back/server DNAT"))
	c.check(t, route{from: c.outside, source: public, to: b.server, target: a.addresses(), port: a.translate(t, c.port(), b.server, true)},
		a.fwd("public network > back/server DNAT SNAT"), b.dst("node "+a.Name()+" > back/server"))
}

// longConnections checks the counters of open connections, and that their end adds only the last packets.
func (c *cluster) longConnections(t *testing.T, a, b *node) {
	port := c.port()
	seen := startCapture(t, a.client, port)
	open := route{from: a.client, to: b.server, port: port}.open(t)
	for range 2 {
		c.agree(t, seen)
		open.exchange(t)
	}
	for _, conn := range open {
		must(t, conn.finish())
	}
	c.agree(t, seen)
	for _, n := range c.nodes {
		sh(t, n, "conntrack -D -p tcp --dport %d", port)
	}
	c.agree(t, seen)
	for _, r := range c.expect(t, port, a.src(clientToServer), b.dst(clientToServer)) {
		if r.Completed != 1 || r.Established != 1 || r.Midstream != 0 {
			t.Errorf("%s: %+v", describe(r), r.Counters)
		}
	}
}

// shortLivedPods gives one address to several workloads in turn. Each connects at once and is then deleted.
func (c *cluster) shortLivedPods(t *testing.T, a, b *node) {
	var addresses []netip.Addr
	var outgoing, incoming []string
	own := map[uint16]string{}
	out, in := c.port(), c.port()
	for _, name := range []string{"first", "second", "third"} {
		pod := a.addPod(t, "jobs", name, addresses...)
		addresses = []netip.Addr{pod.Address(false), pod.Address(true)}
		for range 20 { // the agent reads frequent events less often
			route{from: a.client, to: a.server, port: 1000}.each(t, sendSYN)
		}
		a.awaitRead(t)
		from, to := "jobs/"+name+" > back/server", "front/client > jobs/"+name
		own[route{from: pod, to: b.server, port: c.port()}.request(t)] = from
		route{from: pod, to: b.server, port: out}.request(t)
		route{from: b.client, to: pod, port: in}.request(t)
		must(t, a.DeletePod(t.Context(), name))
		outgoing, incoming = append(outgoing, a.src(from), b.dst(from)), append(incoming, b.src(to), a.dst(to))
	}
	// If DEL precedes the agent's next read, the pod's rules are gone, and the record states that.
	ends := func(r flows.Record) string { return strings.TrimSuffix(describe(r), ", "+flows.ByChangedRules) }
	for port, from := range own {
		c.expectAs(t, ends, port, a.src(from), b.dst(from))
	}
	c.expectAs(t, ends, out, outgoing...)
	c.expectAs(t, ends, in, incoming...)
}

// pings finds the echo requests of start.
func (c *cluster) pings(t *testing.T) {
	got := map[string]bool{}
	for _, r := range c.report(t).Records {
		if r.Port.ICMP() && describe(r) == c.n1.src(clientToServer) {
			got[r.Port.String()] = true
		}
	}
	if diff := difference("ICMP types", got, map[string]bool{"icmp/8": true, "icmp6/128": true}); diff != "" {
		t.Error(diff)
	}
}

// awaitDevice waits until the routes between the nodes' pods use a device for IPv4 and one for IPv6.
func (c *cluster) awaitDevice(t *testing.T, devices ...string) {
	t.Helper()
	for i, device := range devices {
		for a, b := range map[*node]*node{c.n1: c.n2, c.n2: c.n1} {
			wait.Until(t, "a route through "+device, func() bool {
				return strings.Contains(sh(t, a, "ip route get %s", addressesOf(b.server)[i]), " dev "+device+" ")
			})
		}
	}
	c.PodsTalk(t, time.Minute)
}

// throughTunnel also checks that a host is named by its tunnel address.
func (c *cluster) throughTunnel(t *testing.T, a, b *node) {
	c.betweenPods(t, a, b)
	c.expect(t, route{from: a, to: b.server, port: c.port()}.request(t), b.dst("node "+a.Name()+" > back/server"))
}

func (c *cluster) vxlan(t *testing.T) {
	c.manifests.Write(t, "pools.yaml", strings.NewReplacer("vxlanMode: Never", "vxlanMode: Always", "natOutgoing: false", "natOutgoing: true").
		Replace(c.manifests.Read(t, "pools.yaml")))
	c.awaitDevice(t, "vxlan.calico", "vxlan-v6.calico")
	c.eachWay(t, "tunnel", c.throughTunnel)
	c.eachWay(t, "natOutgoing", func(t *testing.T, a, _ *node) {
		for i, address := range public {
			receiver := operator.Listen(t, c.outside, address)
			wait.Succeeds(t, func() error { return receiver.From(t.Context(), a.client, a.addresses()[i]) })
		}
		c.check(t, route{from: a.client, to: c.outside, target: public}, a.src("front/client > public network SNAT"))
	})
	c.expect(t, 4789) // the outer packets would count each connection again
}

func (c *cluster) wireGuard(t *testing.T) {
	devices := []string{"wireguard.cali", "wg-v6.cali"}
	for _, n := range c.nodes {
		must(t, n.ProvideWireGuard(scenario.Context(t, time.Minute), devices...))
	}
	c.configure(t, recording+"wireguardEnabled: true, wireguardEnabledV6: true")
	c.awaitDevice(t, devices...)
	c.eachWay(t, "tunnel", c.throughTunnel)
}

// TestLongEgress checks that only the client's node counts a connection from an egress address. n1 is the active holder,
// and n2 the standby.
func TestLongEgress(t *testing.T) {
	c := newCluster(t, "egress", "server", "n1", "n2", "n3")
	c.configure(t, recording+"egressIPSupport: EnabledPerNamespaceOrPerPod")
	c.manifests.Write(t, "peers.yaml", strings.ReplaceAll(c.manifests.Read(t, "peers.yaml"), ", failureDetectionMode: BFDIfDirectlyConnected", ""))
	for _, n := range c.nodes {
		must(t, n.Start(t.Context()))
	}
	for _, n := range c.nodes {
		n.awaitReady(t)
		n.client = n.addPod(t, "front", "client")
	}
	c.await(t, "n1 is active", func(st status.Status) bool {
		return st.Egress != nil && len(st.Egress.Addresses) == 2 &&
			!slices.ContainsFunc(st.Egress.Addresses, func(a status.EgressAddress) bool { return a.Active != "n1" || a.Via != "n1" })
	})
	partner, egress := pairOf("192.0.2.10", "2001:db8::10"), pairOf("198.51.100.1", "2001:db8:e::1")
	for _, n := range c.nodes {
		t.Run("from "+n.Name(), func(t *testing.T) {
			for i, address := range partner {
				receiver := operator.Listen(t, c.outside, address)
				wait.Succeeds(t, func() error { return receiver.From(t.Context(), n.client, egress[i]) })
			}
			port := c.port()
			seen := startCapture(t, n.client, port)
			route{from: n.client, to: c.outside, target: partner, port: port}.open(t)
			oneFlow(t, c.expect(t, port, n.src("front/client > public network SNAT")), false)
			c.agree(t, seen)
		})
	}
	c.expect(t, 4790) // the tunnel to the holder
}
