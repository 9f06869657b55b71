package preview

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const (
	socket = "/run/causeway/agent.sock"
	calico = "apiVersion: projectcalico.org/v3"
)

// bed has the node n1 with iptables, n2 with nftables, and the outside host n3.
type bed struct {
	*scenario.Fabric
	nodes   []*lab.Node
	kube    *kubelab.Cluster // nil with a directory datastore
	clients *kubeapi.Clients
	places  []*place
	byName  map[string]*place
	probes  []probe
	round   int
	marks   uint16
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pair(v4, v6 string) [2]netip.Addr {
	return [2]netip.Addr{netip.MustParseAddr(v4), netip.MustParseAddr(v6)}
}

func shell(t *testing.T, n *lab.Node, script string) string {
	t.Helper()
	out, err := n.Exec(t.Context(), "sh", "-ec", script)
	must(t, err)
	return out
}

func up(t *testing.T, kubernetes bool) *bed {
	b := &bed{Fabric: scenario.Up(t, "one-subnet", func(o *lab.Options) { o.NoAgents = true }), byName: map[string]*place{}}
	b.nodes = []*lab.Node{b.Node("n1"), b.Node("n2")}
	files := operator.ManifestsOf(b.Fabric)
	nodes := files.Read(t, "nodes.yaml")
	files.Write(t, "nodes.yaml", nodes[:strings.LastIndex(nodes, "---")])
	if kubernetes {
		b.startKubernetes(t, files)
	}
	b.apply(t, "{%s, kind: FelixConfiguration, metadata: {name: default}, spec: {flowLogsLocalReporter: Enabled, nftablesMode: Disabled}}", calico)
	b.apply(t, "{%s, kind: FelixConfiguration, metadata: {name: node.n2}, spec: {nftablesMode: Enabled}}", calico)
	b.apply(t, "{%s, kind: Tier, metadata: {name: marker}, spec: {order: 1}}", calico)
	for _, n := range b.nodes {
		must(t, n.Start(t.Context()))
	}
	for i, n := range b.nodes {
		must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
		operator.Await(t, time.Minute, n, "recording", func(st status.Status) error {
			if st.FlowRecords == nil || st.FlowRecords.Inactive != "" || !strings.HasPrefix(st.Policy.Backend, []string{"iptables", "nftables"}[i]) {
				return fmt.Errorf("%+v, %+v", st.FlowRecords, st.Policy)
			}
			return nil
		})
		b.add(t, &place{name: n.Name(), node: n.Name(), addrs: pair(fmt.Sprint("10.10.0.1", i+1), fmt.Sprint("fd00:10:10::1", i+1)), do: n.Do})
		b.addPod(t, n, "marker", "marker-"+n.Name(), 0)
	}
	shell(t, b.Node("n3"), "ip address add 10.10.0.200/24 dev eth1; ip address add fd00:10:10::200/64 dev eth1 nodad")
	b.add(t, &place{name: "client", addrs: pair("10.10.0.13", "fd00:10:10::13"), do: b.Node("n3").Do})
	b.add(t, &place{name: "partner", addrs: pair("10.10.0.200", "fd00:10:10::200"), do: b.Node("n3").Do})
	for i, pod := range []string{"shop/web", "shop/api", "shop/db", "shop/cache", "ops/metrics", "ops/backup", "dev/tool", "dev/test"} {
		namespace, name, _ := strings.Cut(pod, "/")
		b.addPod(t, b.nodes[i%2], namespace, name, i)
	}
	for _, from := range b.places {
		for _, to := range b.places {
			for family := 0; family < 2 && from != to && from.node+to.node != ""; family++ {
				for _, port := range []flows.Port{tcp(80), tcp(81), udp(82), echo[family]} {
					b.probes = append(b.probes, probe{from: from, to: to, family: family, port: port})
				}
			}
		}
	}
	b.addService(t, 0, b.byName["api"])
	b.addService(t, 1, b.byName["web"])
	return b
}

func (b *bed) startKubernetes(t *testing.T, files operator.Manifests) {
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	server.Config.QPS = -1
	b.kube, err = kubelab.Install(t.Context(), server, "../../../deploy")
	must(t, err)
	b.clients, err = kubeapi.New(server.Config)
	must(t, err)
	b.cluster(t) // also works without the optional CRD
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/network-policy-api").Output()
	must(t, err)
	must(t, apiserver.Apply(t.Context(), server.Config, strings.TrimSpace(string(dir))+"/config/crd/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml"))
	for document := range strings.SplitSeq(files.Read(t, "nodes.yaml"), "---\n") {
		node := &corev1.Node{}
		must(t, yaml.Unmarshal([]byte(document), node))
		node.Labels = map[string]string{"zone": node.Name}
		must(t, b.kube.Join(t.Context(), b.Node(node.Name), node))
	}
	b.apply(t, "%s---\n%s", files.Read(t, "bgp.yaml"), files.Read(t, "pools.yaml"))
	for i, name := range []string{"shop", "ops", "dev", "marker"} {
		b.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {team: t%d}}}", name, i%2)
		for j := range 2 {
			b.apply(t, "{apiVersion: v1, kind: ServiceAccount, metadata: {name: sa%d, namespace: %s, labels: {team: t%[1]d}}}", j, name)
		}
	}
}

