package suite

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

const namedPort = 8098

var clusterDNS = netip.MustParseAddrPort(cluster.DNSAddress + ":53")

// namesBed has the clients of a scenario, and counts the used addresses.
type namesBed struct {
	ns      string
	clients []*cluster.Pod
	used    atomic.Int32
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serveNamedTargets gives all addresses of dnstest.Ranges to the outside host.
func serveNamedTargets(t *testing.T) {
	t.Helper()
	must(t, dnstest.Claim(c.Outside()))
	echo, err := dnstest.Echo(c.Outside(), namedPort)
	must(t, err)
	t.Cleanup(func() { echo.Close() })
	for i, via := range [2][3]string{{cluster.OutsideV4, "172.30.255.2", "172.30.255.4"}, {cluster.OutsideV6, "fd30:0:0:ff1::1", "fd30:0:0:ff2::1"}} {
		for j, router := range []cluster.Router{c.Spine(), c.ToR(1), c.ToR(2)} {
			addStaticRoute(t, router, dnstest.Ranges[i].String(), via[j])
		}
	}
}

// next returns an address that no answer has had yet. The families alternate.
func (b *namesBed) next() netip.Addr {
	i := int(b.used.Add(1))
	return dnstest.Address(i%2 == 0, i)
}

// name returns the name for which CoreDNS synthesizes the address.
func (b *namesBed) name(a netip.Addr, zone string) string {
	return strings.NewReplacer(".", "-", ":", "-").Replace(a.String()) + "." + b.ns + ".pod." + zone
}

func resolverOf(p *cluster.Pod) dnstest.Client {
	return dnstest.Client{In: p, Server: clusterDNS}
}

func firstSYN(repeated int, err error) error {
	if repeated > 0 {
		return fmt.Errorf("%d repeated SYNs", repeated)
	}
	return err
}

func reach(p *cluster.Pod, a netip.Addr) error {
	conn, repeated, err := resolverOf(p).Connect(netip.AddrPortFrom(a, namedPort))
	if err != nil {
		return err
	}
	return firstSYN(repeated, conn.Close())
}

// dropped returns an error unless a connection times out.
func dropped(p *cluster.Pod, a netip.Addr) error {
	conn, _, err := dnstest.Client{In: p, Timeout: 500 * time.Millisecond}.Connect(netip.AddrPortFrom(a, namedPort))
	if err == nil {
		conn.Close()
		return fmt.Errorf("the connection to %s is allowed", a)
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return nil
	}
	return err
}

// visit resolves the name of a new address, and connects at once.
func (b *namesBed) visit(client dnstest.Client, zone string) error {
	a := b.next()
	return firstSYN(client.Visit(b.name(a, zone), a.Is6(), namedPort))
}

// each calls f for all clients at once.
func (b *namesBed) each(f func(*cluster.Pod) error) error {
	errs := make([]error, len(b.clients))
	var all sync.WaitGroup
	for i, p := range b.clients {
		all.Go(func() {
			if err := f(p); err != nil {
				errs[i] = fmt.Errorf("%s: %w", p, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// restrict limits the first two clients with a Calico policy, and the others with a ClusterNetworkPolicy.
func (b *namesBed) restrict(t *testing.T) {
	t.Helper()
	kubectl(t, "-n", b.ns, "label", "pod", b.clients[0].Name, b.clients[1].Name, "api=calico")
	t.Cleanup(func() { kubectlAfter(t, "delete", "--ignore-not-found", "clusternetworkpolicy", b.ns) })
	// The upper case is from antrea-io/antrea#4858.
	apply(t, `
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: names, namespace: %[1]s}
spec:
  selector: has(api)
  egress:
  - {action: Allow, destination: {services: {namespace: kube-system, name: kube-dns}}}
  - {action: Allow, protocol: TCP, destination: {domains: ["*.Example.ORG.", "*.zero.test"], ports: [%[2]d]}}
  - {action: Allow, destination: {selector: has(names)}}
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: {name: names, namespace: %[1]s, labels: {names: ""}}
spec: {allowedEgressDomains: ["*.%[1]s.svc.cluster.local"]}
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: %[1]s}
spec:
  tier: Admin
  priority: 10
  subject:
    pods:
      namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
      podSelector: {matchExpressions: [{key: api, operator: DoesNotExist}]}
  egress:
  - action: Accept
    to:
    - namespaces: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
    - domainNames: ["*.Example.ORG.", "*.zero.test", "*.%[1]s.svc.cluster.local"]
  - {action: Deny, to: [{networks: [0.0.0.0/0, "::/0"]}]}
`, b.ns, namedPort)
	// A rule without learned addresses must not allow its port (cilium/cilium#6292). A new CRD takes up to 2 min to be noticed.
	eventually(t, 3*time.Minute, func() error { return b.each(func(p *cluster.Pod) error { return dropped(p, b.next()) }) })
	b.awaitLearning(t)
}

func (b *namesBed) awaitLearning(t *testing.T) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		return b.each(func(p *cluster.Pod) error { return b.visit(resolverOf(p), "example.org") })
	})
}

// TestDNSPolicy proves policy by DNS name with CoreDNS, kube-proxy and default settings.
func TestDNSPolicy(t *testing.T) {
	installClusterPolicies(t)
	t.Cleanup(func() { must(t, c.StopDNS(context.Background())) })
	const zone = "%s {\n  kubernetes {\n    pods insecure\n    ttl %d\n  }\n}\n"
	must(t, c.StartDNS(t.Context(), fmt.Sprintf(zone+zone, "example.org example.com", 30, "zero.test", 0)))
	serveNamedTargets(t)
	b := &namesBed{ns: namespace(t)}
	b.clients = daemonSet(t, b.ns, "client")
	ping(t, ends(b.clients), outside())
	b.restrict(t)
	run := func(name string, times int, f func(*cluster.Pod) error) {
		t.Run(name, func(t *testing.T) {
			must(t, b.each(func(p *cluster.Pod) (err error) {
				for i := 0; i < times && err == nil; i++ {
					err = f(p)
				}
				return err
			}))
		})
	}
	run("10000 new addresses", 10000/len(b.clients), func(p *cluster.Pod) error { return b.visit(resolverOf(p), "example.org") })
	run("TCP", 50, func(p *cluster.Pod) error {
		client := resolverOf(p)
		client.TCP = true
		return b.visit(client, "example.org")
	})
	run("TTL 0", 50, b.zeroTTL)
	run("another name", 1, func(p *cluster.Pod) error {
		a := b.next()
		_, err := resolverOf(p).Resolve(b.name(a, "example.com"), a.Is6())
		return errors.Join(err, dropped(p, a))
	})
	run("search path", 2, func(p *cluster.Pod) error { return withGlibc(t.Context(), p, b.name(b.next(), "example.org")) })
	run("parser", 1, func(p *cluster.Pod) error { return parserConfined(p.Node) })
	t.Run("Services", b.services)
	t.Run("1000 addresses", b.manyAddresses)
	t.Run("rolling restart", b.rollingRestart)
}

func (b *namesBed) zeroTTL(p *cluster.Pod) error {
	conn, err := resolverOf(p).Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	a := b.next()
	answer, err := resolverOf(p).Exchange(conn, b.name(a, "zero.test"), a.Is6())
	if len(answer.Answers) != 1 || answer.Answers[0].Header.TTL != 0 {
		return errors.Join(err, fmt.Errorf("got %v, want one record with TTL 0", answer.Answers))
	}
	return reach(p, a)
}

// withGlibc connects from the pod's container, with the kubelet's search path and parallel A and AAAA queries. It
// fails before glibc would repeat a lost query.
func withGlibc(ctx context.Context, p *cluster.Pod, name string) error {
	out, err := p.Exec(ctx, "env", "RES_OPTIONS=timeout:30", "timeout", "20", "bash", "-c",
		fmt.Sprintf("grep ndots:5 /etc/resolv.conf && exec 3<>/dev/tcp/%s/%d && ss -Htin dport = :%[2]d", name, namedPort))
	if err == nil && (!strings.Contains(out, "ESTAB") || strings.Contains(out, "retrans:")) {
		return fmt.Errorf("%s: want a connection without retransmissions:\n%s", name, out)
	}
	return err
}

// parserConfined checks the parser's process under the DaemonSet's security context.
func parserConfined(n *cluster.Node) error {
	processes, err := filepath.Glob(n.Path("/proc/[0-9]*"))
	for _, dir := range processes {
		if args, _ := os.ReadFile(dir + "/cmdline"); !strings.HasSuffix(string(args), "\x00dns-parser\x00") {
			continue
		}
		status, err := os.ReadFile(dir + "/status")
		for _, want := range []string{"Uid:\t65531\t65531", "CapPrm:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"} {
			if !strings.Contains(string(status), want) {
				return errors.Join(err, fmt.Errorf("the parser lacks %q:\n%s", want, status))
			}
		}
		return nil
	}
	return errors.Join(err, errors.New("no parser runs"))
}

// awaitRecords waits until each CoreDNS pod has the IPv4 addresses of a Service. The queries are not a client's.
func (b *namesBed) awaitRecords(t *testing.T, service string, want int) {
	t.Helper()
	for _, server := range pods(t, "kube-system", "k8s-app=kube-dns", 2) {
		client := dnstest.Client{In: server, Server: netip.AddrPortFrom(server.Addr(false), 53)}
		eventually(t, time.Minute, func() error {
			addrs, err := client.Resolve(service+"."+b.ns+".svc.cluster.local", false)
			if len(addrs) != want {
				return errors.Join(err, fmt.Errorf("%s has %d addresses, want %d", service, len(addrs), want))
			}
			return nil
		})
	}
}

func (b *namesBed) services(t *testing.T) {
	backend := deployment(t, b.ns, "backend", 1)[0]
	echo, err := dnstest.Echo(backend, namedPort)
	must(t, err)
	defer echo.Close()
	// No rule has the target of the alias.
	for _, s := range [][2]string{
		{"virtual", fmt.Sprintf("selector: {app: backend}, ports: [{port: %d}]", namedPort)},
		{"headless", "selector: {app: backend}, clusterIP: None, ipFamilyPolicy: RequireDualStack"},
		{"alias", "type: ExternalName, externalName: " + b.name(dnstest.Address(false, int(b.used.Add(1))), "example.com")},
	} {
		apply(t, "apiVersion: v1\nkind: Service\nmetadata: {name: %s, namespace: %s}\nspec: {%s}", s[0], b.ns, s[1])
		b.awaitRecords(t, s[0], 1)
	}
	// Each node must reach the Service first, because kube-proxy rejects connections until it has the endpoint.
	clusterIPs, err := resolverOf(backend).Resolve("virtual."+b.ns+".svc.cluster.local", false)
	must(t, err)
	eventually(t, time.Minute, func() error {
		return b.each(func(p *cluster.Pod) error {
			conn, _, err := dnstest.Client{In: p.Node, Timeout: time.Second}.Connect(netip.AddrPortFrom(clusterIPs[0], namedPort))
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
	must(t, b.each(func(p *cluster.Pod) error {
		// Policy applies after kube-proxy's NAT, so the name of a cluster IP does not allow its backends (antrea-io/antrea#2667).
		virtual, err := resolverOf(p).Resolve("virtual."+b.ns+".svc.cluster.local", false)
		if err != nil {
			return err
		}
		return errors.Join(dropped(p, virtual[0]), dropped(p, backend.Addr(true)),
			withGlibc(t.Context(), p, "headless"), withGlibc(t.Context(), p, "alias"))
	}))
}

func (b *namesBed) manyAddresses(t *testing.T) {
	const count = 1000
	var endpoints []string
	for range count {
		endpoints = append(endpoints, fmt.Sprintf("{addresses: [%s]}", dnstest.Address(false, int(b.used.Add(1)))))
	}
	apply(t, `
apiVersion: v1
kind: Service
metadata: {name: many, namespace: %[1]s}
spec: {clusterIP: None}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: many, namespace: %[1]s, labels: {kubernetes.io/service-name: many}}
addressType: IPv4
endpoints: [%[2]s]
`, b.ns, strings.Join(endpoints, ", "))
	b.awaitRecords(t, "many", count)
	must(t, b.each(func(p *cluster.Pod) error {
		addrs, err := resolverOf(p).Resolve("many."+b.ns+".svc.cluster.local", false)
		if len(addrs) != count {
			return errors.Join(err, fmt.Errorf("got %d addresses", len(addrs)))
		}
		for i := count - 1; i >= 0 && err == nil; i-- {
			err = reach(p, addrs[i])
		}
		return err
	}))
}

// rollingRestart checks that no query fails, that a learned address stays allowed, and that another one stays denied.
func (b *namesBed) rollingRestart(t *testing.T) {
	known, forbidden := b.next(), b.next()
	var queries atomic.Int64
	probe := func(p *cluster.Pod) error {
		queries.Add(2)
		fresh := b.next() // its answer is held
		_, err := resolverOf(p).Resolve(b.name(fresh, "example.org"), fresh.Is6())
		return errors.Join(err, firstSYN(resolverOf(p).Visit(b.name(known, "example.org"), known.Is6(), namedPort)))
	}
	must(t, b.each(probe))
	ctx, cancel := context.WithCancel(t.Context())
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	for _, f := range []func(*cluster.Pod) error{probe, func(p *cluster.Pod) error { return dropped(p, forbidden) }} {
		for _, p := range b.clients {
			probes.Go(func() {
				for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
					start := time.Now()
					if err := f(p); err != nil {
						t.Errorf("%s at %s: %v", p, start.Format(time.StampMilli), err)
					}
				}
			})
		}
	}
	before := agentStarts(t)
	kubectl(t, "-n", "kube-system", "rollout", "restart", "daemonset/causeway-agent")
	kubectl(t, "-n", "kube-system", "rollout", "status", "--timeout=170s", "daemonset/causeway-agent")
	for node, start := range agentStarts(t) {
		if !start.After(before[node]) {
			t.Errorf("%s: the agent was not restarted", node)
		}
	}
	b.awaitLearning(t)
	t.Log(queries.Load(), "queries")
}
