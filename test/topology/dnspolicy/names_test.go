package dnspolicy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestAllowedName checks that an answer opens an address only for an allowed name, and only for the pod that resolved it.
// It repeats the allowed visits, because an agent without CPU time lets an answer pass unread.
func TestAllowedName(t *testing.T) {
	eachBackend(t, twoBackends, func(t *testing.T, b *bed) {
		b.put(t, "shop", egressPolicy("shop", allow("*.example.org")))
		b.startAgents(t, 1)
		c := b.clientIn(addPod(t, b.node, "shop", "web"))
		c.Timeout = lab.Slow(time.Minute)
		allowed := b.publish("api.example.org", 3600)
		b.publish("api.example.com", 3600)
		c.denied(t, allowed[:]...)
		for _, v6 := range families {
			impatient := c
			impatient.Timeout = time.Second
			sandbox.Wait{}.Succeeds(t, func() error { return impatient.visit("api.example.org", v6) })
		}
		c.denied(t, c.resolve(t, "api.example.com")...)
		c.sibling(t).denied(t, allowed[:]...)
	})
}

// TestLongNames checks which names and answers open an address, and for which pod.
func TestLongNames(t *testing.T) {
	eachBackend(t, allBackends, func(t *testing.T, b *bed) {
		b.start(t, 1)
		t.Run("first pod", func(t *testing.T) { b.newClient(t, allow(anyHost)).using(dnsmasqIP).learns(t) })
		together(t, map[string]func(*testing.T){
			"patterns": b.patterns, "chains": b.chains, "APIs": b.apis, "order": b.order, "large answers": b.largeAnswers,
			"long-lived sockets": b.longLivedSockets, "pipelining": b.pipelining, "glibc": b.glibc, "isolation": b.isolation,
			"reused pod": b.reusedPod, "changed rules": b.changedRules, "guards": b.guards, "untrusted": b.untrusted,
			"first policy": b.firstPolicy, "staged first": b.stagedFirst, "search path": b.searchPath, "rewritten name": b.rewrittenName,
			"staged with TCP": b.stagedWithTCP,
		})
	})
}

// patterns includes upper case in the rule and in the query (antrea#4858).
func (b *bed) patterns(t *testing.T) {
	c := b.newClient(t, allow("api.example.org", "*.cdn.example.org", "update.*.example.com", "Upper.Example.org", "dot.example.org."))
	for _, name := range []string{
		"api.example.org", "aPi.eXample.ORG", "a.cdn.example.org", "a.b.cdn.example.org", "_a.cdn.example.org",
		"update.a.example.com", "update.a.b.example.com", "upper.example.org", "dot.example.org",
	} {
		b.publish(name, 0)
		c.visits(t, name)
	}
	for _, name := range []string{"a.api.example.org", "xapi.example.org", "api.example.org.test", "cdn.example.org", "xcdn.example.org", "update.example.com", "api.example.org x.test"} {
		b.publish(name, 60)
		c.denied(t, c.resolve(t, name)...)
	}
	for _, addr := range c.resolve(t, "api.example.org") {
		if reaches(t, c.In, netip.AddrPortFrom(addr, otherPort), silence) {
			t.Errorf("%s is open on a port that the rule does not have", addr)
		}
	}
	slices.Reverse(c.servers) // AAAA over IPv4, and A over IPv6
	b.publish("api.example.org", 1<<32-1)
	c.visits(t, "api.example.org")
}

func (b *bed) chains(t *testing.T) {
	name := func(i int) string { return fmt.Sprintf("link%d.chain.test", i) }
	for i := range 8 {
		b.mock.Alias(name(i), 60, strings.ToUpper(name(i+1)))
	}
	for _, i := range []int{0, 4, 8} {
		c := b.newClient(t, allow(name(i)))
		b.publish(name(8), 60)
		c.visits(t, name(0))
		if i < 8 { // the rest of the chain does not have the allowed name
			b.publish(name(8), 60)
			other := c.sibling(t)
			other.denied(t, other.resolve(t, name(i+1))...)
			c.visits(t, name(i+1)) // as a resolver that has cached the CNAME record (netty#8314, cargowall#87)
		}
	}
}

