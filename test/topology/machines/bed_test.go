package machines

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/machines/wire"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	namespace   = "default"
	servicePort = 80
	// grace is how long the controller keeps the addresses of a deleted machine.
	grace = time.Second
)

var calico = schema.GroupVersion{Group: "projectcalico.org", Version: "v3"}

// peer is a pod or host that exchanges packets with the machine.
type peer struct {
	traffic.Space
	addresses pair
}

// bed is a lab with Kubernetes and the played KubeVirt.
type bed struct {
	*scenario.Fabric
	variant
	ctx     func() context.Context // outlasts the cleanup of the cases
	kube    *kubelab.Cluster
	virt    *kubevirt.Controller
	kubelet kubevirt.LabKubelet

	pods     []peer // one on each node
	outside  peer
	stranger peer // has no permission for the ports of the peers
	// The first two Services lead to the machine, and the third to the pod on n2.
	clusterIP, nodePort, peerService *corev1.Service

	sockets  map[string]string // of each node, before the first machine
	machines int

	allowLoss bool // disables noLoss
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually also works in a cleanup function.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), lab.Slow(*timeout))
	defer cancel()
	must(t, fabric.Poll(ctx, what, check))
}

// up installs KubeVirt last, so every test proves that agents and controller need no restart for it.
func up(t *testing.T, v variant) *bed {
	b := &bed{variant: v, sockets: map[string]string{}}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	b.ctx = func() context.Context { return ctx }
	b.Fabric = scenario.UpFile(t, v.write(t), func(o *lab.Options) { o.NoAgents = true })
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	b.kube, err = kubelab.Install(ctx, server, "../../../deploy")
	must(t, err)
	must(t, apiserver.Apply(ctx, server.Config, "../../../deploy/policies"))
	_, err = apiserver.ApplyYAML(ctx, server.Config, render(t, "objects.yaml", v))
	must(t, err)
	for _, h := range v.Hosts() {
		b.join(t, h)
	}
	b.Node("spine").Spec.Env["CAUSEWAY_PERSISTENT_ADDRESS_GRACE"] = grace.String()
	controller, err := b.kube.Controller(ctx, b.Node("spine"), "n2")
	must(t, err)
	must(t, controller.Start(ctx))
	for _, h := range v.Hosts() {
		b.awaitAgent(t, h.Name)
		b.pods = append(b.pods, b.addPod(t, h.Name, "peer"))
		if backend := b.status(t, h.Name).Policy.Backend; !strings.HasPrefix(backend, h.Backend) {
			t.Fatalf("%s has the policy backend %q", h.Name, backend)
		}
	}
	b.outside = peer{b.Node("outside"), pairOf("203.0.113.10", "2001:db8:113::10")}
	b.stranger = b.addPod(t, "n3", "stranger")
	b.clusterIP = b.addService(t, corev1.ServiceTypeClusterIP, wire.EchoPort)
	b.nodePort = b.addService(t, corev1.ServiceTypeNodePort, wire.PublicPort)
	b.peerService = b.addService(t, corev1.ServiceTypeClusterIP, wire.PeerPort)
	b.publish(t, b.peerService, "n2", b.pods[1].addresses)
	b.awaitEncryption(t)
	for _, n := range b.Agents() {
		b.sockets[n.Name()] = b.agentSockets(t, n.Name())
	}
	b.virt, err = kubevirt.Install(ctx, server.Config)
	must(t, err)
	b.kubelet = kubevirt.LabKubelet{Lab: b.Lab, Cluster: b.kube}
	b.virt.Kubelet = b.kubelet
	return b
}

