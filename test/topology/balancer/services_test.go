package balancer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// hold opens 40 connections to each target, until the test ends.
func (b *bed) hold(t *testing.T, targets ...target) (conns []*conn) {
	t.Helper()
	for _, to := range slices.Repeat(targets, 40) {
		c, err := b.client.open(to, hangTimeout)
		must(t, err)
		t.Cleanup(func() { c.Close() })
		conns = append(conns, c)
	}
	must(t, exchangeAll(conns))
	return conns
}

func exchangeAll(conns []*conn) error {
	return each(conns, func(c *conn) error { return c.exchange(hangTimeout) })
}

// survive checks that connections continue through a scale-up on n4, which changes the balancer's table, and a drain of n1.
func (b *bed) survive(t *testing.T, targets ...target) {
	b.awaitPods(t, true, targets...)
	conns := b.hold(t, targets...)
	b.addPod(t, b.Node("n4"))
	b.publish(t)
	b.awaitPods(t, true, targets...)
	must(t, exchangeAll(conns))
	b.whileDrained(t, b.Node("n1"), func() { must(t, exchangeAll(conns)) })
	must(t, exchangeAll(conns))
}

// awaitSecondClient waits until all connections of the second client succeed, or until all fail.
func (b *bed) awaitSecondClient(t *testing.T, allowed bool) {
	t.Helper()
	second := client{in: b.client.in, bind: secondClient}
	scenario.Eventually(t, time.Minute, fmt.Sprint("the second client is allowed: ", allowed), func() error {
		return each(slices.Repeat(targets, 30), func(to target) error {
			pods, _, err := second.sample(to, 1, probeTimeout)
			if allowed {
				return err
			}
			if err == nil {
				return fmt.Errorf("it reaches %v", pods)
			}
			return nil
		})
	})
}

// switchOn keeps the connections that kube-proxy has translated, and balances its masqueraded UDP flows. n4 has some of
// them, but no pod.
func (b *bed) switchOn(t *testing.T) {
	b.start(t, false, 1, 1, 1)
	conns := b.hold(t, append(targetsOf(local), target{"tcp", cluster[0]}, target{"tcp", cluster[1]})...)
	flows := b.hold(t, target{"udp", cluster[0]}, target{"udp", cluster[1]})
	b.setBalanced(t, true)
	scenario.Eventually(t, time.Minute, "pods see the client", func() error {
		must(t, exchangeAll(conns))
		_, sources, err := b.client.sample(target{"tcp", cluster[0]}, 40, hangTimeout)
		must(t, err)
		if sources[firstClient[0].String()] != 40 {
			return fmt.Errorf("connections by source: %v", sources)
		}
		return nil
	})
	b.awaitPods(t, true, targets...)
	must(t, exchangeAll(conns))
	scenario.Eventually(t, time.Minute, "pods see the client of the older UDP flows", func() error {
		return each(flows, func(c *conn) error {
			c.pod = ""
			err := c.exchange(probeTimeout)
			if err == nil && c.source != firstClient.like(c.to.address).String() {
				err = fmt.Errorf("the source is %s", c.source)
			}
			return err
		})
	})
}

func (b *bed) shares(t *testing.T) {
	const connections, clients = 20_000, 20
	b.start(t, true, 1, 3, 8)
	mean := float64(connections) / float64(len(b.pods))
	for _, to := range []target{{"tcp", local[0]}, {"tcp", cluster[1]}} {
		var mu sync.Mutex
		pods := map[string]int{}
		must(t, each(slices.Repeat([]target{to}, clients), func(to target) error {
			counts, _, err := b.client.sample(to, connections/clients, hangTimeout)
			mu.Lock()
			defer mu.Unlock()
			for name, count := range counts {
				pods[name] += count
			}
			return err
		}))
		var deviation float64
		for _, p := range b.pods {
			deviation = max(deviation, 100*math.Abs(float64(pods[p.name])/mean-1))
		}
		t.Logf("%s: each pod is within %.1f %% of the mean: %v", to, deviation, pods)
		if deviation > 15 {
			t.Errorf("%s: a pod differs from the mean by more than 15 %%", to)
		}
	}
}

func (b *bed) networkPolicy(t *testing.T) {
	b.start(t, true, 1, 1, 1, 1)
	b.awaitSecondClient(t, true)
	b.create(t, "networkpolicies", `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: client, namespace: %s},
  spec: {podSelector: {}, policyTypes: [Ingress, Egress], ingress: [{from: [{ipBlock: {cidr: "%s/32"}}, {ipBlock: {cidr: "%s/128"}}]}]}}`,
		namespace, firstClient[0], firstClient[1])
	b.awaitSecondClient(t, false)
	b.survive(t, targets...)
}

