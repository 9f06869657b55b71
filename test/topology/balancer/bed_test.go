package balancer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	calico    = "apiVersion: projectcalico.org/v3"
	namespace = "default"
	// hangTimeout ends an exchange that must succeed, and probeTimeout one that is repeated or must fail.
	hangTimeout  = time.Minute
	probeTimeout = 800 * time.Millisecond
)

var (
	ranges = [2]string{"198.51.100.0/24", "2001:db8:100::/64"}
	// The addresses of the two Services, which have the same pods.
	local   = pairOf("198.51.100.1", "2001:db8:100::1")
	cluster = pairOf("198.51.100.2", "2001:db8:100::2")
	targets = targetsOf(local, cluster)
	// The addresses of the host "client".
	firstClient  = pairOf("203.0.113.10", "2001:db8:113::10")
	secondClient = pairOf("203.0.113.20", "2001:db8:113::20")
)

// bed is the lab. Its four nodes have all combinations of kube-proxy's mode and the policy backend.
type bed struct {
	*scenario.Fabric
	labContext func() context.Context // outlasts the cleanup of the scenarios
	kube       *kubelab.Cluster
	nodes      []*lab.Node
	proxies    []*lab.Daemon
	client     client
	services   []*corev1.Service
	pods       []*pod
	podCount   int // includes the deleted pods
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func number(n *lab.Node) string { return n.Name()[1:] }

func loopbacks(n *lab.Node) pair { return pairOf("10.0.0.1"+number(n), "fd00::1"+number(n)) }

func up(t *testing.T, path string) *bed {
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	b := &bed{labContext: t.Context}
	b.Fabric = scenario.UpFile(t, path, func(o *lab.Options) { o.NoAgents = true })
	b.nodes = b.Agents()
	b.client = client{in: b.Node("client")}
	b.kube, err = kubelab.Install(b.labContext(), server, "../../../deploy")
	must(t, err)
	b.apply(t, `{%s, kind: IPPool, metadata: {name: v4}, spec: {cidr: 10.244.0.0/16, natOutgoing: true}}`, calico)
	b.apply(t, `{%s, kind: IPPool, metadata: {name: v6}, spec: {cidr: "fd00:244::/64"}}`, calico)
	b.apply(t, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: %s}}`, namespace)
	b.setBalanced(t, false)
	b.addService(t, corev1.ServiceExternalTrafficPolicyLocal, local)
	b.addService(t, corev1.ServiceExternalTrafficPolicyCluster, cluster)
	modes := []string{"iptables", "nftables"}
	for i, n := range b.nodes {
		b.join(t, n, modes[i%2], modes[i/2])
	}
	b.WaitEstablished(t, time.Minute)
	for i, n := range b.nodes {
		st, err := fabric.Status(b.labContext(), n)
		must(t, err)
		if !strings.HasPrefix(st.Policy.Backend, modes[i/2]) {
			t.Fatalf("%s has the policy backend %q", n, st.Policy.Backend)
		}
	}
	return b
}

func (b *bed) join(t *testing.T, n *lab.Node, proxyMode, backend string) {
	node := &corev1.Node{}
	node.Name = n.Name()
	node.Annotations = map[string]string{"projectcalico.org/ASNumber": "6501" + number(n)}
	for _, a := range loopbacks(n) {
		node.Status.Addresses = append(node.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a.String()})
	}
	must(t, b.kube.Join(b.labContext(), n, node))
	nftablesMode := map[string]string{"iptables": "Disabled", "nftables": "Enabled"}[backend]
	objects := fmt.Sprintf("{%s, kind: FelixConfiguration, metadata: {name: node.%s}, spec: {nftablesMode: %s}}", calico, n, nftablesMode)
	for tor := 1; tor <= 2; tor++ {
		for family, address := range []string{"10.%d.%s.1", "fd00:%d:%s::1"} {
			objects += fmt.Sprintf("\n---\n{%s, kind: BGPPeer, metadata: {name: %s-%d-%d}, spec: {node: %s, peerIP: %q, asNumber: %d, sourceAddress: None}}",
				calico, n, tor, family, n, fmt.Sprintf(address, tor, number(n)), 65000+tor)
		}
	}
	b.apply(t, "%s", objects)
	proxy, err := b.kube.KubeProxy(b.labContext(), n, proxyMode, "10.244.0.0/16,fd00:244::/64")
	must(t, err)
	b.proxies = append(b.proxies, proxy)
	must(t, proxy.Start(b.labContext()))
	must(t, n.Start(b.labContext()))
}

func (b *bed) addService(t *testing.T, policy corev1.ServiceExternalTrafficPolicy, addresses pair) {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: strings.ToLower(string(policy))}}
	s.Spec.ExternalTrafficPolicy = policy
	s.Spec.Ports = []corev1.ServicePort{
		{Name: "tcp", Protocol: corev1.ProtocolTCP, Port: 80, TargetPort: intstr.FromInt32(targetPort)},
		{Name: "udp", Protocol: corev1.ProtocolUDP, Port: 80, TargetPort: intstr.FromInt32(targetPort)},
	}
	s, err := b.kube.CreateLoadBalancer(b.labContext(), s, addresses[:]...)
	must(t, err)
	b.services = append(b.services, s)
}

// setField sets a field of a Service's spec to a JSON value, until the test ends.
func (b *bed) setField(t *testing.T, s *corev1.Service, field, value string) {
	patch := func(value string) {
		data := fmt.Appendf(nil, `{"spec": {%q: %s}}`, field, value)
		_, err := b.kube.Core.Services(namespace).Patch(b.labContext(), s.Name, types.MergePatchType, data, metav1.PatchOptions{})
		must(t, err)
	}
	patch(value)
	t.Cleanup(func() { patch("null") })
}

func (b *bed) apply(t *testing.T, format string, args ...any) {
	t.Helper()
	_, err := apiserver.ApplyYAML(b.labContext(), b.kube.Server.Config, fmt.Appendf(nil, format, args...))
	must(t, err)
}

// create creates an object, and deletes it when the test ends.
func (b *bed) create(t *testing.T, resource, format string, args ...any) {
	t.Helper()
	object := &unstructured.Unstructured{}
	must(t, yaml.Unmarshal(fmt.Appendf(nil, format, args...), object))
	api := b.kube.Dynamic.Resource(object.GroupVersionKind().GroupVersion().WithResource(resource)).Namespace(object.GetNamespace())
	_, err := api.Create(b.labContext(), object, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	must(t, err)
	t.Cleanup(func() { must(t, api.Delete(b.labContext(), object.GetName(), metav1.DeleteOptions{})) })
}

func (b *bed) setBalanced(t *testing.T, balanced bool, more ...string) {
	annotations := strings.Join(append(more, "causeway-net.github.io/announce-interfaces: lo"), ", ")
	if balanced {
		annotations += fmt.Sprintf(`, causeway-net.github.io/balance: "%s, %s"`, ranges[0], ranges[1])
	}
	cidrs := fmt.Sprintf("[{cidr: %q}, {cidr: %q}]", ranges[0], ranges[1])
	b.apply(t, `{%s, kind: BGPConfiguration, metadata: {name: default, annotations: {%s}},
  spec: {nodeToNodeMeshEnabled: false, serviceLoadBalancerIPs: %s, serviceExternalIPs: %[3]s}}`, calico, annotations, cidrs)
}

func (b *bed) shell(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	_, err := n.Exec(b.labContext(), "sh", "-ec", script)
	must(t, err)
}

// onAllNodes runs a script now, and another one when the test ends.
func (b *bed) onAllNodes(t *testing.T, script, undo string) {
	for _, n := range b.nodes {
		t.Cleanup(func() { b.shell(t, n, undo) })
		b.shell(t, n, script)
	}
}

// awaitNextHop waits until the ToRs use n for both ranges, or until they use it for neither.
func (b *bed) awaitNextHop(t *testing.T, n *lab.Node, used bool, tors ...string) {
	t.Helper()
	for _, tor := range tors {
		for i, family := range []string{"-4", "-6"} {
			scenario.Eventually(t, time.Minute, fmt.Sprintf("%s is a next hop of %s: %t", n, tor, used), func() error {
				route, err := b.Node(tor).Exec(b.labContext(), "ip", family, "route", "show", ranges[i])
				if err == nil && strings.Contains(route, "dev eth"+number(n)) != used {
					err = fmt.Errorf("the route is %q", route)
				}
				return err
			})
		}
	}
}

// awaitPods waits until new connections to each target reach all ready pods and no other.
// With balanced, the pods must also see the client's address.
func (b *bed) awaitPods(t *testing.T, balanced bool, targets ...target) {
	t.Helper()
	b.awaitPodsFrom(t, b.client, balanced, targets)
}

// awaitKubeProxies waits until the rules of each kube-proxy have the ready pods. They translate a node's own connections.
// Until then kube-proxy can delete the conntrack entries of a ready pod's UDP flows, because it has an older list of pods.
func (b *bed) awaitKubeProxies(t *testing.T) {
	t.Helper()
	tcp := slices.DeleteFunc(slices.Clone(targets), func(to target) bool { return to.network != "tcp" })
	for _, n := range b.nodes {
		b.awaitPodsFrom(t, client{in: n}, false, tcp)
	}
}

func (b *bed) awaitPodsFrom(t *testing.T, from client, balanced bool, targets []target) {
	t.Helper()
	var want []string
	for _, p := range b.pods {
		if p.Ready() && !p.cutOff {
			want = append(want, p.name)
		}
	}
	slices.Sort(want)
	ctx, cancel := context.WithTimeout(b.labContext(), lab.Slow(time.Minute))
	defer cancel()
	must(t, each(targets, func(to target) error {
		return fabric.Poll(ctx, fmt.Sprint("connections reach ", want), func() error {
			pods, sources, err := from.sample(to, 20+10*len(want), probeTimeout)
			switch {
			case err != nil:
				return err
			case !slices.Equal(slices.Sorted(maps.Keys(pods)), want):
				return fmt.Errorf("connections by pod: %v", pods)
			case balanced && (len(sources) > 1 || sources[firstClient.like(to.address).String()] == 0):
				return fmt.Errorf("connections by source: %v", sources)
			}
			return nil
		})
	}))
}

// start begins a scenario with the given number of pods on each node.
func (b *bed) start(t *testing.T, balanced bool, counts ...int) {
	t.Helper()
	b.setBalanced(t, balanced)
	t.Cleanup(func() {
		if t.Failed() {
			b.logProblems(t)
		}
		b.deletePods(t, slices.Clone(b.pods)...)
	})
	for i, count := range counts {
		for range count {
			b.addPod(t, b.nodes[i])
		}
	}
	b.publish(t)
	for _, n := range b.nodes {
		b.awaitNextHop(t, n, true, "tor1", "tor2")
	}
	b.awaitPods(t, balanced, targets...)
}

func (b *bed) logProblems(t *testing.T) {
	const metrics = "curl -s --unix-socket /run/causeway/agent.sock http://agent/metrics | grep ^causeway_balancer | grep -v ' 0$'"
	for _, n := range b.nodes {
		out, _ := n.Exec(b.labContext(), "sh", "-c", "causewayctl problems 2>&1; "+metrics) // an old agent has no such metrics
		t.Logf("%s# causewayctl problems\n%s", n, out)
	}
}
