package ipvs_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// addresses has one address of IPv4 and one of IPv6.
type addresses [2]netip.Addr

func pair(v4, v6 string) addresses {
	return addresses{netip.MustParseAddr(v4), netip.MustParseAddr(v6)}
}

var (
	nodeAddresses   = pair("172.16.1.2", "fd00:1::2")
	routerAddresses = pair("172.16.1.1", "fd00:1::1")
	remoteAddresses = pair("10.244.255.9", "fd44::ffff:9") // of another node's pod; the router has them

	clusterIPs      = pair("10.96.0.20", "fd96::20")
	externalIPs     = pair("203.0.113.20", "2001:db8:e::20")
	loadBalancerIPs = pair("203.0.113.30", "2001:db8:e::30")
)

// endpoint is a namespace with addresses.
type endpoint struct {
	name, ns string
	addrs    addresses
}

// node is the node n1, with the pods app and db.
type node struct {
	*bed
	endpoint
	dir                  string
	router, app, db      endpoint
	backends             []backend
	stopAgent, stopProxy func()
}

func newNode(b *bed) *node {
	n := &node{bed: b, dir: b.TempDir(), endpoint: endpoint{"n1", sandbox.NetNS(b.T), nodeAddresses}, stopAgent: func() {}, stopProxy: func() {}}
	n.router = endpoint{"router", sandbox.NetNS(b.T), routerAddresses}
	b.sh(`node=%s router=%s
sysctl -qw net.ipv4.ip_forward=1
for ns in $node $router; do ip netns exec $ns sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0; done
ip link add api up type veth peer api netns $node
ip address add 198.18.1.1/30 dev api
ip -n $router -batch - <<EOF
link add eth0 up type veth peer eth0 netns $node
address add 172.16.1.1/24 dev eth0
address add fd00:1::1/64 dev eth0
address add %s dev lo
address add %s dev lo preferred_lft 0
route add default via 172.16.1.2
route add ::/0 via fd00:1::2
EOF
ip -n $node -batch - <<EOF
link set api up
link set eth0 up
address add 198.18.1.2/30 dev api
address add 172.16.1.2/24 dev eth0
address add fd00:1::2/64 dev eth0
route add %s via 198.18.1.1
route add default via 172.16.1.1
route add ::/0 via fd00:1::1
EOF`, n.ns, n.router.ns, remoteAddresses[0], remoteAddresses[1], apiAddress)
	b.Cleanup(func() { b.sh("ip link delete api") })
	b.apply(`{apiVersion: v1, kind: Node, metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 172.16.1.2/24, projectcalico.org/IPv6Address: "fd00:1::2/64"}}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: v4}, spec: {cidr: 10.244.0.0/17}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: v6}, spec: {cidr: "fd44::/112"}}`)
	status := fmt.Appendf(nil, `{"status":{"addresses":[{"type":"InternalIP","address":%q},{"type":"InternalIP","address":%q}]}}`, nodeAddresses[0], nodeAddresses[1])
	_, err := b.client.CoreV1().Nodes().Patch(b.Context(), n.name, types.MergePatchType, status, metav1.PatchOptions{}, "status")
	b.must(err)
	return n
}

// configure replaces the FelixConfiguration.
func (n *node) configure(nftablesMode, toHost string) {
	n.apply(`{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default},
  spec: {nftablesMode: %s, defaultEndpointToHostAction: %s, flowLogsLocalReporter: Enabled, flowLogsFlushInterval: 1s}}`, nftablesMode, toHost)
}

// restartAgent starts the agent, and waits until the node can have pods.
func (n *node) restartAgent() {
	n.stopAgent()
	n.stopAgent = n.start(n.ns, n.bin+"/causeway", "agent", "--node-name", n.name, "--datastore", "kubernetes", "--kubeconfig", n.kubeconfig,
		"--run-dir", n.dir+"/run", "--state-dir", n.dir+"/state", "--cni-conf-dir", n.dir+"/net.d")
	wait.Succeeds(n.T, func() error {
		_, err := os.Stat(n.dir + "/run/cni.ready")
		return err
	})
}

// ctl returns the output of causewayctl. Its exit code also reports findings.
func (n *node) ctl(args ...string) string {
	out, _ := exec.Command(n.bin+"/causewayctl", append([]string{"--socket", n.dir + "/run/agent.sock"}, args...)...).CombinedOutput()
	return string(out)
}

// restartProxy starts kube-proxy. Another network namespace than the first cannot set the size of the conntrack table.
func (n *node) restartProxy(mode string) {
	n.stopProxy()
	program := apiserver.Program("kube-proxy")
	n.stopProxy = n.start(n.ns, program, "--kubeconfig", n.kubeconfig, "--hostname-override", n.name,
		"--proxy-mode", mode, "--cluster-cidr", "10.244.0.0/16,fd44::/64", "--conntrack-max-per-core", "0")
}