// failsClosed stops the balancers of n1 and n2, which have kube-proxy's two modes, and then those of all nodes. The
// policy admits every source except the second client, and so also the nodes.
func (b *bed) failsClosed(t *testing.T) {
	b.start(t, true, 0, 0, 1)
	b.create(t, "networkpolicies", `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: client, namespace: %s},
  spec: {podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: ["%s/32"]}}, {ipBlock: {cidr: "::/0", except: ["%s/128"]}}]}]}}`,
		namespace, secondClient[0], secondClient[1])
	b.awaitSecondClient(t, false)
	b.awaitKubeProxies(t)
	b.deleteMasqueraded(t)
	obstruct := func(nodes []*lab.Node) {
		for _, n := range nodes {
			b.create(t, "hostendpoints", `{%s, kind: HostEndpoint, metadata: {name: %s}, spec: {node: %[2]s, interfaceName: eth1, profiles: [projectcalico-default-allow]}}`, calico, n)
			operator.Await(t, time.Minute, n, "the warning", func(st status.Status) error {
				if !strings.Contains(fmt.Sprint(st.Warnings), "drops the balanced connections") {
					return fmt.Errorf("warnings: %q", st.Warnings)
				}
				return nil
			})
		}
	}
	obstruct(b.nodes[:2])
	for _, n := range b.nodes[:2] {
		b.awaitNextHop(t, n, false, "tor1", "tor2")
	}
	b.awaitPods(t, true, targets...)

	obstruct(b.nodes[2:])
	for _, n := range b.nodes {
		b.awaitNextHop(t, n, true, "tor1", "tor2")
	}
	b.awaitPods(t, true, targetsOf(local)...)
	second := client{in: b.client.in, bind: secondClient}
	var served atomic.Int32
	must(t, each(slices.Repeat(targetsOf(cluster), 30), func(to target) error {
		if pods, _, err := second.sample(to, 1, probeTimeout); err == nil {
			return fmt.Errorf("the second client reaches %v", pods)
		}
		_, sources, err := b.client.sample(to, 1, probeTimeout)
		if err == nil && sources[firstClient.like(to.address).String()] == 0 {
			return fmt.Errorf("connections by source: %v", sources)
		}
		served.Add(int32(len(sources)))
		return nil
	}))
	if served.Load() == 0 {
		t.Error("n3 does not serve the connections that arrive on it")
	}
}

// deleteMasqueraded runs the manual's command for the entries that "rehash-off" has left. A node never sees the end of a
// connection that has moved to another node, and it demotes no route while it has such an entry.
func (b *bed) deleteMasqueraded(t *testing.T) {
	for _, n := range b.nodes {
		for _, prefix := range ranges {
			// conntrack fails if no entry matches.
			out, _ := n.Exec(b.labContext(), "sh", "-c", "conntrack -D -p tcp --state ESTABLISHED --src-nat --orig-dst "+prefix+" 2>&1 >/dev/null || true")
			if !strings.Contains(out, "have been deleted") {
				t.Fatalf("%s: %s", n, out)
			}
			t.Logf("%s, %s: %s", n, prefix, strings.TrimSpace(out))
		}
	}
}

func (b *bed) sourceRanges(t *testing.T) {
	b.start(t, true, 1, 1, 1)
	b.awaitSecondClient(t, true)
	for _, s := range b.services {
		b.setField(t, s, "loadBalancerSourceRanges", fmt.Sprintf(`["%s/32", "%s/128"]`, firstClient[0], firstClient[1]))
	}
	b.awaitSecondClient(t, false)
	b.survive(t, targets...)
}

// affinity sends all connections of a client to one pod, whichever node receives them.
func (b *bed) affinity(t *testing.T) {
	b.start(t, true, 2, 2, 2)
	conns := b.hold(t, targets...)
	for _, s := range b.services {
		b.setField(t, s, "sessionAffinity", `"ClientIP"`)
	}
	const count = 60
	chosen := map[target]map[string]int{}
	for _, to := range targets {
		scenario.Eventually(t, time.Minute, fmt.Sprint(to, " reaches one pod"), func() (err error) {
			chosen[to], _, err = b.client.sample(to, count, probeTimeout)
			if err == nil && len(chosen[to]) != 1 {
				err = fmt.Errorf("connections by pod: %v", chosen[to])
			}
			return err
		})
	}
	must(t, exchangeAll(conns))
	b.whileDrained(t, b.Node("n1"), func() {
		must(t, each(targets, func(to target) error {
			pods, _, err := b.client.sample(to, count, hangTimeout)
			if err == nil && !maps.Equal(pods, chosen[to]) {
				err = fmt.Errorf("the client has moved from %v to %v", chosen[to], pods)
			}
			return err
		}))
	})
}

