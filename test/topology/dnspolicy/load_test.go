package dnspolicy

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

// TestLongFirstPacket resolves new addresses with dnsmasq and TTL 0, and connects at once (kube-network-policies#157).
// Its labs run one at a time, because each uses all CPUs.
func TestLongFirstPacket(t *testing.T) {
	for _, backend := range allBackends {
		t.Run(backend.name, func(t *testing.T) {
			b := oneSubnet(t, backend)
			b.start(t, 1)
			t.Run("10,000 times", func(t *testing.T) { b.visitMany(t, 1, 10_000) })
			t.Run("parallel", func(t *testing.T) { b.visitMany(t, 32, 100) })
			t.Run("1,000 addresses", b.thousandAddresses)
			t.Run("policy churn", b.churn)
			t.Run("110 pods", b.fullNode)
			if st := b.counters(t); st.Late+st.Overruns+st.Evicted > 0 || len(st.Rejected) > 0 {
				t.Errorf("%+v", st)
			}
		})
	}
}

// parallel calls f(0) to f(n-1) at the same time.
func parallel(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	var group sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		group.Go(func() { errs[i] = f(i) })
	}
	group.Wait()
	must(t, errors.Join(errs...))
}

func (b *bed) visitMany(t *testing.T, threads, each int) {
	c := b.newClient(t, allow(anyHost)).using(dnsmasqIP)
	before := b.counters(t).Held
	parallel(t, threads, func(int) error {
		return c.inside(func(c client) (err error) {
			for i := 0; i < each && err == nil; i += len(families) {
				err = c.visitNew()
			}
			return err
		})
	})
	if held := b.counters(t).Held - before; held != uint64(threads*each) {
		t.Errorf("%d answers were held, want %d", held, threads*each)
	}
}

func (b *bed) thousandAddresses(t *testing.T) {
	const name = "thousand.example.org"
	addrs, file := b.many(1000), filepath.Join(t.TempDir(), "hosts")
	var hosts []byte
	for _, addr := range addrs {
		hosts = fmt.Appendln(hosts, addr, name)
	}
	must(t, os.WriteFile(file, hosts, 0o644))
	sh(t, b.outside, "ip address add %s dev lo; ip address add %s dev lo nodad", clusterIP[0], clusterIP[1])
	closing(t)(dnstest.Dnsmasq(b.outside, clusterIP.at(53), "--addn-hosts="+file, "--local-ttl=300"))
	c := b.newClient(t, allow(name)).using(clusterIP)
	c.visits(t, name)
	c.allowed(t, addrs...)
}

// churn changes the names, the position and the clients of a rule that is in use.
func (b *bed) churn(t *testing.T) {
	c := b.newClient(t, allow(anyHost))
	known := b.publish("known."+dnstest.Zone, 3600)
	open := c.open(t, c.resolve(t, "known."+dnstest.Zone)...)
	defer c.using(dnsmasqIP).repeat(t, 20*time.Millisecond, func(c client) error { return errors.Join(c.visitNew(), c.tryAll(known[:]...)) })()
	for i := range 12 {
		other := fmt.Sprintf("churn%d.test", i)
		c.setRules(t, []string{allow(anyHost, other), allow(other) + allow(anyHost), allow("*.example.org")}[i%3])
		sibling := c.sibling(t)
		sibling.learns(t)
		must(t, b.node.DeletePod(t.Context(), sibling.pod.Name))
		open.alive(t)
	}
}

// fullNode adds ten pods at a time, each of which connects right after its ADD. Then all resolve one name at once.
func (b *bed) fullNode(t *testing.T) {
	b.apply(t, "full", egressPolicy("full", allow(anyHost)+allow("second.test")))
	clients := make([]client, 110)
	b.publish("shared."+dnstest.Zone, 0)
	parallel(t, 10, func(first int) error {
		for i := first; i < len(clients); i += 10 {
			pod, err := b.node.AddPod(t.Context(), b.newName(), lab.PodOptions{Namespace: "full"})
			if err != nil {
				return err
			}
			clients[i] = b.clientIn(pod)
			if err := clients[i].visit("shared."+dnstest.Zone, i%2 == 0); err != nil {
				return err
			}
		}
		return nil
	})
	for _, name := range []string{"shared." + dnstest.Zone, "second.test"} {
		addrs := b.publish(name, 0)
		parallel(t, len(clients)-1, func(i int) error { return clients[i].visit(name, i%2 == 0) })
		clients[len(clients)-1].denied(t, addrs[:]...)
	}
}

// TestLongLimit rotates one name through more addresses than a pod may have (cilium#28427, cilium#20650, cilium#22510).
func TestLongLimit(t *testing.T) {
	const name, limit = "bucket.example.org", 20_000
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		b.start(t, 1)
		c := b.newClient(t, allow(name))
		sibling := c.sibling(t)
		used := b.publish(name, 3600)
		open := c.open(t, c.resolve(t, name)...)
		idle := b.publish(name, 3600)
		c.resolve(t, name)
		sibling.resolve(t, name)
		var last []netip.Addr
		rotate := func(addresses int) {
			for range addresses / 1000 {
				last = b.many(500)
				b.mock.Set(name, 3600, last...)
				c.visits(t, name)
			}
		}
		rotate(limit - 1000)
		if st := b.counters(t); st.Evicted > 0 || st.Allowed != limit-1000+6 {
			t.Errorf("below the limit: %+v", st)
		}
		rotate(limit / 2)
		b.awaitProblem(t, c.pod.Name+".*limit|limit.*"+c.pod.Name, true)
		c.awaitDenied(t, idle[:]...)
		b.await(t, "the limit holds", func(st status.Status) bool { return st.DNSPolicy.Evicted > 0 && st.DNSPolicy.Allowed <= limit+2 })
		for _, restart := range []bool{false, true} {
			if restart {
				b.stop(t)
				b.resume(t)
			}
			c.allowed(t, last...)
			c.allowed(t, used[:]...)
			c.denied(t, idle[:]...)
			sibling.allowed(t, idle[:]...)
			open.alive(t)
		}
	})
}