func (b *bed) add(t *testing.T, p *place) {
	if b.byName[p.name] = p.open(t); p.namespace != "marker" {
		b.places = append(b.places, p)
	}
}

func (b *bed) addPod(t *testing.T, n *lab.Node, namespace, name string, i int) {
	options := lab.PodOptions{Namespace: namespace}
	var err error
	if b.kube != nil {
		object := kubelab.NewPod(n.Name(), namespace, name)
		object.Labels = map[string]string{"app": name, "role": fmt.Sprint("r", i%3), "version": "v1"}
		object.Spec.ServiceAccountName = fmt.Sprint("sa", i/3%2)
		object.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: int32(80 + i/2%2)}, {Name: "backend", ContainerPort: 8080}}
		options.UID, err = b.kube.CreatePod(t.Context(), object)
		must(t, err)
	}
	var pod *lab.Pod
	scenario.Eventually(t, time.Minute, "STATUS", func() error { return n.CNIStatus(t.Context()) })
	scenario.Eventually(t, time.Minute, "ADD", func() error { pod, err = n.AddPod(t.Context(), name, options); return err })
	if b.kube != nil {
		must(t, b.kube.SetRunning(t.Context(), namespace, name, pod.Addresses))
	}
	p, node := &place{name: name, namespace: namespace, node: n.Name(), addrs: [2]netip.Addr{pod.Address(false), pod.Address(true)}, do: pod.Do}, b.byName[n.Name()]
	shell(t, b.Node("n3"), fmt.Sprintf("ip route add %s via %s; ip route add %s via %s", p.addrs[0], node.addrs[0], p.addrs[1], node.addrs[1]))
	b.add(t, p)
}

// addService writes kube-proxy's translations for a cluster IP with hairpin, and for a node port on the other node.
func (b *bed) addService(t *testing.T, i int, backend *place) {
	clusterIP, entry := pair(fmt.Sprint("10.96.0.1", i), fmt.Sprint("fd96::1", i)), b.byName[b.nodes[i].Name()]
	for family, ip := range []string{"ip", "ip6"} {
		a := backend.addrs[family]
		for _, n := range b.nodes {
			shell(t, n, fmt.Sprintf(`nft 'table %[1]s proxy%[2]d {
				chain pre { type nat hook prerouting priority dstnat; %[1]s daddr %[3]s tcp dport 80 dnat to %[4]s; %[1]s daddr %[5]s tcp dport 30080 dnat to %[6]s; }
				chain post { type nat hook postrouting priority srcnat; %[1]s saddr %[7]s %[1]s daddr %[7]s masquerade; ct status dnat tcp dport 8081 masquerade; }
			}'`, ip, i, clusterIP[family], netip.AddrPortFrom(a, 8080), entry.addrs[family], netip.AddrPortFrom(a, 8081), a))
		}
		for _, from := range b.places {
			if from.namespace != "" {
				b.probes = append(b.probes, probe{from, backend, family, tcp(8080), netip.AddrPortFrom(clusterIP[family], 80)})
			} else if from.node == "" {
				b.probes = append(b.probes, probe{from, backend, family, tcp(8081), netip.AddrPortFrom(entry.addrs[family], 30080)})
			}
		}
		if b.kube != nil {
			b.apply(t, `{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv%d, endpoints: [{addresses: ["%s"]}], ports: [{port: 8080}],
				metadata: {name: %s-%[1]d, namespace: shop, labels: {kubernetes.io/service-name: %[3]s}}}`, 4+2*family, a, backend.name)
		}
	}
	if b.kube != nil {
		b.apply(t, `{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: shop}, spec: {ipFamilyPolicy: RequireDualStack,
			clusterIP: %s, clusterIPs: [%[2]s, "%s"], selector: {app: %[1]s}, ports: [{port: 80, targetPort: backend}]}}`, backend.name, clusterIP[0], clusterIP[1])
	}
}

func parse(t *testing.T, text string) []file.Manifest {
	t.Helper()
	manifests, err := file.ParseManifests("change", []byte(text), "default", watch.Options{Policy: true})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return manifests
}

