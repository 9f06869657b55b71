package dnspolicy

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestLongKernel has the paths that need the modules of a distribution's kernel.
func TestLongKernel(t *testing.T) {
	if os.Getenv("CAUSEWAY_TEST_VM") == "" {
		t.Skip("`make test-vm` runs this test")
	}
	b := oneSubnet(t, nftables)
	b.start(t, 2)
	t.Run("native queue", func(t *testing.T) {
		b.visitMany(t, 4, 100)
		if rules := sh(t, b.node, "nft list table inet %s", table); !strings.Contains(rules, "queue flags bypass to 7179") {
			t.Errorf("no queue statement in:\n%s", rules)
		}
	})
	t.Run("glibc behind DNAT", func(t *testing.T) {
		pod := b.serverPod(t, "n1")
		at := addressesOf(pod).at(53)
		defer b.proxy(t, at, false)()
		b.newClient(t, allow(anyHost)).using(clusterIP).getaddrinfo(t, serve(t, pod, at), 100)
	})
	t.Run("NodeLocal", b.nodeLocal)
	b.survives(t, "agent frozen", (*bed).agentFrozen)
	b.survives(t, "restarts", (*bed).restarts)
	t.Run("flowtable", b.flowtable)
	t.Run("IPVS", b.ipvs)
	t.Run("WireGuard", b.wireGuard)
	b.switchTo(t, legacy, "wireguardEnabled: true, wireguardEnabledV6: true")
	t.Run("IPVS with iptables", b.ipvs)
}

// flowtable checks that connections by name are offloaded and can be cut, and that no answer bypasses the queue.
func (b *bed) flowtable(t *testing.T) {
	b.configure(t, "nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth")
	defer b.configure(t, "")
	awaitOffload := func(c client, open connections) {
		wait.Until(t, "the connections are offloaded", func() bool {
			open.alive(t)
			own := addressesOf(c.pod)
			return strings.Count(sh(t, b.node, "for a in %s %s; do conntrack -L -s $a -p tcp --dport %d; done", own[0], own[1], https), "[OFFLOAD]") >= len(open)
		})
	}
	// The sockets are older than the pod's first rule with a name.
	c := b.newClient(t, "{action: Allow}")
	awaitOffload(c, c.open(t, b.many(1)...))
	old := c.sockets(t)
	old.use(t)
	c.setRules(t, allow(anyHost, "removed.test"))
	b.publish("removed.test", 3600)
	open := c.open(t, c.resolve(t, "removed.test")...)
	awaitOffload(c, open)
	c.sockets(t).use(t)
	old.useUnknown(t)
	// A cut deletes the flowtable, which must not drop the queued answers (kube-network-policies#402).
	defer c.repeat(t, 10*time.Millisecond, client.visitNew)()
	c.setRules(t, allow(anyHost))
	open.awaitCut(t)
}

// ipvs configures the DNS Service as kube-proxy's IPVS mode does.
func (b *bed) ipvs(t *testing.T) {
	sh(t, b.node, "ip link add kube-ipvs0 type dummy; ip address add %s dev kube-ipvs0; ip address add %s dev kube-ipvs0", clusterIP[0], clusterIP[1])
	defer sh(t, b.node, "ip link delete kube-ipvs0")
	for node, port := range map[string]uint16{"n1": 53, "n2": 5353} {
		t.Run("server on "+node, func(t *testing.T) {
			pod := b.serverPod(t, node)
			at := addressesOf(pod).at(port)
			server := serve(t, pod, at)
			defer sh(t, b.node, "ipvsadm -C")
			for i, service := range clusterIP.at(53) {
				sh(t, b.node, "for p in -t -u; do ipvsadm -A $p %s -s rr; ipvsadm -a $p %[1]s -r %s -m; done; sysctl -w net.ipv4.vs.conntrack=1", service, at[i])
			}
			b.awaitServer(t, clusterIP.at(53))
			c := b.newClient(t, allow(anyHost)).using(clusterIP)
			c.learns(t)
			c.getaddrinfo(t, server, 5)
		})
	}
}