func (b *bed) apis(t *testing.T) {
	for kind, text := range map[string]string{
		"ClusterNetworkPolicy": egressPolicy("@ns", "") + `---
{apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: @ns}, spec: {tier: Admin, priority: 1,
  subject: {pods: {namespaceSelector: {}, podSelector: {matchLabels: {projectcalico.org/namespace: @ns}}}},
  egress: [{action: Accept, to: [{domainNames: @names}]}]}}`,
		"GlobalNetworkPolicy": object("GlobalNetworkPolicy", "@ns",
			`selector: "projectcalico.org/namespace == '@ns'", types: [Egress], egress: [`+allowDNS+`{action: Allow, destination: {domains: @names}}]`),
		"NetworkSet": object("NetworkSet", "set, namespace: @ns, labels: {@ns: a}", "allowedEgressDomains: @names") +
			egressPolicy("@ns", "{action: Allow, destination: {selector: has(@ns)}}"),
		"GlobalNetworkSet": object("GlobalNetworkSet", "@ns, labels: {@ns: a}", "nets: [203.0.113.0/24], allowedEgressDomains: @names") +
			egressPolicy("@ns", "{action: Allow, destination: {namespaceSelector: global(), selector: has(@ns)}}"),
	} {
		t.Run(kind, func(t *testing.T) {
			ns := b.newName()
			apply := func(names ...string) {
				b.apply(t, ns, strings.NewReplacer("@ns", ns, "@names", list(names...)).Replace(text))
			}
			apply(anyHost, "removed.test")
			c := b.clientIn(addPod(t, b.node, ns, ns))
			c.learns(t)
			b.publish("other.test", 60)
			c.denied(t, c.resolve(t, "other.test")...)
			removed := b.publish("removed.test", 60)
			kept, cut := c.open(t, c.resolveNew(t)...), c.open(t, c.resolve(t, "removed.test")...)
			apply(anyHost)
			cut.awaitCut(t)
			c.denied(t, removed[:]...)
			kept.alive(t)
		})
	}
}

// order checks that a name overrides neither an earlier Deny nor notNets, and that a staged policy opens nothing.
func (b *bed) order(t *testing.T) {
	blocked := b.publish("blocked.order.test", 60)
	b.publish("staged.test", 60)
	const deny = "{action: Deny, destination: {nets: ['%s']}}, "
	c := b.newClient(t, fmt.Sprintf(deny+deny, blocked[0], blocked[1])+allow("*.order.test", anyHost)+"{action: Deny}")
	b.apply(t, "staged", object("StagedNetworkPolicy", "staged, namespace: "+c.pod.Namespace, "order: 1, types: [Egress], egress: ["+allow("staged.test")+"]"))
	c.denied(t, c.resolve(t, "blocked.order.test")...)
	c.denied(t, c.resolve(t, "staged.test")...)
	c.learns(t)
	b.publish("open.order.test", 60)
	c.setRules(t, fmt.Sprintf("{action: Allow, destination: {domains: ['*.order.test'], notNets: ['%s', '%s']}}", blocked[0], blocked[1]))
	c.visits(t, "open.order.test")
	c.denied(t, blocked[:]...)
}

func (b *bed) largeAnswers(t *testing.T) { b.newClient(t, allow(anyHost)).large(t, b.mock, 1000) }

// large resolves a name with n addresses of each family: over TCP after a truncated answer (antrea#4225), in several
// segments (antrea#5387), and in fragments of UDP (cilium#9755).
func (c client) large(t *testing.T, server *dnstest.Server, n int) {
	t.Helper()
	for _, c.UDPSize = range []int{0, 65000} {
		name, addrs := fmt.Sprintf("large%d.%s", c.UDPSize, dnstest.Zone), c.bed.many(n)
		server.Set(name, 300, addrs...)
		c.visits(t, name)
		c.allowed(t, addrs...)
	}
}

// sockets are a UDP and a TCP socket to the server in each family.
type sockets struct {
	client
	conns []net.Conn
}