func (b *bed) apply(t *testing.T, format string, args ...any) {
	t.Helper()
	for _, m := range parse(t, fmt.Sprintf(format, args...)) {
		must(t, b.write(t, m, false))
	}
}

// write creates, replaces or deletes an object in the datastore.
func (b *bed) write(t *testing.T, m file.Manifest, remove bool) error {
	text, err := json.Marshal(m.Content)
	must(t, err)
	if b.kube == nil {
		if name := fmt.Sprintf("%s-%s-%s.yaml", m.Key.Kind, m.Key.Namespace, m.Key.Name); remove {
			operator.ManifestsOf(b.Fabric).Remove(t, name)
		} else {
			operator.ManifestsOf(b.Fabric).Write(t, name, string(text)+"\n---\n")
		}
		return nil
	}
	o := &unstructured.Unstructured{}
	must(t, o.UnmarshalJSON(text))
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	client := b.kube.Dynamic.Resource(resource).Namespace(o.GetNamespace())
	if remove {
		return client.Delete(t.Context(), o.GetName(), metav1.DeleteOptions{})
	}
	old, err := client.Get(t.Context(), o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		_, err = client.Create(t.Context(), o, metav1.CreateOptions{})
	} else if err == nil {
		o.SetResourceVersion(old.GetResourceVersion())
		_, err = client.Update(t.Context(), o, metav1.UpdateOptions{})
	}
	return err
}

// allowMarker is a rule that allows all ports of settle. No other probe uses them.
const allowMarker = `{action: Allow, protocol: UDP, destination: {ports: ["10000:18999"]}}`

// settle opens a new port for the marker pods, and waits until both kernels have that policy.
func (b *bed) settle(t *testing.T) {
	b.marks++
	port := 10000 + b.marks%9000
	b.apply(t, "{%s, kind: NetworkPolicy, metadata: {name: marker, namespace: marker}, spec: {tier: marker, egress: [{action: Allow, protocol: UDP, destination: {ports: [%d]}}]}}", calico, port)
	var probes []probe
	for _, n := range b.nodes {
		for family := range 2 {
			probes = append(probes, probe{from: b.byName["marker-"+n.Name()], to: b.byName[n.Name()], family: family, port: udp(port)})
		}
	}
	sandbox.Wait{Interval: 15 * time.Millisecond}.Succeeds(t, func() error { return differences(probes, b.send(t, probes), func(int) bool { return true }) })
}

func differences(probes []probe, arrived []bool, want func(int) bool) error {
	var errs []error
	for i, p := range probes {
		if arrived[i] != want(i) && len(errs) < 20 {
			errs = append(errs, fmt.Errorf("%s: arrived is %t", p, arrived[i]))
		}
	}
	return errors.Join(errs...)
}

// expect waits until exactly the wanted probes arrive, and reports whether the first attempt differed.
func (b *bed) expect(t *testing.T, want func(int) bool) (arrived []bool, repeated bool) {
	t.Helper()
	b.settle(t)
	first := b.round + 1
	sandbox.Wait{Interval: 200 * time.Millisecond}.Succeeds(t, func() error {
		arrived = b.send(t, b.probes)
		return differences(b.probes, arrived, want)
	})
	return arrived, b.round > first
}

func (b *bed) report(t *testing.T) *flows.Report {
	var all []*flows.Segment
	for _, n := range b.nodes {
		segments, err := query.Segments(t.Context(), n.Path(socket), url.Values{"since": {"1h"}})
		must(t, err)
		all = append(all, segments...)
	}
	return flows.Join(all, flows.Directory{})
}

func (b *bed) cluster(t *testing.T) (c *analysis.Cluster) {
	var err error
	if b.kube != nil {
		c, err = policycmd.ReadCluster(t.Context(), b.clients)
	} else {
		c, err = policycmd.ReadDirectory(b.Shared("manifests"))
	}
	must(t, err)
	return c
}

// connect opens a real connection for a TCP probe.
func connect(t *testing.T, p probe) {
	t.Helper()
	var listener net.Listener
	must(t, p.to.do(func() (err error) {
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.to.addrs[p.family], p.port.Number)))
		return err
	}))
	defer listener.Close()
	dialer := net.Dialer{Timeout: 3 * time.Second, LocalAddr: &net.TCPAddr{IP: p.from.addrs[p.family].AsSlice()}}
	scenario.Eventually(t, time.Minute, p.String(), func() error {
		return p.from.do(func() error {
			conn, err := dialer.Dial("tcp", p.target().String())
			if err == nil {
				conn.Close()
			}
			return err
		})
	})
}
