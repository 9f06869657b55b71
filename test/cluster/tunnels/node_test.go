package tunnels_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/test/sandbox"
)

// endpoint is a node or a pod.
type endpoint struct {
	name, ns string
	addrs    [2]netip.Addr
}

type node struct {
	*cluster
	endpoint
	home       string
	stopCalico func()
}

// newNode connects a namespace to the router and to the API server. Node 1 has a strict rp_filter, and node 2 a loose one.
func (c *cluster) newNode(i int) *node {
	n := &node{cluster: c, home: fmt.Sprintf("%s/n%d", c.dir, i)}
	n.endpoint = endpoint{fmt.Sprint("n", i), sandbox.NetNS(c.T), [2]netip.Addr{
		netip.MustParseAddr(fmt.Sprintf("172.16.%d.2", i)), netip.MustParseAddr(fmt.Sprintf("fd00:%d::2", i))}}
	c.sh(`i=%d node=%s router=%s api=%s
mkdir %[5]s; cd %[5]s; mkdir -p bin net.d host/lib/calico host/log host/run/calico host/run/netns
cp %[6]s/causeway-cni bin/
for ns in $node $router; do
  ip netns exec $ns sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
done
ip netns exec $node sysctl -qw net.ipv4.conf.all.rp_filter=$i
ip link add api$i up type veth peer api netns $node
ip address add 198.18.$i.1/30 dev api$i
ip -n $router -batch - <<EOF
link add to$i up type veth peer eth0 netns $node
address add 172.16.$i.1/24 dev to$i
address add fd00:$i::1/64 dev to$i
EOF
ip -n $node -batch - <<EOF
link set api up
link set eth0 up
address add 198.18.$i.2/30 dev api
address add 172.16.$i.2/24 dev eth0
address add fd00:$i::2/64 dev eth0
route add $api via 198.18.$i.1
route add default via 172.16.$i.1
route add ::/0 via fd00:$i::1
EOF`, i, n.ns, c.router, apiAddress, n.home, c.bin)
	c.Cleanup(func() {
		if c.Failed() {
			c.Log(n.name, c.sh("%s", n.enter("ip -br address; for f in 4 6; do ip -$f rule; ip -$f route show table all | grep -v local; done; wg")))
		}
		c.sh("ip link delete api%d", i)
	})
	c.apply("apiVersion: v1\nkind: Node\nmetadata: {name: %s}", n.name)
	n.installCalico()
	return n
}

// logFile returns a path in the directory that the virtual machine shares with the test outside.
func (n *node) logFile(program string) string {
	return filepath.Join(filepath.Dir(n.kubeconfig), n.name+"-"+program+".log")
}

// enter returns a command that runs a script on the node. The script must not contain a single quote.
func (n *node) enter(format string, args ...any) string {
	return fmt.Sprintf(`exec ip netns exec %s sh -ec 'cd %s
mount -nR /run/netns host/run/netns; mount -nR host/run /run; mount -nB host/lib /var/lib; mount -nB host/log /var/log
%s'`, n.ns, n.home, fmt.Sprintf(format, args...))
}

func (n *node) startAgent() {
	n.start(n.logFile("agent"), n.enter("%s/causeway agent --takeover --node-name %s --datastore kubernetes --kubeconfig %s "+
		"--run-dir $PWD/run --state-dir $PWD/state --cni-conf-dir $PWD/net.d --takeover-cni-bin-dir $PWD/bin", n.bin, n.name, n.kubeconfig))
}

// label sets the label of the takeover to a JSON value.
func (n *node) label(value string) {
	_, err := n.client.Core.CoreV1().Nodes().Patch(n.Context(), n.name, types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"labels":{%q:%s}}}`, takeover.Label, value), metav1.PatchOptions{})
	n.must(err)
}

func (n *node) annotations() map[string]string {
	o, err := n.client.Core.CoreV1().Nodes().Get(n.Context(), n.name, metav1.GetOptions{})
	n.must(err)
	return o.Annotations
}

func (n *node) await(want takeover.NodeStatus) {
	n.Helper()
	var last string
	wait.Eventually(n.T, func() string {
		text := n.annotations()
		if text[takeover.StatusAnnotation] != last {
			last = text[takeover.StatusAnnotation]
			n.Log(now(), n.name, last)
		}
		got, err := takeover.ParseNodeStatus(text)
		if err != nil || got.Phase != want.Phase || got.Request != want.Request || got.Healthy != want.Healthy || !strings.HasPrefix(got.Step, want.Step) {
			return fmt.Sprintf("the status of %s is %+v, %v; want %+v", n.name, got, err, want)
		}
		return ""
	})
}

func (n *node) take() {
	n.label(`"take"`)
	n.evictCalico()
	n.await(takeover.NodeStatus{Phase: takeover.Taken, Request: takeover.Take, Healthy: true})
}

// revert also waits for the end of BIRD's graceful restart. A second restart before that makes the peer drop the routes.
func (n *node) revert() {
	n.label(`"revert"`)
	n.await(takeover.NodeStatus{Phase: takeover.Released, Request: takeover.Revert})
	n.label("null")
	n.must(os.Truncate(n.logFile("bird"), 0))
	n.startCalico()
	n.await(takeover.NodeStatus{Phase: takeover.Standby, Healthy: true})
	n.awaitBIRD()
}

func (n *node) awaitBIRD() {
	wait.Until(n.T, "both BIRDs have finished their graceful restart", func() bool {
		log, err := os.ReadFile(n.logFile("bird"))
		return err == nil && strings.Count(string(log), "Graceful restart done") >= 2
	})
}

// addPod calls the first plugin of the first network configuration, as a container runtime does.
func (n *node) addPod(name, annotations string) endpoint {
	pod := endpoint{name: name, ns: sandbox.NetNS(n.T)}
	n.apply("apiVersion: v1\nkind: Pod\nmetadata: {name: %q, namespace: default, annotations: {%s}}\nspec: {nodeName: %s, containers: [{name: c, image: i}]}",
		name, annotations, n.name)
	files, err := filepath.Glob(n.home + "/net.d/*.conflist")
	n.must(err)
	var list struct {
		Name, CNIVersion string
		Plugins          []map[string]any
	}
	n.must(json.Unmarshal([]byte(n.sh("cat %s", files[0])), &list))
	plugin := list.Plugins[0]
	plugin["name"], plugin["cniVersion"] = list.Name, list.CNIVersion
	request, err := json.Marshal(plugin)
	n.must(err)
	n.write(n.home+"/request.json", "%s", request)
	var result struct {
		IPs [2]struct{ Address netip.Prefix }
	}
	n.must(json.Unmarshal([]byte(n.sh("%s", n.enter(`CNI_COMMAND=ADD CNI_CONTAINERID=%[1]s CNI_NETNS=/run/netns/%[2]s CNI_IFNAME=eth0 CNI_PATH=$PWD/bin \
CNI_ARGS="IgnoreUnknown=1;K8S_POD_NAMESPACE=default;K8S_POD_NAME=%[1]s" bin/%[3]s <request.json`, name, pod.ns, plugin["type"]))), &result))
	pod.addrs = [2]netip.Addr{result.IPs[0].Address.Addr(), result.IPs[1].Address.Addr()}
	patch := fmt.Appendf(nil, `{"status":{"phase":"Running","podIP":%[1]q,"podIPs":[{"ip":%[1]q},{"ip":%[2]q}]}}`, pod.addrs[0], pod.addrs[1])
	_, err = n.client.Core.CoreV1().Pods("default").Patch(n.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	n.must(err)
	return pod
}
