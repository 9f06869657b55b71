// Package egress tests egress addresses with real routers and packets. The scenarios of each test run in order.
package egress

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestMain runs the tests in a new network namespace, where an API server can listen.
func TestMain(m *testing.M) {
	lab.Reexec()
	sandbox.Main(m, sandbox.Config{})
}

const (
	deploy  = "../../../deploy"
	shipped = deploy + "/containerlab/egress"
)

// pair is an IPv4 and an IPv6 address.
type pair [2]netip.Addr

func pairOf(v4, v6 string) pair { return pair{netip.MustParseAddr(v4), netip.MustParseAddr(v6)} }

func addressesOf(p *lab.Pod) pair { return pair{p.Address(false), p.Address(true)} }

var (
	egressAddress = pairOf("198.51.100.1", "2001:db8:e::1")
	// partner must never receive a packet from another source than egressAddress. Every scenario checks that.
	partner = pairOf("192.0.2.10", "2001:db8::10")
	// public is the server's address for all other traffic.
	public = pairOf("192.0.2.20", "2001:db8::20")
)

// fabric is a lab in which n1 is the preferred holder, n2 the standby, and n3 no holder.
type fabric struct {
	*scenario.Fabric
	manifests operator.Manifests
	server    *server
	kube      *kubernetes         // nil with a directory
	clients   map[string]*lab.Pod // by node
	moved     result              // the connections of all failures in which the active holder changed
	steps     int                 // run so far
	noBFD     bool
}

type step struct {
	name string
	run  func(*testing.T, *fabric)
}

// TestSources_Slow runs without BFD.
func TestSources_Slow(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	f.noBFD = true
	f.manifests.Write(t, "peers.yaml", strings.ReplaceAll(f.manifests.Read(t, "peers.yaml"), ", failureDetectionMode: BFDIfDirectlyConnected", ""))
	f.start(t)
	f.run(t,
		step{"clients have the egress address, and other pods their node's", sources},
		step{"traffic with pods and nodes, and replies, are not steered", notSteered},
		step{"clients reach NodeLocal DNSCache", nodeLocalDNS},
		step{"the tools show the holders", tools},
		step{"explain follows a connection through the holder and back", explained},
		step{"no pod gets an address of the egress pool", closedPool},
	)
}

func TestDrain_Timing(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	f.start(t)
	f.run(t, drain.under(2))
}

// TestLongDirectory has the remaining scenarios of the shipped topology.
func TestLongDirectory(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	f.configure(t, "", "nftablesMode: Disabled")
	f.start(t)
	f.run(t,
		step{"policy sees the true source and destination", policy},
		step{"HostEndpoints pass the tunnel and the probes", hostEndpoints},
		step{"path MTU discovery works", pathMTU},
		step{"a BGPFilter that rejects the address is reported", filtered},
		step{"3,000 connections with equal ports survive a drain", manyConnections},
		freeze.under(5),
		upgrade.under(5),
		maintenance.under(5),
		step{"without a holder packets are dropped", noHolder},
		step{"switching off removes everything", switchOff},
	)
}

// up builds a topology and starts the server. The agents do not run yet.
func up(t *testing.T, file string) *fabric {
	f := &fabric{Fabric: scenario.UpFile(t, file, func(o *lab.Options) { o.NoAgents = true }), clients: map[string]*lab.Pod{}}
	f.manifests = operator.ManifestsOf(f.Fabric)
	// These are the default timers, unless the machine is declared slow.
	f.manifests.Write(t, "bfd.yaml", fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: BFDConfiguration, metadata: {name: default}, "+
		"spec: {interfaces: [{matchPattern: '*', minimumSendInterval: %s, minimumRecvInterval: %[1]s}]}}\n", lab.Slow(300*time.Millisecond)))
	f.server = startServer(t, f.Node("server"))
	t.Cleanup(func() {
		for _, n := range f.Agents() {
			if t.Failed() {
				out, err := n.Exec(context.Background(), "sh", "-c", "causewayctl egress; ip rule; ip route show table all; ip -6 route show table all; "+
					`nft list tables | while read -r _ family name; do case $name in *egress*) nft list table $family $name; esac; done`)
				t.Logf("%s:\n%s%v", n, out, err)
			}
		}
	})
	return f
}

// configure writes the FelixConfiguration with these annotations and further fields.
func (f *fabric) configure(t *testing.T, annotations, fields string) {
	f.manifests.Write(t, "felix.yaml", fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default, annotations: {%s}}, "+
		"spec: {egressIPSupport: EnabledPerNamespaceOrPerPod, %s}}\n", annotations, fields))
}

// start starts the nodes, gives each a client, and waits until all use n1.
func (f *fabric) start(t *testing.T) {
	t.Helper()
	for _, n := range f.Agents() {
		f.boot(t, n)
	}
	f.WaitEstablished(t, time.Minute) // a node that claims a block without a route to the others reports a warning
	for _, n := range f.Agents() {
		f.addClient(t, n)
	}
	f.awaitWarmUp(t)
	f.awaitHealthy(t)
}

// awaitWarmUp waits until n1 advertises its true rank. A holder ranks last for a second after its boot, so n2 is active
// for a moment if its second ends first.
func (f *fabric) awaitWarmUp(t *testing.T) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "n1 advertises without padding", func() error {
		rib, err := operator.RIB(t.Context(), f.Node("n1"), false)
		if err != nil {
			return err
		}
		paths := rib[netip.PrefixFrom(egressAddress[0], 32)]
		if !slices.ContainsFunc(paths, func(p operator.Path) bool { return len(p.AS) == 0 }) {
			return fmt.Errorf("its paths are %+v", paths)
		}
		return nil
	})
}

