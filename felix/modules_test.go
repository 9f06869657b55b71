package felix

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/test/sandbox"
)

// moduleCase is a kernel that lacks a module, on a node that uses all features.
type moduleCase struct {
	module   string
	iptables string   // the iptables backend; empty for nftables
	lost     []string // the keys of moduleNode.features that must not work; all others must
}

var moduleCases = []moduleCase{
	{"nft_dup_ipv4", "", []string{"egress relay"}},
	{"nft_nat", "", []string{"egress", "egress relay"}},
	{"vxlan", "", []string{"egress", "VXLAN"}},
	{"ipip", "", []string{"IPIP"}},
	{"wireguard", "", []string{"WireGuard"}},
	{"nft_flow_offload", "", []string{"flow offload"}},
	{"nft_connlimit", "", []string{"connection limit"}},
	{"nft_limit", "", []string{"packet limit"}},
	{"nft_reject_inet", "", nil},
	{"ifb", "", []string{"egress bandwidth"}},
	{"sch_tbf", "", []string{"egress bandwidth", "ingress bandwidth"}},
	{"act_mirred", "", []string{"egress bandwidth"}},
	{"nft_masq", "", []string{"natOutgoing", "egress", "egress relay"}},
	{"nfnetlink_log", "", nil},
	{"nft_dup_ipv4", "nft", []string{"egress relay"}}, // as on Talos
	{"nf_tables", "legacy", []string{"egress", "egress relay", "flow offload", "connection limit", "packet limit"}},
}

func (c moduleCase) String() string { return strings.TrimSuffix(c.module+"-"+c.iptables, "-") }

const moduleCaseVar = "CAUSEWAY_TEST_MODULE_CASE"

// TestMissingModules makes one module after the other unloadable. That affects the whole kernel, so it needs the machine
// of `make test-vm`. Each case has a process and a network namespace of its own.
func TestMissingModules(t *testing.T) {
	if os.Getenv("CAUSEWAY_TEST_VM") == "" {
		t.Skip("this test unloads kernel modules; run make test-vm")
	}
	if i := slices.IndexFunc(moduleCases, func(c moduleCase) bool { return c.String() == os.Getenv(moduleCaseVar) }); i >= 0 {
		newModuleNode(t, moduleCases[i], moduleCases[i].allFeatures()).check()
		return
	}
	for _, c := range moduleCases {
		t.Run(c.String(), func(t *testing.T) {
			sandbox.Run(t, "sh", "-ec", "mkdir -p /run/modprobe.d; echo 'install "+c.module+" /bin/false' >/run/modprobe.d/missing.conf")
			defer os.Remove("/run/modprobe.d/missing.conf")
			// A module is in use until the kernel has freed the previous case's namespaces.
			sandbox.Wait{Interval: 200 * time.Millisecond}.Succeeds(t, func() error { return unload(c.module) })
			cmd := exec.Command("/proc/self/exe", "-test.run=^TestMissingModules$")
			cmd.Env = append(os.Environ(), moduleCaseVar+"="+c.String())
			sandbox.Isolate(cmd)
			if out, err := cmd.CombinedOutput(); err != nil || isLoaded(c.module) {
				t.Errorf("%v; the module is loaded: %t\n%s", err, isLoaded(c.module), out)
			}
		})
	}
}

func isLoaded(module string) bool {
	_, err := os.Stat("/sys/module/" + module + "/holders")
	return err == nil
}

// unload removes a module and those that depend on it.
func unload(module string) error {
	if !isLoaded(module) {
		return nil
	}
	holders, err := os.ReadDir("/sys/module/" + module + "/holders")
	for _, h := range holders {
		err = errors.Join(err, unload(h.Name()))
	}
	return errors.Join(err, unix.DeleteModule(module, unix.O_NONBLOCK))
}

// moduleNode is a node that holds an egress address, with a server behind its uplink.
type moduleNode struct {
	otherParts
	moduleCase
	t        *testing.T
	d        *Dataplane
	policies *watch.Policies
	server   net.PacketConn
	holds    []model.EgressHold
}

var (
	egressAddr = netip.MustParseAddr("10.0.0.255")
	serverAddr = netip.MustParseAddrPort("198.51.100.1:7")
)

func (*moduleNode) HasPods() bool { return true }

func (n *moduleNode) SetEgress(holds []model.EgressHold) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = holds
}

