package dnspolicy

import (
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/topology/operator"
)

// shortest is the lifetime of an address with a TTL of up to 30 s.
const shortest = 32 * time.Second

// rejudge changes a client's policy without changing its meaning, and waits until the connections were evaluated again.
func (c client) rejudge(t *testing.T, rules string) {
	t.Helper()
	rounds := operator.Status(t, c.bed.node).Policy.Connections.Rounds
	c.setRules(t, "{action: Deny, protocol: TCP, destination: {ports: [1]}}, "+allow(c.bed.newName()+".test")+rules)
	c.bed.await(t, "the connections are evaluated", func(st status.Status) bool { return st.Policy.Connections.Rounds > rounds })
}

// TestLongExpiry checks that each address has its own expiry (antrea#6722), and that connections outlive it (cilium#23086).
func TestLongExpiry(t *testing.T) {
	eachBackend(t, allBackends, func(t *testing.T, b *bed) {
		b.node.Spec.Cmd = []string{"agent", "--resync=5s"}
		b.agent = b.node.Daemon("agent")
		b.start(t, 1)
		rules := allow("*.ttl.test")
		c := b.newClient(t, rules+allow("removed.test"))
		learn := func(name string, ttl uint32) []netip.Addr {
			b.publish(name, ttl)
			return c.resolve(t, name)
		}
		renewed, long := learn("renewed.ttl.test", 0), learn("a.ttl.test", 3600)
		b.mock.Set("a.ttl.test", 0, long...) // a lower TTL does not shorten the earlier one
		b.mock.Set("same.ttl.test", 0, long...)
		c.resolve(t, "a.ttl.test")
		c.resolve(t, "same.ttl.test")
		b.publish("target.test", 3600)
		b.mock.Alias("alias.ttl.test", 1, "target.test")
		began := time.Now()
		aliased := c.resolve(t, "alias.ttl.test")
		cut := c.open(t, learn("removed.test", 0)...)
		short := learn("a.ttl.test", 0)
		kept := c.open(t, short...)

		time.Sleep(time.Until(began.Add(shortest - 5*time.Second)))
		c.visits(t, "renewed.ttl.test")
		c.awaitDenied(t, short[0])
		if lived := time.Since(began); lived < shortest-time.Second {
			t.Errorf("TTL 0 ended after %s", lived)
		}
		c.awaitDenied(t, append(aliased, short...)...)
		c.allowed(t, append(renewed, long...)...)
		time.Sleep(6 * time.Second) // a resync
		for _, stop := range []func(*testing.T){nil, b.stop, b.kill} {
			if stop != nil {
				stop(t)
				b.resume(t)
			}
			c.rejudge(t, rules+allow("removed.test"))
			kept.alive(t)
			cut.alive(t)
			c.denied(t, short...)
			c.allowed(t, long...)
		}
		c.setRules(t, rules)
		cut.awaitCut(t)
		kept.alive(t)
		c.visits(t, "a.ttl.test")
	})
}

// TestLongExtraTTL has a client that keeps an address beyond its TTL (antrea#6229).
func TestLongExtraTTL(t *testing.T) {
	eachBackend(t, []backend{nftables}, func(t *testing.T, b *bed) {
		b.configure(t, "dnsExtraTTL: 10s")
		b.start(t, 1)
		c := b.newClient(t, allow(anyHost))
		began := time.Now()
		addrs := c.resolveNew(t)
		time.Sleep(shortest + 5*time.Second)
		c.awaitDenied(t, addrs[0])
		if lived := time.Since(began); lived < shortest+9*time.Second {
			t.Errorf("the address expired after %s", lived)
		}
	})
}

// TestLongAbsence stops the agent for longer than the TTL. A pod and the host go on resolving and connecting
// (cilium#30984, cilium#45077).
func TestLongAbsence(t *testing.T) {
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		const name = "api." + dnstest.Zone
		b.put(t, "host", hostPolicy("*", "", allow(anyHost)))
		b.start(t, 1)
		clients := []client{b.newClient(t, allow(anyHost)), b.clientIn(b.node)}
		addrs := b.publish(name, 0)
		for _, c := range clients {
			c.visits(t, name)
		}
		b.stop(t)
		time.Sleep(shortest + 2*time.Second)
		for _, c := range clients {
			c.visits(t, name)
			c.denied(t, c.resolveNew(t)...)
			defer c.open(t, addrs[:]...).alive(t)
			defer c.repeat(t, 10*time.Millisecond, func(c client) error { return c.tryAll(addrs[:]...) })()
		}
		b.resume(t)
		clients[0].rejudge(t, allow(anyHost))
		for _, c := range clients {
			c.learns(t)
		}
	})
}