func (b *bed) join(t *testing.T, h host) {
	n := b.Node(h.Name)
	node := &corev1.Node{}
	node.Name = h.Name
	node.Labels = map[string]string{corev1.LabelHostname: h.Name}
	node.Annotations = map[string]string{"projectcalico.org/ASNumber": fmt.Sprint(h.AS)}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	for _, a := range h.Addresses {
		node.Status.Addresses = append(node.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a.String()})
	}
	must(t, b.kube.Join(b.ctx(), n, node))
	if b.WireGuard {
		must(t, n.ProvideWireGuard(b.ctx(), "wireguard.cali", "wg-v6.cali"))
	}
	proxy, err := b.kube.KubeProxy(b.ctx(), n, h.Backend, "10.244.0.0/16,fd00:244::/64")
	must(t, err)
	must(t, proxy.Start(b.ctx()))
	if *withEBPF {
		n.Spec.Env["CAUSEWAY_FLOW_OFFLOAD"] = "ebpf"
	}
	must(t, n.Start(b.ctx()))
}

// awaitOffload waits until a node forwards a pod's packets with eBPF, if the test uses that.
func (b *bed) awaitOffload(t *testing.T, node string) {
	t.Helper()
	if !*withEBPF {
		return
	}
	before := b.status(t, node).FlowOffload.Packets
	eventually(t, node+" offloads", func() error {
		if o := b.status(t, node).FlowOffload; o.Packets == before || len(o.Excluded) > 0 {
			return fmt.Errorf("%+v", o)
		}
		return nil
	})
}

func (b *bed) awaitAgent(t *testing.T, node string) {
	t.Helper()
	if b.BGP != "" {
		eventually(t, "sessions", func() error { return fabric.Established(b.ctx(), b.Node(node)) })
	}
	eventually(t, node+" takes pods", func() error { return b.Node(node).CNIStatus(b.ctx()) })
}

func (b *bed) awaitEncryption(t *testing.T) {
	if !b.WireGuard {
		return
	}
	b.onEachAgent(t, "encryption", func(st status.Status) error {
		partial := func(d status.WireGuardDevice) bool { return d.Encrypted < 2 }
		if w := st.WireGuard; w == nil || len(w.Devices) < 2 || slices.ContainsFunc(w.Devices, partial) {
			return fmt.Errorf("%+v", w)
		}
		return nil
	})
}

func (b *bed) addPod(t *testing.T, node, app string) peer {
	pod := kubelab.NewPod(node, namespace, app+"-"+node)
	pod.Labels = map[string]string{"app": app}
	uid, err := b.kube.CreatePod(b.ctx(), pod)
	must(t, err)
	p, err := b.Node(node).AddPod(b.ctx(), pod.Name, lab.PodOptions{UID: uid})
	must(t, err)
	must(t, b.kube.SetRunning(b.ctx(), namespace, pod.Name, p.Addresses))
	return peer{p, addressesOf(p)}
}

func addressesOf(p *lab.Pod) pair { return pair{p.Address(false), p.Address(true)} }

func (b *bed) addService(t *testing.T, kind corev1.ServiceType, port int32) *corev1.Service {
	s := &corev1.Service{}
	s.Name = fmt.Sprint("port-", port)
	s.Spec.Type = kind
	s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
	s.Spec.Ports = []corev1.ServicePort{
		{Name: "tcp", Protocol: corev1.ProtocolTCP, Port: servicePort, TargetPort: intstr.FromInt32(port)},
		{Name: "udp", Protocol: corev1.ProtocolUDP, Port: servicePort, TargetPort: intstr.FromInt32(port)},
	}
	s, err := b.kube.Core.Services(namespace).Create(b.ctx(), s, metav1.CreateOptions{})
	must(t, err)
	return s
}

func (b *bed) publish(t *testing.T, s *corev1.Service, node string, addresses pair) {
	must(t, b.kube.SetEndpoints(b.ctx(), s, []kubelab.Endpoint{{Node: node, Addresses: addresses[:]}}))
}