func (n *moduleNode) must(err error) {
	if n.t.Helper(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *moduleNode) sh(format string, args ...any) string {
	return sandbox.Run(n.t, "sh", "-ec", fmt.Sprintf(format, args...))
}

// allFeatures returns a snapshot that uses all features.
func (c moduleCase) allFeatures() *model.Snapshot {
	snap := testSnapshot()
	snap.Pools[0].VXLANMode, snap.Pools[0].IPIPMode = model.EncapAlways, model.EncapNever
	snap.Pools = append(snap.Pools, model.Pool{CIDR: netip.MustParsePrefix("10.0.1.0/24"), BlockSize: 26, IPIPMode: model.EncapAlways, VXLANMode: model.EncapNever})
	snap.Felix = model.Felix{IPTables: c.iptables, NFTables: c.iptables == "", NFTablesDisabled: c.iptables != "", FlowOffload: true}
	snap.Felix.Egress.Support, snap.Felix.WireGuard.Devices[0].Enabled = model.EgressPerNamespace, true
	snap.Egress, snap.EgressKnown, snap.BlocksKnown = []model.EgressAddress{{Addr: egressAddr, Holders: []string{"a"}}}, true, true
	return snap
}

func newModuleNode(t *testing.T, c moduleCase, snap *model.Snapshot) *moduleNode {
	n, outside := &moduleNode{t: t, moduleCase: c}, sandbox.NetNS(t)
	n.sh(`ip link set lo up; ip link add eth0 up type veth peer eth0 netns %[1]s; ip address add 192.0.2.1/24 dev eth0; ip route add default via 192.0.2.2
		ip -n %[1]s link set eth0 up; ip -n %[1]s address add 192.0.2.2/24 dev eth0; ip -n %[1]s address add %[2]s dev lo; ip -n %[1]s route add default via 192.0.2.1`,
		outside, serverAddr.Addr())
	n.must(sandbox.Do(outside, func() (err error) { n.server, err = net.ListenPacket("udp4", serverAddr.String()); return err }))
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	dir, err := rundir.Lock(t.TempDir(), log)
	n.must(err)
	t.Cleanup(dir.Close)
	n.d, err = New(Config{Log: log, Node: "a", RunDir: dir, StateDir: t.TempDir(), IPAM: n, Datastore: n, ServiceProxy: true})
	n.must(err)
	n.d.Connect(Consumers{BGP: n, Publisher: n})
	runTasks(t, n.d)

	n.d.SetEgress(&model.EgressUpdate{PodsKnown: true, ClientsKnown: true})
	n.d.Set(snap)
	var tunnels [model.AddressedTunnels]netip.Addr
	tunnels[model.TunnelIPIP], tunnels[model.TunnelVXLAN4], tunnels[model.TunnelWireGuard4] = netip.MustParseAddr("10.0.0.61"), netip.MustParseAddr("10.0.0.62"), netip.MustParseAddr("10.0.0.63")
	n.d.SetTunnelAddresses(tunnels)
	n.policies = watch.NewPolicies(watch.Options{Node: "a", NamespaceLabels: true, Policy: true, Interface: func(_, pod string) string { return pod }}, n.d.SetPolicy, func() {})
	n.policies.SetNamespace(model.Namespace{Name: "default"})
	n.policies.SetPending(nil)
	n.policies.Flush()
	sandbox.Wait{Interval: 100 * time.Millisecond}.Succeeds(t, n.d.Ready)
	return n
}

// addPod creates and attaches a pod, and returns its namespace.
func (n *moduleNode) addPod(number int, annotations map[string]string, rules ...model.EgressRule) (string, error) {
	ns, ep := sandbox.NetNS(n.t), endpoint(fmt.Sprint(number), fmt.Sprint("10.0.0.", number))
	ep.Namespace, ep.Pod = "default", ep.HostInterface
	n.sh(`ip link add %[1]s up address ee:ee:ee:ee:ee:ee type veth peer eth0 netns %[2]s; ip -n %[2]s link set eth0 up; ip -n %[2]s address add %[3]s dev eth0
		ip -n %[2]s route add default via 169.254.1.1 dev eth0 onlink; ip -n %[2]s neighbour add 169.254.1.1 dev eth0 lladdr ee:ee:ee:ee:ee:ee`, ep.Pod, ns, ep.Addresses[0])
	pod, _ := watch.ReadPod(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: ep.Namespace, Name: ep.Pod, Annotations: annotations}})
	n.policies.SetPod(&pod)
	n.policies.Flush()
	n.selectGateway(ep.Pod, rules...)
	ctx, cancel := context.WithTimeout(n.t.Context(), sandbox.Slow(30*time.Second))
	defer cancel()
	return ns, n.d.Attach(ctx, ep)
}