// bfd returns the node's BFD process.
func bfd(n *lab.Node) *lab.Daemon { return n.NewDaemon("bfd", "causeway", "bfd") }

func (f *fabric) boot(t *testing.T, n *lab.Node) {
	t.Helper()
	if !f.noBFD {
		must(t, bfd(n).Start(t.Context()))
	}
	must(t, n.Daemon("agent").Start(t.Context()))
}

func (f *fabric) addClient(t *testing.T, n *lab.Node) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	must(t, n.AwaitCNI(ctx))
	name := fmt.Sprintf("client-%s-%d", n, f.steps)
	if f.kube != nil {
		f.clients[n.Name()] = f.kube.runPod(t, n, clientNamespace, name, nil)
		return
	}
	pod, err := n.AddPod(ctx, name, lab.PodOptions{})
	must(t, err)
	f.clients[n.Name()] = pod
}

// addOther adds a pod that is not a client.
func (f *fabric) addOther(t *testing.T, n *lab.Node) *lab.Pod {
	t.Helper()
	if pod := n.Pod("other"); pod != nil {
		return pod
	}
	ips := pairOf("10.245."+n.Name()[1:]+".1", "fd00:10:245::"+n.Name()[1:]+"01")
	pod, err := n.AddPod(scenario.Context(t, time.Minute), "other", lab.PodOptions{IPs: ips[:]})
	must(t, err)
	return pod
}

func (f *fabric) run(t *testing.T, steps ...step) {
	for _, s := range steps {
		f.steps++
		passed := t.Run(fmt.Sprintf("%02d %s", f.steps, s.name), func(t *testing.T) {
			defer f.server.onlyFrom(t, partner, egressAddress)
			s.run(t, f)
		})
		if !passed {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

// awaitHealthy waits until all BGP and BFD sessions are up, both holders advertise, and all clients use n1.
func (f *fabric) awaitHealthy(t *testing.T) {
	t.Helper()
	f.WaitEstablished(t, 2*time.Minute)
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "BFD and the holds", func(st status.Status) error {
			for _, p := range st.Peers {
				if !f.noBFD && (p.BFD == nil || p.BFD.State != "Up") {
					return fmt.Errorf("BFD with %s: %v", p.Address, p.BFD)
				}
			}
			return eachAddress(st, func(a status.EgressAddress) bool {
				return slices.Equal(a.Holders, []string{"n1", "n2"}) && a.Held == (n.Name() != "n3")
			})
		})
	}
	f.awaitActive(t, "n1", "n1", "n2", "n3")
}

// awaitActive waits until the nodes observe and use a holder, and their clients reach the server.
func (f *fabric) awaitActive(t *testing.T, holder string, nodes ...string) {
	t.Helper()
	for _, name := range nodes {
		operator.Await(t, time.Minute, f.Node(name), holder+" is active", func(st status.Status) error {
			return eachAddress(st, func(a status.EgressAddress) bool { return a.Active == holder && a.Via == holder })
		})
	}
	for _, name := range nodes {
		awaitSource(t, f.clients[name], partner, egressAddress)
	}
}

// eachAddress returns nil if the status has both egress addresses, and ok accepts each.
func eachAddress(st status.Status, ok func(status.EgressAddress) bool) error {
	if st.Egress == nil {
		return fmt.Errorf("the status has no egress addresses; problems: %v", st.Problems)
	}
	for _, e := range egressAddress {
		if !slices.ContainsFunc(st.Egress.Addresses, func(a status.EgressAddress) bool { return a.Address == e && ok(a) }) {
			return fmt.Errorf("%s: %+v; problems: %v", e, *st.Egress, st.Problems)
		}
	}
	return nil
}

// awaitBlocked waits until the pod's node reports it as blocked, and checks that it cannot connect to partner.
func awaitBlocked(t *testing.T, pod *lab.Pod, reason string) {
	t.Helper()
	operator.Await(t, time.Minute, pod.Node(), pod.Name+" is blocked", func(st status.Status) error {
		if st.Egress == nil {
			return errors.New("the status has no egress addresses")
		}
		for _, b := range st.Egress.Blocked {
			if b.Pod == pod.Namespace+"/"+pod.Name && strings.Contains(b.Reason, reason) {
				t.Log("blocked:", b.Reason)
				return nil
			}
		}
		return fmt.Errorf("%+v", *st.Egress)
	})
	awaitUnreachable(t, pod, partner, portSource)
}

func nodeAddresses(t *testing.T, n *lab.Node) (out pair) {
	t.Helper()
	all, err := n.Addresses()
	must(t, err)
	if len(all["eth1"]) != len(out) {
		t.Fatalf("%s has the addresses %v", n, all)
	}
	return pair{all["eth1"][0].Addr(), all["eth1"][1].Addr()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sh runs a shell script on a node, and returns its output.
func sh(t *testing.T, n *lab.Node, format string, args ...any) string {
	t.Helper()
	// The context of a test is canceled before its cleanup functions run.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), lab.Slow(2*time.Minute))
	defer cancel()
	out, err := n.Exec(ctx, "sh", "-ec", fmt.Sprintf(format, args...))
	if err != nil {
		t.Fatalf("%s: %v\n%s", n, err, out)
	}
	return out
}