func (b *bed) externalIPs(t *testing.T) {
	b.start(t, true, 1, 1, 1)
	external := pairOf("198.51.100.3", "2001:db8:100::3")
	b.setField(t, b.services[1], "externalIPs", fmt.Sprintf("[%q, %q]", external[0], external[1]))
	b.survive(t, targetsOf(external)...)
}

// sameSourcePort connects from one port to two Services of one pod. The replies need different sources (cilium#11810).
func (b *bed) sameSourcePort(t *testing.T) {
	b.start(t, true, 1)
	var conns []*conn
	for port := uint16(10_000); port < 10_020; port++ {
		for _, to := range targets {
			c, err := client{in: b.client.in, port: port}.open(to, hangTimeout)
			must(t, err)
			defer c.Close()
			conns = append(conns, c)
		}
	}
	b.survive(t, targets...)
	must(t, exchangeAll(conns))
}

// reusedPorts moves connections to a node that still has the conntrack entries of earlier ones with the same ports.
func (b *bed) reusedPorts(t *testing.T) {
	b.start(t, true, 1, 1)
	openOn := func(p *pod) (conns []*conn) {
		b.onlyReady(t, p)
		for port := uint16(10_100); port < 10_150; port++ {
			for _, address := range cluster {
				c, err := client{in: b.client.in, port: port}.open(target{"tcp", address}, hangTimeout)
				must(t, err)
				t.Cleanup(func() { c.Close() })
				conns = append(conns, c)
			}
		}
		return conns
	}
	for _, c := range openOn(b.pods[0]) {
		c.Close()
	}
	conns := openOn(b.pods[1])
	b.onlyReady(t, b.pods[0])
	must(t, exchangeAll(conns))
}

func (b *bed) onlyReady(t *testing.T, ready *pod) {
	for _, p := range b.pods {
		p.NotServing = p != ready
	}
	b.publish(t)
	b.awaitPods(t, true, targets...)
}

// deletedPod ends pods under open connections. UDP flows move to another pod (kubernetes#125467). If the pod was the
// last of its node and ended silently, TCP connections get a reset from the Service's address (cilium#27730).
func (b *bed) deletedPod(t *testing.T) {
	b.start(t, true, 2, 1, 1)
	conns := b.hold(t, targets...)
	graceful := b.podsOn(b.Node("n1"))[0]
	silent := b.podsOn(b.Node("n2"))[0]
	_, err := silent.sandbox.Exec(b.labContext(), "ip", "link", "set", "eth0", "down")
	must(t, err)
	b.deletePods(t, graceful, silent)
	b.awaitPods(t, true, targets...)
	must(t, each(conns, func(c *conn) error {
		var want error
		switch {
		case c.pod != graceful.name && c.pod != silent.name:
		case c.to.network == "udp":
			want = errOtherPod
		case c.pod == silent.name:
			want = unix.ECONNRESET
		default:
			return nil // the server has closed it
		}
		// After a change the balancer delays resets by 30 s, and TCP backs off meanwhile.
		if err := c.exchange(2 * hangTimeout); !errors.Is(err, want) {
			return errors.Join(err, fmt.Errorf("want the result %q", fmt.Sprint(want)))
		}
		return nil
	}))
}

// hostNetwork has endpoints at the nodes' own addresses (cilium#36901).
func (b *bed) hostNetwork(t *testing.T) {
	b.start(t, true, 1)
	for _, n := range b.nodes {
		b.addHostPod(t, n)
	}
	b.publish(t)
	b.survive(t, targets...)
}

// insideClients connect from pods and nodes, with and without an endpoint on their node (cilium#28187, metallb#290).
func (b *bed) insideClients(t *testing.T) {
	b.start(t, true, 1, 1, 1, 1)
	b.pods[2].NotServing = true
	b.pods[3].NotServing = true
	b.publish(t)
	for _, p := range b.pods {
		for _, from := range []client{{in: p.sandbox}, {in: b.Node(p.Node)}} {
			scenario.Eventually(t, time.Minute, fmt.Sprint(from.in, " reaches both ready pods"), func() error {
				return each(targets, func(to target) error {
					pods, _, err := from.sample(to, 20, probeTimeout)
					if err == nil && len(pods) != 2 {
						err = fmt.Errorf("connections by pod: %v", pods)
					}
					return err
				})
			})
		}
	}
}
