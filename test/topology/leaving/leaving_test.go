// Package leaving takes a node out of service under traffic: by a drain, an agent upgrade and a reboot.
package leaving

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/anycast"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// topology has two standalone hosts that serve one anycast address below a ToR. Each has its own manifest directory.
const topology = `name: leaving
topology:
  defaults: {kind: linux, network-mode: none}
  nodes:
    tor:
      image: frr
      binds: ["daemons:/etc/frr/daemons", "tor.conf:/etc/frr/frr.conf", "vtysh.conf:/etc/frr/vtysh.conf"]
      sysctls: {net.ipv4.ip_forward: "1"}
    client:
      image: debian
      exec: ["ip address add 203.0.113.2/24 dev eth1", "ip route add default via 203.0.113.1"]
    n1:
      image: causeway:dev
      binds: ["n1:/etc/causeway/manifests", "systemctl:/opt/host/systemctl"]
      env: {CAUSEWAY_NODE_NAME: n1, PATH: "/opt/host:BIN:/usr/sbin:/usr/bin:/sbin:/bin"}
      exec: ["ip address add 10.30.1.11/24 dev eth1", "ip route add default via 10.30.1.1"]
    n2:
      image: causeway:dev
      binds: ["n2:/etc/causeway/manifests", "systemctl:/opt/host/systemctl"]
      env: {CAUSEWAY_NODE_NAME: n2, PATH: "/opt/host:BIN:/usr/sbin:/usr/bin:/sbin:/bin"}
      exec: ["ip address add 10.30.2.11/24 dev eth1", "ip route add default via 10.30.2.1"]
  links:
    - endpoints: ["tor:eth1", "client:eth1"]
    - endpoints: ["tor:eth2", "n1:eth1"]
    - endpoints: ["tor:eth3", "n2:eth1"]
`

const tor = `frr defaults datacenter
hostname tor
interface eth1
 ip address 203.0.113.1/24
interface eth2
 ip address 10.30.1.1/24
interface eth3
 ip address 10.30.2.1/24
router bgp 65001
 bgp router-id 203.0.113.1
 no bgp ebgp-requires-policy
 bgp graceful-restart
 bgp graceful-restart preserve-fw-state
 neighbor NODES peer-group
 neighbor NODES remote-as 64512
 neighbor NODES advertisement-interval 0
 neighbor NODES ttl-security hops 1
 neighbor NODES bfd
 bgp listen range 10.30.0.0/16 peer-group NODES
 address-family ipv4 unicast
  neighbor NODES activate
 exit-address-family
exit
`

// manifests is the template for node N. The pool "service" is the same on both nodes.
const manifests = `apiVersion: v1
kind: Node
metadata:
  name: nN
  labels: {kubernetes.io/hostname: nN}
  annotations: {projectcalico.org/IPv4Address: 10.30.N.11/24}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pods}
spec: {cidr: 10.244.N.0/26, nodeSelector: kubernetes.io/hostname == "nN"}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: service}
spec: {cidr: 198.51.100.7/32, blockSize: 32, assignmentMode: Manual, nodeSelector: kubernetes.io/hostname == "nN"}
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default}
spec: {asNumber: 64512, nodeToNodeMeshEnabled: false}
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: tor}
spec: {peerIP: 10.30.N.1, asNumber: 65001, ttlSecurity: 1, failureDetectionMode: BFDIfDirectlyConnected}
`

var service = netip.MustParseAddr("198.51.100.7")

// systemd is a fake systemctl that prints the pending jobs from /run/jobs.
const systemd = "#!/bin/sh\ncat /run/jobs 2> /dev/null\n"

func up(t *testing.T) *lab.Lab {
	t.Helper()
	checkout, err := filepath.Abs("../../..")
	must(t, err)
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) {
		t.Helper()
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), mode))
	}
	write("leaving.clab.yml", strings.ReplaceAll(topology, "BIN", filepath.Join(checkout, "bin")), 0o644)
	write("tor.conf", tor, 0o644)
	write("systemctl", systemd, 0o755)
	for _, n := range []string{"1", "2"} {
		write("n"+n+"/node.yaml", strings.ReplaceAll(strings.ReplaceAll(manifests, "nN", "n"+n), ".N.", "."+n+"."), 0o644)
	}
	for _, name := range []string{"daemons", "vtysh.conf"} {
		text, err := os.ReadFile(filepath.Join(checkout, "deploy/containerlab/two-tors", name))
		must(t, err)
		write(name, string(text), 0o644)
	}
	spec, err := lab.Load(filepath.Join(dir, "leaving.clab.yml"))
	must(t, err)
	l, err := lab.Up(t.Context(), spec, lab.Options{Name: scenario.LabName("leaving"), Ephemeral: true, BinDir: filepath.Join(checkout, "bin")})
	must(t, err)
	t.Cleanup(func() {
		for _, n := range l.Nodes() {
			for _, d := range n.Daemons() {
				if text, err := os.ReadFile(d.LogPath()); t.Failed() && err == nil {
					t.Logf("%s of %s:\n%s", d.Name, n, text)
				}
			}
		}
		must(t, l.Down(context.Background()))
	})
	return l
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// path is a BGP path in the output of FRR's `show bgp ... json`.
type path struct {
	Stale     bool `json:"stale"` // retained during a graceful restart
	Community struct {
		String string `json:"string"`
	} `json:"community"`
	Peer struct {
		ID string `json:"peerId"`
	} `json:"peer"`
}