func (n *moduleNode) selectGateway(pod string, rules ...model.EgressRule) {
	pods := map[model.PodName]*model.EgressPod{{Namespace: "default", Name: pod}: {Rules: rules}}
	n.d.SetEgress(&model.EgressUpdate{Pods: pods, PodsKnown: true, ClientsKnown: true})
}

// source returns the source with which a new datagram of a pod reaches the server, or "" if it does not.
func (n *moduleNode) source(ns string) string {
	var c net.Conn
	n.must(sandbox.Do(ns, func() (err error) { c, err = net.Dial("udp4", serverAddr.String()); return err }))
	defer c.Close()
	message := c.LocalAddr().String()
	_, err := c.Write([]byte(message))
	n.must(errors.Join(err, n.server.SetReadDeadline(time.Now().Add(time.Second))))
	for buf := make([]byte, 64); ; {
		size, from, err := n.server.ReadFrom(buf)
		if err != nil {
			return ""
		} else if string(buf[:size]) == message {
			return from.(*net.UDPAddr).IP.String()
		}
	}
}

// features reports which features work. plain is a pod without annotations.
func (n *moduleNode) features(plain string) map[string]bool {
	kernel := n.sh("nft list ruleset 2>&1 || true; ip -o link show up; tc qdisc show dev cali2; tc filter show dev cali2 ingress")
	has := func(text string) bool { return strings.Contains(kernel, text) }
	source := n.source(plain)
	n.mu.Lock()
	defer n.mu.Unlock()
	return map[string]bool{
		"pods": source != "", "natOutgoing": source == "192.0.2.1", "egress": len(n.holds) > 0, "egress relay": has("dup to"),
		"VXLAN": has(": vxlan.calico"), "IPIP": has(": tunl0"), "WireGuard": has(": wireguard.cali"), "flow offload": has("flowtable established"),
		"connection limit": has("ct count over 7"), "packet limit": has("limit rate over 77/second"),
		"ingress bandwidth": has("qdisc tbf"), "egress bandwidth": has("device bwcali2"),
	}
}

func (n *moduleNode) check() {
	t, poll := n.t, sandbox.Wait{Timeout: 10 * time.Second, Interval: 200 * time.Millisecond}
	plain, err := n.addPod(1, nil)
	n.must(err)
	const qos = "qos.projectcalico.org/"
	_, err = n.addPod(2, map[string]string{qos + "ingressBandwidth": "1M", qos + "egressBandwidth": "1M", qos + "ingressPacketRate": "77", qos + "ingressMaxConnections": "7"})
	n.must(err)
	poll.Eventually(t, func() string {
		warnings := strings.Join(n.d.Faults().Messages(), "\n")
		for name, works := range n.features(plain) {
			if works == slices.Contains(n.lost, name) {
				return fmt.Sprintf("%s works: %t; warnings:\n%s", name, works, warnings)
			}
		}
		if !strings.Contains(warnings, n.module) {
			return "the warnings do not name the module:\n" + warnings
		}
		return ""
	})
	n.must(n.d.Ready())

	// A new and a running pod select the gateway. Neither may send with another source.
	steer := model.EgressRule{To: netip.MustParsePrefix("0.0.0.0/0"), Via: egressAddr}
	steered, err := n.addPod(3, nil, steer)
	n.selectGateway("cali1", steer)
	works := !slices.Contains(n.lost, "egress")
	if works {
		n.must(err)
	}
	if got := n.source(steered); got != egressAddr.String() && got != "" {
		t.Errorf("a new pod sends as %s; its ADD returned %v", got, err)
	}
	for _, pod := range []string{plain, steered} {
		poll.Until(t, "the pod is steered or blocked", func() bool {
			got := n.source(pod)
			return got == egressAddr.String() || got == "" && !works
		})
	}
	_, err = n.addPod(4, nil)
	n.must(err)
}
