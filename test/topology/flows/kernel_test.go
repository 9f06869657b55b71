package flows

import (
	"net/netip"
	"os"
	"strings"
	"testing"
)

// TestLongKernel has the paths that need the modules of a distribution's kernel.
func TestLongKernel(t *testing.T) {
	if os.Getenv("CAUSEWAY_TEST_VM") == "" {
		t.Skip("`make test-vm` runs this test")
	}
	c := up(t)
	c.configure(t, recording+flushEverySecond)
	c.start(t)
	// Before Linux 6.14, NEW events have no timestamp.
	t.Run("short-lived pods", func(t *testing.T) { c.shortLivedPods(t, c.n1, c.n2) })
	t.Run("a restart", func(t *testing.T) { c.restart(t, c.n2, c.n2.Daemon("agent").Stop) })
	t.Run("a mixture", func(t *testing.T) {
		m := c.newMixture(t)
		m.batch(t)
		sh(t, c.n1, "conntrack -F")
		c.agree(t, m.seen)
	})
	t.Run("flowtable", c.flowtable)
	c.eachWay(t, "IPVS", c.ipvs)
	t.Run("IPIP", func(t *testing.T) {
		c.manifests.Edit(t, "pools.yaml", "ipipMode: Never", "ipipMode: Always")
		c.awaitDevice(t, "tunl0")
		c.eachWay(t, "tunnel", c.throughTunnel)
	})
	t.Run("WireGuard", c.wireGuard)
	c.applyPolicies(t)
	c.eachWay(t, "egress policy denies a Service", func(t *testing.T, a, b *node) { // needs CONFIG_NETFILTER_NETLINK_GLUE_CT
		r := route{from: a.client, target: clusterIP, port: a.translate(t, c.port()+egressDeny, b.server, false)}
		c.expect(t, r.attempt(t), a.src(clientToServer+" DNAT DENIED, NetworkPolicy front/out egress rule 1"))
	})
}

// flowtable checks that the counters of offloaded connections advance (calico#13496).
func (c *cluster) flowtable(t *testing.T) {
	c.configure(t, recording+"nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth")
	defer c.configure(t, recording)
	port := c.port()
	seen := startCapture(t, c.n1.client, port)
	open := route{from: c.n1.client, to: c.n2.server, port: port}.open(t)
	wait.Until(t, "n2 offloads the connections", func() bool {
		open.exchange(t)
		return strings.Count(sh(t, c.n2, "conntrack -L -p tcp --dport %d", port), "[OFFLOAD]") == len(open)
	})
	for range 2 {
		open.exchange(t)
		c.agree(t, seen)
	}
	for _, r := range c.expect(t, port, c.n1.src(clientToServer), c.n2.dst(clientToServer)) {
		if r.Established != 1 {
			t.Errorf("%s: %+v", describe(r), r.Counters)
		}
	}
}

// ipvs configures a Service as kube-proxy's IPVS mode does.
func (c *cluster) ipvs(t *testing.T, a, b *node) {
	port := c.port()
	sh(t, a, "ip link add kube-ipvs0 type dummy")
	defer sh(t, a, "ipvsadm -C; ip link delete kube-ipvs0")
	for i, address := range clusterIP {
		sh(t, a, "ip address add %s dev kube-ipvs0; ipvsadm -A -t %s -s rr; ipvsadm -a -t %[2]s -r %s -m; sysctl -w net.ipv4.vs.conntrack=1",
			address, netip.AddrPortFrom(address, port), netip.AddrPortFrom(addressesOf(b.server)[i], port))
	}
	oneFlow(t, c.check(t, route{from: a.client, to: b.server, target: clusterIP, port: port}, a.src(clientToServer+" DNAT"), b.dst(clientToServer)), false)
}