// gracefulShutdown is FRR's name for the community GRACEFUL_SHUTDOWN.
const gracefulShutdown = "graceful-shutdown"

// paths returns the ToR's BGP paths to prefix, by node name.
func (f *fixture) paths(prefix string) (map[string]path, error) {
	out, err := f.lab.Node("tor").Exec(f.ctx(), "vtysh", "-c", "show bgp ipv4 unicast "+prefix+" json")
	if err != nil {
		return nil, err
	}
	var v struct {
		Paths []path `json:"paths"`
	}
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	by := map[string]path{}
	for _, p := range v.Paths {
		by["n"+strings.Split(p.Peer.ID, ".")[2]] = p
	}
	return by, nil
}

// fixture is the fabric with its pods.
type fixture struct {
	t   *testing.T
	lab *lab.Lab
	own map[string]netip.Addr // per node, the address of a pod that is not anycast
}

// ctx returns a context with the timeout for one step.
func (f *fixture) ctx() context.Context { return scenario.Context(f.t, time.Minute) }

// inService waits until the ToR has a path through each node that is not stale and has no community.
func (f *fixture) inService() {
	f.t.Helper()
	f.until("both nodes are in service", func() error {
		by, err := f.paths(service.String() + "/32")
		if err != nil {
			return err
		}
		for _, n := range []string{"n1", "n2"} {
			if p, ok := by[n]; !ok || p.Stale || p.Community.String != "" {
				return fmt.Errorf("%s: %+v", n, by)
			}
		}
		return nil
	})
}

func (f *fixture) until(what string, done func() error) {
	f.t.Helper()
	scenario.Eventually(f.t, time.Minute, what, done)
}

// stop sends SIGTERM to a node's agent and waits for its exit.
func (f *fixture) stop(node string) {
	f.t.Helper()
	agent := f.lab.Node(node).Daemon("agent")
	must(f.t, agent.Signal(f.ctx(), syscall.SIGTERM))
	must(f.t, agent.Wait(f.ctx()))
}

func (f *fixture) start(node string) {
	f.t.Helper()
	must(f.t, f.lab.Node(node).Daemon("agent").Start(f.ctx()))
}

// boot simulates the boot of a node after a shutdown, and waits until it is in service.
func (f *fixture) boot(node string) {
	f.t.Helper()
	_, err := f.lab.Node(node).Exec(f.ctx(), "sh", "-ec", "rm /run/jobs; ip link set eth1 up; ip route add default via "+f.tor(node).String())
	must(f.t, err)
	f.start(node)
	f.inService()
}

// awaitBFD waits until BFD is up between the ToR and both nodes. FRR uses the multihop port here, because of
// ttl-security.
func (f *fixture) awaitBFD() {
	f.t.Helper()
	for name := range other {
		operator.Await(f.t, time.Minute, f.lab.Node(name), "BFD", func(st status.Status) error { return operator.BFDUp(st, f.tor(name)) })
	}
}

// tor returns the ToR's address on the link to a node.
func (f *fixture) tor(node string) netip.Addr {
	return netip.MustParseAddr("10.30." + strings.TrimPrefix(node, "n") + ".1")
}

func (f *fixture) ctl(node string, args ...string) string {
	f.t.Helper()
	out, err := f.lab.Node(node).Exec(f.ctx(), append([]string{"causewayctl"}, args...)...)
	must(f.t, err)
	return out
}

// gone fails the test if the ToR still has a route through the node.
func (f *fixture) gone(node string) {
	f.t.Helper()
	for _, prefix := range []string{service.String() + "/32", f.own[node].String()} {
		by, err := f.paths(prefix)
		must(f.t, err)
		if p, there := by[node]; there {
			f.t.Errorf("%s has left, and the ToR has its route to %s: %+v", node, prefix, p)
		}
	}
}

var other = map[string]string{"n1": "n2", "n2": "n1"}