// create creates an object, and deletes it when the test ends or remove is called.
func (b *bed) create(t *testing.T, resource, text string) (remove func()) {
	t.Helper()
	object := &unstructured.Unstructured{}
	must(t, yaml.Unmarshal([]byte(text), object))
	api := b.kube.Dynamic.Resource(object.GroupVersionKind().GroupVersion().WithResource(resource)).Namespace(object.GetNamespace())
	_, err := api.Create(b.ctx(), object, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	must(t, err)
	remove = sync.OnceFunc(func() {
		if err := api.Delete(b.ctx(), object.GetName(), metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(remove)
	return remove
}

// set sets a field in the spec of one of Calico's objects to a JSON value, until the test ends.
func (b *bed) set(t *testing.T, resource, name, field, value string) {
	patch := func(value string) {
		data := fmt.Appendf(nil, `{"spec": {%q: %s}}`, field, value)
		_, err := b.kube.Dynamic.Resource(calico.WithResource(resource)).Patch(b.ctx(), name, types.MergePatchType, data, metav1.PatchOptions{})
		must(t, err)
	}
	patch(value)
	t.Cleanup(func() { patch("null") })
}

func (b *bed) shell(t *testing.T, node, script string) string {
	t.Helper()
	out, err := b.Node(node).Exec(b.ctx(), "sh", "-c", script)
	must(t, err)
	return out
}

func (b *bed) status(t *testing.T, node string) status.Status {
	t.Helper()
	st, err := fabric.Status(b.ctx(), b.Node(node))
	must(t, err)
	return st
}

// onEachAgent waits until the status of all agents passes a check.
func (b *bed) onEachAgent(t *testing.T, what string, check func(status.Status) error) {
	t.Helper()
	for _, n := range b.Agents() {
		eventually(t, what+" on "+n.Name(), func() error { return check(b.status(t, n.Name())) })
	}
}

// agentSockets lists the TCP listeners and packet sockets of a node, except those of BGP and kube-proxy.
func (b *bed) agentSockets(t *testing.T, node string) string {
	return b.shell(t, node, `ss -Hnl --tcp --packet | awk '$5 !~ /:(179|10249|10256)$/ {print $1, $5}' | sort`)
}

// hostRoutes returns a node's routes for exactly these addresses.
func (b *bed) hostRoutes(t *testing.T, node string, addresses pair) string {
	return b.shell(t, node, fmt.Sprintf("ip route show table all %s && ip -6 route show table all %s", addresses[0], addresses[1]))
}

func (b *bed) awaitNoProblems(t *testing.T) {
	t.Helper()
	b.onEachAgent(t, "no problems", func(st status.Status) error {
		if !st.Ready || len(st.Problems)+len(st.Warnings) > 0 {
			return fmt.Errorf("%s %v %q", st.NotReady, st.Problems, st.Warnings)
		}
		return nil
	})
}

// awaitNoTraces waits until no migration or socket is left, and only the given nodes have host routes for the addresses.
func (b *bed) awaitNoTraces(t *testing.T, addresses pair, except ...string) {
	t.Helper()
	b.onEachAgent(t, "no migration", func(st status.Status) error {
		if len(st.Migrations) > 0 {
			return fmt.Errorf("%+v", st.Migrations)
		}
		return nil
	})
	for node, want := range b.sockets {
		eventually(t, "no additional socket on "+node, func() error { return equal(b.agentSockets(t, node), want) })
	}
	for _, node := range routingNodes {
		if !slices.Contains(except, node) {
			eventually(t, "no host route on "+node, func() error { return equal(b.hostRoutes(t, node, addresses), "") })
		}
	}
	b.awaitNoProblems(t)
}

var routingNodes = []string{"n1", "n2", "n3", "tor1", "tor2", "spine"}

func equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

// report logs the state of a failed case, before its machine is deleted.
func (b *bed) report(t *testing.T, addresses pair) {
	for _, node := range routingNodes {
		t.Logf("host routes of %s:\n%s", node, b.hostRoutes(t, node, addresses))
	}
	for _, n := range b.Agents() {
		st, statusErr := fabric.Status(b.ctx(), n)
		log, logErr := os.ReadFile(n.Daemon("agent").LogPath())
		t.Logf("%s: %+v %v %q %v\n%s", n, st.Migrations, st.Problems, st.Warnings, errors.Join(statusErr, logErr), log[max(0, len(log)-2500):])
	}
	if *hold > 0 {
		t.Logf("the lab %s stays up for %s", b.Name, *hold)
		time.Sleep(*hold)
	}
}