func (c client) sockets(t *testing.T) sockets {
	s := sockets{client: c}
	for _, c.TCP = range []bool{false, true} {
		for _, v6 := range families {
			conn, err := c.family(v6).Dial()
			closing(t)(conn, err)
			s.conns = append(s.conns, conn)
		}
	}
	return s
}

// query resolves a fresh address on one socket.
func (s sockets) query(t *testing.T, i int) netip.Addr {
	t.Helper()
	addr := s.bed.fresh()[i%2]
	_, err := s.Exchange(s.conns[i], dnstest.Name(addr), addr.Is6())
	must(t, err)
	return addr
}

// use visits five fresh addresses with each socket.
func (s sockets) use(t *testing.T) {
	t.Helper()
	for i := range 5 * len(s.conns) {
		s.allowed(t, s.query(t, i%len(s.conns)))
	}
}

// useUnknown is for sockets whose start the agent has not seen. It cannot find the messages of such a TCP connection,
// so the next answer opens nothing, and the agent closes the connection after it.
func (s sockets) useUnknown(t *testing.T) {
	t.Helper()
	for i := range families {
		s.allowed(t, s.query(t, i))
		tcp := i + len(families)
		s.denied(t, s.query(t, tcp))
		if _, err := dnstest.Read(s.conns[tcp]); !errors.Is(err, io.EOF) {
			t.Errorf("the TCP connection was not closed: %v", err)
		}
	}
	s.bed.awaitProblem(t, "TCP connection", true)
}

func (b *bed) longLivedSockets(t *testing.T) {
	b.newClient(t, allow(anyHost)).using(dnsmasqIP).sockets(t).use(t)
}

// pipelining sends 20 queries on a TCP connection before it reads an answer, in segments that split the messages.
func (b *bed) pipelining(t *testing.T) {
	c := b.newClient(t, allow(anyHost)).overTCP()
	for _, segment := range []int{7, 1400} {
		conn, err := c.family(false).Dial()
		closing(t)(conn, err)
		var stream []byte
		addrs := b.many(10)
		for _, addr := range addrs {
			query := dnstest.Query(dnstest.Name(addr), addr.Is6())
			packed, err := query.Pack()
			must(t, err)
			stream = append(binary.BigEndian.AppendUint16(stream, uint16(len(packed))), packed...)
		}
		for part := range slices.Chunk(stream, segment) {
			_, err := conn.Write(part)
			must(t, err)
		}
		for _, addr := range addrs {
			receive(t, conn)
			c.allowed(t, addr)
		}
	}
}

func (b *bed) glibc(t *testing.T) { b.newClient(t, allow(anyHost)).getaddrinfo(t, b.mock, 20) }

// getaddrinfo connects with bash to n names, with a pod's search list. glibc sends A and AAAA in parallel on one socket
// (kube-network-policies#12). The pod's counters show a repeated SYN or a lost answer.
func (c client) getaddrinfo(t *testing.T, server *dnstest.Server, n int) {
	t.Helper()
	for _, option := range []string{"", "use-vc"} {
		var names []string
		addrs := c.bed.many(n)
		for both := range slices.Chunk(addrs, 2) {
			names = append(names, c.bed.newName()+"."+dnstest.Zone)
			server.Set(names[len(names)-1], 300, both...)
		}
		file := "/run/resolv." + c.pod.Name
		must(t, os.WriteFile(c.bed.node.Path(file), fmt.Appendf(nil,
			"nameserver %s\nsearch svc.cluster.test cluster.test\noptions ndots:5 attempts:1 timeout:30 %s\n", c.servers[0].Addr(), option), 0o644))
		sh(t, c.pod, `unshare --mount bash -ec 'mount --bind %s /etc/resolv.conf; for name in %s; do : <>/dev/tcp/$name/%d; done'`, file, strings.Join(names, " "), https)
		var repeated, received, sent int
		_, err := fmt.Sscan(sh(t, c.pod, `for c in TcpExtTCPSynRetrans UdpInDatagrams UdpOutDatagrams; do nstat -asz $c | awk 'NR > 1 {print $2}'; done`), &repeated, &received, &sent)
		if err != nil || repeated > 0 || received != sent || sent < 6*n {
			t.Fatalf("options %q: %d repeated SYNs, %d answers to %d queries: %v", option, repeated, received, sent, err)
		}
		c.allowed(t, addrs...)
	}
}

