// Package dnspolicy tests policy by DNS name with real agents and servers. Each backend has its own lab: n1 has the
// clients, and n3 is a host outside the cluster with the DNS servers and all resolved addresses.
package dnspolicy

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	_ = flag.Set("test.parallel", "12") // a default: most tests wait more than they work
	sandbox.Main(m, sandbox.Config{})
}

var wait = sandbox.Wait{Timeout: 15 * time.Second, Interval: 20 * time.Millisecond, MaxInterval: time.Second}

// pair is an IPv4 and an IPv6 address.
type pair [2]netip.Addr

func pairOf(v4, v6 string) pair { return pair{netip.MustParseAddr(v4), netip.MustParseAddr(v6)} }

func addressesOf(p *lab.Pod) pair { return pair{p.Address(false), p.Address(true)} }

func (p pair) at(port uint16) []netip.AddrPort {
	return []netip.AddrPort{netip.AddrPortFrom(p[0], port), netip.AddrPortFrom(p[1], port)}
}

// The addresses of DNS servers. All but the last are trusted on port 53.
var (
	mockIP      = pairOf("192.0.2.10", "2001:db8::10")
	dnsmasqIP   = pairOf("192.0.2.20", "2001:db8::20")
	clusterIP   = pairOf("10.96.0.10", "fd00:96::10")
	nodeLocalIP = pairOf("169.254.20.10", "fd00:53::10")
	loopbackIP  = pairOf("127.0.0.53", "::1")
	untrustedIP = pairOf("192.0.2.30", "2001:db8::30")
)

// The outside host has an echo server on both ports. Most rules allow only https.
const (
	https     = 443
	otherPort = 444
)

type backend struct{ name, fields string }

var (
	nftables = backend{"nftables", "nftablesMode: Enabled"}
	iptables = backend{"iptables-nft", "nftablesMode: Disabled, iptablesBackend: NFT"}
	legacy   = backend{"iptables-legacy", "nftablesMode: Disabled, iptablesBackend: Legacy"}

	twoBackends = []backend{nftables, iptables}
	allBackends = []backend{nftables, iptables, legacy}
)

type bed struct {
	*scenario.Fabric
	manifests     operator.Manifests
	backend       backend
	trusted       []pair
	node, outside *lab.Node
	agent         *lab.Daemon
	mock          *dnstest.Server
	serial        atomic.Int32 // numbers addresses and namespaces

	writing, settling sync.Mutex
	policies          map[string]string
	// plain is a pod whose policy has no names.
	plain *lab.Pod
}

// eachBackend runs a test in parallel in one lab for each backend. The agents do not run yet.
func eachBackend(t *testing.T, backends []backend, run func(*testing.T, *bed)) {
	t.Parallel()
	for _, backend := range backends {
		t.Run(backend.name, func(t *testing.T) {
			t.Parallel()
			run(t, oneSubnet(t, backend))
		})
	}
}

// newBed builds a topology and starts the servers of its outside host.
func newBed(t *testing.T, topology, node, outside string) *bed {
	f := scenario.Up(t, topology, scenario.NoAgents)
	b := &bed{
		Fabric: f, manifests: operator.ManifestsOf(f), node: f.Node(node), outside: f.Node(outside), agent: f.Node(node).Daemon("agent"),
		trusted: []pair{mockIP, dnsmasqIP, clusterIP, nodeLocalIP, loopbackIP}, policies: map[string]string{},
	}
	for _, server := range []pair{mockIP, dnsmasqIP, untrustedIP} {
		sh(t, b.outside, "ip address add %s dev lo; ip address add %s dev lo nodad", server[0], server[1])
	}
	must(t, dnstest.Claim(b.outside))
	closing(t)(dnstest.Echo(b.outside, https))
	closing(t)(dnstest.Echo(b.outside, otherPort))
	closing(t)(dnstest.Dnsmasq(b.outside, dnsmasqIP.at(53)))
	b.mock = serve(t, b.outside, mockIP.at(53))
	return b
}

func oneSubnet(t *testing.T, backend backend) *bed {
	b := newBed(t, "one-subnet", "n1", "n3")
	b.backend = backend
	b.configure(t, "")
	sh(t, b.node, "ip route add default via 10.10.0.13; ip route add default via fd00:10:10::13")
	sh(t, b.outside, "ip route add 10.244.0.0/16 via 10.10.0.11; ip route add fd00:10:244::/64 via fd00:10:10::11")
	return b
}

// start makes a cluster of the first nodes of the topology.
func (b *bed) start(t *testing.T, nodes int) {
	b.put(t, "plain", egressPolicy("plain", ""))
	b.startAgents(t, nodes)
	b.plain = addPod(t, b.node, "plain", "plain")
	b.awaitBackend(t)
}

func (b *bed) startAgents(t *testing.T, nodes int) {
	b.write(t, "nodes", strings.Join(strings.Split(b.manifests.Read(t, "nodes.yaml"), "---\n")[:nodes], "---\n"))
	for _, n := range b.Agents()[:nodes] {
		must(t, n.Start(t.Context()))
	}
	for _, n := range b.Agents()[:nodes] {
		must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
	}
}