// addPod calls the plugin of the agent's network configuration, as a container runtime does.
func (n *node) addPod(name string) endpoint {
	pod := endpoint{name: name, ns: sandbox.NetNS(n.T)}
	n.declarePod(name, n.name)
	var list struct {
		Name, CNIVersion string
		Plugins          []map[string]any
	}
	n.must(json.Unmarshal([]byte(n.sh("cat %s/net.d/*.conflist", n.dir)), &list))
	plugin := list.Plugins[0]
	plugin["name"], plugin["cniVersion"] = list.Name, list.CNIVersion
	request, err := json.Marshal(plugin)
	n.must(err)
	n.must(os.WriteFile(n.dir+"/request.json", request, 0o600))
	var result struct {
		IPs [2]struct{ Address netip.Prefix }
	}
	n.must(json.Unmarshal([]byte(n.sh(`CNI_COMMAND=ADD CNI_CONTAINERID=%[1]s CNI_NETNS=/run/netns/%[2]s CNI_IFNAME=eth0 CNI_PATH=%[3]s \
CNI_ARGS="IgnoreUnknown=1;K8S_POD_NAMESPACE=default;K8S_POD_NAME=%[1]s" nsenter --net=/run/netns/%[4]s %[3]s/causeway-cni <%[5]s/request.json`,
		name, pod.ns, n.bin, n.ns, n.dir)), &result))
	pod.addrs = addresses{result.IPs[0].Address.Addr(), result.IPs[1].Address.Addr()}
	n.setPodStatus(name, pod.addrs)
	return pod
}

func (n *node) declarePod(name, onNode string) {
	n.apply("{apiVersion: v1, kind: Pod, metadata: {name: %s, namespace: default, labels: {app: %[1]s}}, spec: {nodeName: %s, containers: [{name: c, image: i}]}}", name, onNode)
}

func (n *node) setPodStatus(name string, at addresses) {
	patch := fmt.Appendf(nil, `{"status":{"phase":"Running","podIP":%[1]q,"podIPs":[{"ip":%[1]q},{"ip":%[2]q}]}}`, at[0], at[1])
	_, err := n.client.CoreV1().Pods("default").Patch(n.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	n.must(err)
}

// backend is the only endpoint of one port of the Service.
type backend struct {
	name string
	at   endpoint
	port uint16
}

// The Service's port and the NodePort of the first backend. The other backends follow.
const (
	firstPort     = 1000
	firstNodePort = 30000
)

// populate starts the pods and their servers, and creates a Service with a TCP and a UDP port for each backend.
func (n *node) populate() {
	n.app, n.db = n.addPod("app"), n.addPod("db")
	n.declarePod("remote", "n2")
	n.setPodStatus("remote", remoteAddresses)
	n.backends = []backend{
		{"local", n.db, 8080}, {"local-admin", n.db, 8081}, {"remote", endpoint{"remote", n.router.ns, remoteAddresses}, 8080},
		{"self", n.app, 8080}, {"host", n.endpoint, 8080}, {"host-admin", n.endpoint, 8081}, {"outside", n.router, 8082},
	}
	var ports []string
	var endpoints string
	for i, b := range n.backends {
		n.serve(b)
		for _, protocol := range []string{"TCP", "UDP"} {
			ports = append(ports, fmt.Sprintf("{name: %s-%s, protocol: %s, port: %d, nodePort: %d}", b.name, strings.ToLower(protocol), protocol, firstPort+i, firstNodePort+i))
		}
		onNode := n.name
		if b.at.ns == n.router.ns {
			onNode = "n2"
		}
		for family, kind := range []string{"IPv4", "IPv6"} {
			endpoints += fmt.Sprintf(`
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: %[1]s-%[2]d, namespace: default, labels: {kubernetes.io/service-name: all}},
  addressType: %[3]s, endpoints: [{addresses: [%[4]q], nodeName: %[6]s}],
  ports: [{name: %[1]s-tcp, protocol: TCP, port: %[5]d}, {name: %[1]s-udp, protocol: UDP, port: %[5]d}]}`, b.name, family, kind, b.at.addrs[family], b.port, onNode)
		}
	}
	n.apply(`{apiVersion: v1, kind: Service, metadata: {name: all, namespace: default}, spec: {type: LoadBalancer, ipFamilyPolicy: RequireDualStack,
  clusterIP: %[1]q, clusterIPs: [%[1]q, %[2]q], externalIPs: [%[3]q, %[4]q], ports: [%[5]s]}}%[6]s`,
		clusterIPs[0], clusterIPs[1], externalIPs[0], externalIPs[1], strings.Join(ports, ", "), endpoints)
	n.patchService(fmt.Sprintf(`{"status":{"loadBalancer":{"ingress":[{"ip":%q},{"ip":%q}]}}}`, loadBalancerIPs[0], loadBalancerIPs[1]), "status")
}

func (n *node) patchService(patch string, subresource ...string) {
	_, err := n.client.CoreV1().Services("default").Patch(n.Context(), "all", types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresource...)
	n.must(err)
}