func (b *bed) isolation(t *testing.T) {
	c := b.newClient(t, allow("isolated.test"))
	sibling, stranger := c.sibling(t), b.newClient(t, allow(anyHost))
	b.publish("isolated.test", 60)
	sibling.visits(t, "isolated.test")
	addrs := b.publish("isolated.test", 60)
	c.denied(t, addrs[:]...)
	c.visits(t, "isolated.test")
	sibling.denied(t, addrs[:]...)
	stranger.denied(t, stranger.resolve(t, "isolated.test")...)
	sibling.visits(t, "isolated.test")
	must(t, b.node.DeletePod(t.Context(), c.pod.Name))
	sibling.allowed(t, addrs[:]...)
}

// replace deletes the pod, and adds one with the same addresses.
func (c client) replace(t *testing.T, name string) client {
	own := addressesOf(c.pod)
	must(t, c.bed.node.DeletePod(t.Context(), c.pod.Name))
	return c.bed.clientIn(addPod(t, c.bed.node, c.pod.Namespace, name, own[:]...))
}

// reusedPod checks that a new pod inherits nothing from a pod with its address, or with its name and interface name.
func (b *bed) reusedPod(t *testing.T) {
	c := b.newClient(t, allow(anyHost))
	for _, name := range []string{c.pod.Name, "successor"} {
		addrs := c.resolveNew(t)
		c.allowed(t, addrs...)
		c = c.replace(t, name)
		c.denied(t, addrs...)
		c.learns(t)
		c.denied(t, addrs...)
	}
}

// changedRules has two names with the same addresses. A rule for either one opens them (cilium#31803).
func (b *bed) changedRules(t *testing.T) {
	c := b.newClient(t, "")
	addrs := b.publish("one.test", 300)
	b.mock.Set("two.test", 300, addrs[:]...)
	c.setRules(t, allow(anyHost))
	c.learns(t)
	c.denied(t, c.resolve(t, "one.test")...)
	c.setRules(t, allow("one.test")) // needs no new query
	open := c.open(t, addrs[:]...)
	c.visits(t, "two.test")
	for _, rules := range []string{allow("one.test") + allow("two.test"), allow("two.test"), allow("*.example.org", "one.test")} {
		c.setRules(t, rules)
		c.allowed(t, addrs[:]...)
		open.alive(t)
	}
	c.setRules(t, "")
	open.awaitCut(t)
	c.denied(t, c.resolve(t, "one.test")...)
}

// firstPolicy cuts a connection whose query the agent has not seen. The next query restores it.
func (b *bed) firstPolicy(t *testing.T) {
	c := b.newClient(t, "{action: Allow}")
	b.publish("first.test", 300)
	open := c.open(t, c.resolve(t, "first.test")...)
	c.setRules(t, allow("first.test"))
	open.awaitCut(t)
	c.visits(t, "first.test")
	open.alive(t)
}

// stagedFirst enforces a staged policy, which must keep the addresses and connections of the pod.
func (b *bed) stagedFirst(t *testing.T) {
	c := b.newClient(t, "{action: Allow}")
	b.apply(t, "staged first", strings.Replace(egressPolicy(c.pod.Namespace, allow(anyHost)), "kind: ", "kind: Staged", 1))
	b.publish("staged."+dnstest.Zone, 3600)
	b.publish("staged-tcp."+dnstest.Zone, 3600)
	addrs := append(c.resolve(t, "staged."+dnstest.Zone), c.overTCP().resolve(t, "staged-tcp."+dnstest.Zone)...)
	open := c.open(t, addrs...)
	c.rejudge(t, allow(anyHost))
	c.allowed(t, addrs...)
	open.alive(t)
}