func object(kind, metadata, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: projectcalico.org/v3, kind: %s, metadata: {name: %s}, spec: {%s}}\n", kind, metadata, spec)
}

// write replaces a manifest atomically.
func (b *bed) write(t *testing.T, name, text string) {
	b.manifests.Write(t, name+".tmp", text)
	path := filepath.Join(string(b.manifests), name)
	must(t, os.Rename(path+".tmp", path+".yaml"))
}

// configure writes the FelixConfiguration with b.backend, b.trusted and further fields.
func (b *bed) configure(t *testing.T, fields string) {
	var servers []string
	for _, p := range b.trusted {
		servers = append(servers, p[0].String(), p[1].String())
	}
	if servers != nil {
		fields = "dnsTrustedServers: " + list(servers...) + ", " + fields
	}
	b.write(t, "felix", object("FelixConfiguration", "default", b.backend.fields+", "+fields))
}

func list(items ...string) string { return "['" + strings.Join(items, "', '") + "']" }

const (
	allowDNS = "{action: Allow, protocol: UDP, destination: {ports: [53, 5353]}}, {action: Allow, protocol: TCP, destination: {ports: [53, 5353]}}, "
	anyHost  = "*." + dnstest.Zone
)

// allow returns a rule for https to names.
func allow(names ...string) string {
	return fmt.Sprintf("{action: Allow, protocol: TCP, destination: {ports: [%d], domains: %s}}, ", https, list(names...))
}

// egressPolicy returns a policy for all pods of a namespace, which allows DNS and then has the rules.
func egressPolicy(namespace, rules string) string {
	return object("NetworkPolicy", "out, namespace: "+namespace, "types: [Egress], egress: ["+allowDNS+rules+"]")
}

// put replaces a named group of policies. All groups are in one file, so the agent reads the changes in order.
func (b *bed) put(t *testing.T, name, text string) {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.policies[name] = text
	b.write(t, "policies", strings.Join(slices.Sorted(maps.Values(b.policies)), "\n"))
}

// apply replaces a group of policies and waits until the kernel enforces it.
func (b *bed) apply(t *testing.T, name, text string) {
	t.Helper()
	b.put(t, name, text)
	b.settle(t)
}

// settle waits until the kernel enforces all added and changed policies. It allows b.plain a new address, and waits for a connection.
func (b *bed) settle(t *testing.T) {
	t.Helper()
	b.settling.Lock()
	defer b.settling.Unlock()
	marker := b.fresh()
	const rule = "{action: Allow, destination: {nets: ['%s']}}, "
	b.put(t, "plain", egressPolicy("plain", fmt.Sprintf(rule+rule, marker[0], marker[1])))
	for _, to := range marker.at(https) {
		wait.Until(t, "the last change of policy is enforced", func() bool { return reaches(t, b.plain, to, 10*time.Millisecond) })
	}
}

// fresh returns addresses of the outside host that no test has used.
func (b *bed) fresh() pair {
	i := int(b.serial.Add(1))
	return pair{dnstest.Address(false, i), dnstest.Address(true, i)}
}

// many returns n fresh addresses of each family.
func (b *bed) many(n int) (addrs []netip.Addr) {
	for range n {
		p := b.fresh()
		addrs = append(addrs, p[:]...)
	}
	return addrs
}

// publish gives a name fresh addresses on the mock server.
func (b *bed) publish(name string, ttl uint32) pair {
	p := b.fresh()
	b.mock.Set(name, ttl, p[:]...)
	return p
}

func addPod(t *testing.T, n *lab.Node, namespace, name string, addresses ...netip.Addr) *lab.Pod {
	t.Helper()
	p, err := n.AddPod(scenario.Context(t, time.Minute), name, lab.PodOptions{Namespace: namespace, IPs: addresses})
	must(t, err)
	return p
}

// serve waits for the ports. The child of a parallel test keeps a copy of each closed socket until its execve(2).
func serve(t *testing.T, in dnstest.Space, at []netip.AddrPort) (server *dnstest.Server) {
	t.Helper()
	wait.Succeeds(t, func() (err error) { server, err = dnstest.Serve(in, at...); return err })
	closing(t)(server, nil)
	return server
}

// closing takes the results of a constructor, and closes the object when the test ends.
func closing(t *testing.T) func(io.Closer, error) {
	return func(c io.Closer, err error) {
		t.Helper()
		must(t, err)
		t.Cleanup(func() { c.Close() })
	}
}

// together runs subtests at the same time, regardless of -parallel.
func together(t *testing.T, cases map[string]func(*testing.T)) {
	var group sync.WaitGroup
	for name, run := range cases {
		group.Go(func() { t.Run(name, run) })
	}
	group.Wait()
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

type shell interface {
	Exec(context.Context, ...string) (string, error)
}

// sh runs a shell script on a node or in a pod, and returns its output.
func sh(t *testing.T, at shell, format string, args ...any) string {
	t.Helper()
	out, err := at.Exec(scenario.Context(t, time.Minute), "sh", "-ec", fmt.Sprintf(format, args...))
	if err != nil {
		t.Fatalf("%s: %v\n%s", at, err, out)
	}
	return out
}
