// Package reach compares the verdicts of `causewayctl explain` with real packets, under random policies, routes,
// foreign firewall rules and MTUs. Its three nodes share one subnet, so every hop has an agent.
package reach

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var (
	rounds = flag.Int("rounds", 4, "rounds of random misconfiguration per backend; each round checks four connections")
	seed   = flag.Uint64("seed", sandbox.Seed(), "seed of the misconfigurations")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// setup is the configuration of a lab.
type setup struct {
	stream               uint64 // of the random numbers
	nftables, vxlan, nat string
}

var (
	routed   = setup{1, "Disabled", "vxlanMode: Never", "natOutgoing: false"}
	tunneled = setup{2, "Enabled", "vxlanMode: Always", "natOutgoing: true"}
)

func TestRandomIPTables_Slow(t *testing.T)         { start(t, routed).faults(t) }
func TestRandomNFTablesAndVXLAN_Slow(t *testing.T) { start(t, tunneled).faults(t) }
func TestRandomIPTables_API(t *testing.T)          { start(t, routed).kubeProxy(t, "iptables") }

func TestRandomNFTablesAndVXLAN_API(t *testing.T) { start(t, tunneled).kubeProxy(t, "nftables") }

// place is a pod, node or Service at one end of a connection.
type place struct {
	name  string // in the syntax of `causewayctl explain`
	addrs []netip.Addr
	do    func(func() error) error
	exec  func(context.Context, ...string) (string, error)
	node  *lab.Node
	// behind is the backend pod of a Service. A Service is only ever a destination.
	behind netip.Addr
}

// fabric queries the agents of all nodes on their sockets. `kubectl causeway` does the same through the API server.
type fabric struct {
	*scenario.Fabric
	manifests operator.Manifests
	rng       *rand.Rand
	places    []place
	pods      int // places[:pods] are pods, the rest are nodes
	fronts    []place
}

func socket(n *lab.Node) string { return n.Path("/run/causeway/agent.sock") }

func (f *fabric) Find(ctx context.Context, name string) (p explain.Place, err error) {
	for _, n := range f.Agents() {
		if p, err = status.FetchPlace(ctx, socket(n), name); err == nil && p.Node != "" {
			return p, nil
		}
	}
	return p, err
}

func (f *fabric) Hop(ctx context.Context, node string, q explain.HopRequest) (*explain.Hop, error) {
	return status.FetchHop(ctx, socket(f.Node(node)), q.Values())
}

func start(t *testing.T, s setup) *fabric {
	t.Parallel()
	t.Log("seed", *seed)
	f := &fabric{rng: rand.New(rand.NewPCG(*seed, s.stream))}
	f.Fabric = scenario.Up(t, "one-subnet", scenario.NoAgents)
	f.manifests = operator.ManifestsOf(f.Fabric)
	f.manifests.Write(t, "felix.yaml", "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {nftablesMode: "+s.nftables+"}\n")
	pools := strings.NewReplacer("vxlanMode: Never", s.vxlan, "natOutgoing: false", s.nat)
	f.manifests.Write(t, "pools.yaml", pools.Replace(f.manifests.Read(t, "pools.yaml")))
	ctx := scenario.Context(t, time.Minute)
	for _, n := range f.Agents() {
		n.Spec.Env["CAUSEWAY_SERVICE_PROXY_HEALTH"] = "http://" + proxyHealth + "/healthz"
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	f.WaitEstablished(t, time.Minute)
	f.addPlaces(t)
	return f
}

// faults runs the comparisons that need no kube-proxy.
func (f *fabric) faults(t *testing.T) {
	t.Run("one node prints", f.prints)
	f.oneEach(t)
	for i := range *rounds {
		if !t.Run(fmt.Sprintf("seed=%d/%d", *seed, i), f.round) {
			return
		}
	}
	t.Run("before and after translation", f.translated)
	t.Run("neighbours", f.neighbours)
	t.Run("services", f.services)
	t.Run("sockets", f.sockets)
	t.Run("sizes", f.sizes)
}

// addPlaces creates two pods on each node, and starts TCP listeners in all pods and nodes.
func (f *fabric) addPlaces(t *testing.T) {
	ctx := scenario.Context(t, time.Minute)
	for _, n := range f.Agents() {
		for _, namespace := range []string{"shop", "good"} {
			if err := n.AwaitCNI(ctx); err != nil {
				t.Fatal(err)
			}
			p, err := n.AddPod(ctx, namespace+"-"+n.Name(), lab.PodOptions{Namespace: namespace})
			if err != nil {
				t.Fatal(err)
			}
			f.Pods = append(f.Pods, p)
			to := place{name: namespace + "/" + p.Name, do: p.Do, exec: p.Exec, node: n}
			for _, a := range p.Addresses {
				to.addrs = append(to.addrs, a.Addr())
			}
			f.places = append(f.places, to)
		}
	}
	f.pods = len(f.places)
	for _, n := range f.Agents() {
		host := strings.TrimPrefix(n.Name(), "n")
		f.places = append(f.places, place{
			name: n.Name(), do: n.Do, exec: n.Exec, node: n, addrs: []netip.Addr{netip.MustParseAddr("10.10.0.1" + host), netip.MustParseAddr("fd00:10:10::1" + host)},
		})
	}
	for _, p := range f.places {
		for _, port := range ports {
			p.listen(t, port)
		}
	}
	f.PodsTalk(t, time.Minute)
}

var ports = []uint16{8080, 9090}

// closedPort has no listener.
const closedPort = 7070

// listen accepts connections until the test ends. It sends each client the addresses that it sees.
func (p place) listen(t *testing.T, port uint16) {
	var l net.Listener
	err := p.do(func() (err error) { l, err = net.Listen("tcp", fmt.Sprintf(":%d", port)); return err })
	if err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			fmt.Fprint(c, c.RemoteAddr().(*net.TCPAddr).IP, " > ", c.LocalAddr())
			c.Close()
		}
	}()
}