// TestLeaving_Timing checks that an upgrade, a drain or a reboot of one node loses no packet to the anycast address. It also
// checks that BFD detects a dead host.
func TestLeaving_Timing(t *testing.T) {
	f := &fixture{t: t, lab: up(t), own: map[string]netip.Addr{}}
	for name := range other {
		n := f.lab.Node(name)
		must(t, n.AwaitCNI(f.ctx()))
		p, err := n.AddPod(f.ctx(), name+"-service", lab.PodOptions{IPs: []netip.Addr{service}})
		must(t, err)
		anycast.Serve(t, p, p.Address(false), name)
		p, err = n.AddPod(f.ctx(), name+"-own", lab.PodOptions{})
		must(t, err)
		anycast.Serve(t, p, p.Address(false), name)
		f.own[name] = p.Address(false)
	}
	f.inService()
	client := f.lab.Node("client")
	a := anycast.StartClient(t, client, service, 1)
	f.until("answers", a.Answered)

	t.Run("01 an upgrade keeps the routes", func(t *testing.T) {
		f.t = t
		node := a.By()
		own := anycast.StartClient(t, client, f.own[node], 1)
		f.until("answers", own.Answered)
		f.stop(node)
		for _, prefix := range []string{service.String() + "/32", f.own[node].String()} {
			by, err := f.paths(prefix)
			must(t, err)
			if p := by[node]; !p.Stale || p.Community.String != "" {
				t.Errorf("the agent of %s is away, and the ToR has %+v to %s", node, by, prefix)
			}
		}
		f.start(node)
		f.inService()
		own.LostNothing(t)
	})

	t.Run("02 a drained node hands over", func(t *testing.T) {
		f.t = t
		node := a.By()
		own := anycast.StartClient(t, client, f.own[node], 1)
		f.until("answers", own.Answered)
		if out := f.ctl(node, "drain"); !strings.Contains(out, node+" is drained") {
			t.Errorf("causewayctl drain: %q", out)
		}
		f.until("the other node serves", a.AnsweredBy(other[node]))
		for command, want := range map[string]string{"status": "requested by causewayctl drain", "peers": "drained"} {
			if out := f.ctl(node, command); !strings.Contains(out, want) {
				t.Errorf("output of causewayctl %s lacks %q:\n%s", command, want, out)
			}
		}
		own.LostNothing(t) // the drained node has the only route to this pod

		f.stop(node)
		f.gone(node)
		f.start(node)
		f.until("it is still drained", func() error {
			by, err := f.paths(service.String() + "/32")
			if err == nil && by[node].Community.String != gracefulShutdown {
				err = fmt.Errorf("%+v", by)
			}
			return err
		})
	})

	t.Run("03 a reboot is seen at once", func(t *testing.T) {
		f.t = t
		node := a.By()
		_, err := f.lab.Node(node).Exec(f.ctx(), "sh", "-c", "echo 80 shutdown.target start waiting > /run/jobs")
		must(t, err)
		agent := f.lab.Node(node).Daemon("agent")
		must(t, agent.Signal(f.ctx(), syscall.SIGTERM))
		// Undo the drain of the other node while this one shuts down.
		if out := f.ctl(other[node], "drain", "--undo"); !strings.Contains(out, other[node]+" is in service") {
			t.Errorf("causewayctl drain --undo: %q", out)
		}
		must(t, agent.Wait(f.ctx()))
		f.gone(node)
		by, err := f.paths(service.String() + "/32")
		must(t, err)
		if p, there := by[other[node]]; !there || p.Community.String != "" {
			t.Errorf("%s is in service again, and the ToR has %+v", other[node], by)
		}
		_, err = f.lab.Node(node).Exec(f.ctx(), "ip", "link", "set", "eth1", "down")
		must(t, err)
		f.until("the other node serves", a.AnsweredBy(other[node]))
		f.boot(node)
	})

	bfd := map[string]*exec.Cmd{}
	for name := range other {
		bfd[name] = operator.StartBFD(t, f.lab.Node(name))
	}
	t.Run("04 a reboot ends BFD, too", func(t *testing.T) {
		f.t = t
		f.awaitBFD()
		node := a.By()
		_, err := f.lab.Node(node).Exec(f.ctx(), "sh", "-c", "echo 80 shutdown.target start waiting > /run/jobs")
		must(t, err)
		// At shutdown both processes get SIGTERM at once. BFD stops while the agent is still draining.
		agent := f.lab.Node(node).Daemon("agent")
		must(t, agent.Signal(f.ctx(), syscall.SIGTERM))
		must(t, bfd[node].Process.Signal(syscall.SIGTERM))
		must(t, bfd[node].Wait())
		must(t, agent.Wait(f.ctx()))
		f.gone(node)
		_, err = f.lab.Node(node).Exec(f.ctx(), "ip", "link", "set", "eth1", "down")
		must(t, err)
		f.until("the other node serves", a.AnsweredBy(other[node]))
		bfd[node] = operator.StartBFD(t, f.lab.Node(node))
		f.boot(node)
	})
	a.LostNothing(t)

	t.Run("05 a host is dead behind a link that is up", func(t *testing.T) {
		f.t = t
		f.awaitBFD()
		a := anycast.StartClient(t, client, service, 1)
		f.until("answers", a.Answered)
		node := a.By()
		operator.Silence(f.ctx(), t, f.lab.Node(node), "prerouting", "postrouting")
		f.until("the other node serves", a.AnsweredBy(other[node]))
		// Without BFD, detection takes the BGP hold time of 90 s.
		if _, outage := a.Stop(t); outage > lab.Slow(30*time.Second) {
			t.Errorf("the ToR left the node after %s", outage)
		}
		f.until("the ToR has no route through the node", func() error {
			by, err := f.paths(f.own[node].String())
			if p, there := by[node]; there {
				err = fmt.Errorf("%+v", p)
			}
			return err
		})
	})
}