// attempt is one TCP connection, or a ping if port is 0.
type attempt struct {
	from, to place
	v6       bool
	port     uint16
}

func (a attempt) String() string {
	return fmt.Sprintf("%s > %s port %d, IPv6 %t", a.from.name, a.to.name, a.port, a.v6)
}

func (p place) addr(v6 bool) netip.Addr {
	for _, a := range p.addrs {
		if a.Is6() == v6 {
			return a
		}
	}
	return netip.Addr{}
}

// arrives makes the attempt and reports whether it succeeded. If success is expected, the timeout allows for a busy
// machine.
func (a attempt) arrives(ctx context.Context, expected bool) bool {
	timeout := time.Second
	if expected {
		timeout = 20 * time.Second
	}
	to := a.to.addr(a.v6)
	if a.port == 0 {
		_, err := a.from.exec(ctx, "ping", "-c1", "-W", fmt.Sprint(int(timeout/time.Second)), "-I", a.from.addr(a.v6).String(), to.String())
		return err == nil
	}
	err := a.from.do(func() error {
		d := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: a.from.addr(a.v6).AsSlice()}}
		c, err := d.DialContext(ctx, "tcp", netip.AddrPortFrom(to, a.port).String())
		if err == nil {
			c.Close()
		}
		return err
	})
	return err == nil
}

// query runs explain for the attempt. It passes addresses, because a name would select both families.
func (f *fabric) query(ctx context.Context, a attempt) (*explain.Answer, error) {
	c := explain.Connection{From: a.from.addr(a.v6).String(), To: a.to.addr(a.v6).String(), Port: a.port}
	answers, err := explain.TraceConnection(ctx, f, c)
	if err != nil {
		return nil, err
	}
	return answers[0], nil
}

// agree waits until the verdict of explain matches a real packet. It retries, because a recent change may affect one
// before the other.
func (f *fabric) agree(t *testing.T, wrong []string, a attempt) explain.Verdict {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	var v explain.Verdict
	scenario.Eventually(t, time.Minute, fmt.Sprintf("seed %d: %s with %q: the verdict matches the packet", *seed, a, wrong), func() error {
		answer, err := f.query(ctx, a)
		if err != nil {
			return err
		}
		v = answer.Verdict
		arrived := a.arrives(ctx, v == explain.Passes)
		if arrived == (v == explain.Passes) && v != explain.Unknown {
			return nil
		}
		return fmt.Errorf("it arrived: %t, and the answer is %s", arrived, describe(answer))
	})
	return v
}

func describe(a *explain.Answer) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", a.Packet, a.Verdict)
	var way func(string, *explain.Path)
	way = func(name string, w *explain.Path) {
		for _, l := range w.Legs {
			switch {
			case l.Tunnel != nil:
				way(name+" in tunnel", l.Tunnel)
			case l.Hop == nil:
				fmt.Fprintf(&b, "\n%s: unseen: %s", name, l.Unchecked)
			default:
				for _, s := range l.Hop.Steps {
					fmt.Fprintf(&b, "\n%s: %s (%s > %s): %s %s: %s", name, l.Hop.Node, l.Hop.In, l.Hop.Out, s.Place, s.Verdict, s.What)
				}
			}
		}
	}
	for _, trip := range a.Trips {
		way("there", trip.Request)
		if trip.Reply != nil {
			way("back", trip.Reply)
		}
	}
	return b.String()
}

// round applies random policies and misconfigurations, checks four connections, and undoes the misconfigurations.
func (f *fabric) round(t *testing.T) {
	a := f.attempt()
	f.policies(t)
	var wrong []string
	undone := map[string]bool{}
	for range f.rng.IntN(3) {
		w := f.wrong(a)
		place := w.node.Name() + w.undo
		if undone[place] { // the same change cannot be applied twice
			continue
		}
		undone[place] = true
		wrong = append(wrong, w.node.Name()+": "+w.do)
		if out, err := w.node.Exec(scenario.Context(t, time.Minute), "sh", "-ec", w.do); err != nil {
			t.Fatalf("%s: %v\n%s", w.do, err, out)
		}
		t.Cleanup(func() { _, _ = w.node.Exec(context.Background(), "sh", "-c", w.undo) })
	}
	seen := map[explain.Verdict]int{}
	seen[f.agree(t, wrong, a)]++
	for range 3 {
		b := f.attempt()
		switch again := f.rng.IntN(2) == 0; {
		case again && (a.to.behind.IsValid() || b.to.behind.IsValid()):
			b = a
		case again:
			b.from, b.to = a.from, a.to
		}
		seen[f.agree(t, wrong, b)]++
	}
	t.Logf("with %q: %v", wrong, seen)
}

func (f *fabric) attempt() attempt {
	for {
		a := attempt{from: f.places[f.rng.IntN(len(f.places))], to: f.places[f.rng.IntN(len(f.places))], v6: f.rng.IntN(3) == 0, port: append(ports, 0)[f.rng.IntN(len(ports)+1)]}
		if f.rng.IntN(4) == 0 { // this may be the pod's own Service
			a.to, a.v6, a.port = f.fronts[f.rng.IntN(len(f.fronts))], false, 80
		}
		if !a.to.behind.IsValid() && f.rng.IntN(10) == 0 {
			a.port = closedPort
		}
		if a.from.name != a.to.name {
			return a
		}
	}
}
