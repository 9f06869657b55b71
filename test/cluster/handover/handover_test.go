// Package handover_test runs `causeway agent --takeover` and the controller against a real API server with Calico's
// CRDs. The test's network namespace is the node, and the test stands in for calico-node. test/cluster/takeover runs
// the real Calico.
package handover_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
	"github.com/causeway-net/causeway/test/sandbox"
)

var server *apiserver.Server

func TestMain(m *testing.M) {
	apiserver.MainServer(m, func(s *apiserver.Server) { server = s })
}

const objects = `
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: default}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: kube-system}
---
apiVersion: v1
kind: Node
metadata:
  name: n1
  annotations: {projectcalico.org/IPv4Address: 192.0.2.1/24}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: pods}
spec: {cidr: 10.1.0.0/16, blockSize: 29, ipipMode: Never, vxlanMode: Never, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPAMBlock
metadata: {name: 10-1-0-0-29}
spec:
  cidr: 10.1.0.0/29
  affinity: host:n1
  strictAffinity: false
  allocations: [null, 0, null, null, null, null, null, null]
  unallocated: [0, 2, 3, 4, 5, 6, 7]
  attributes: [{handle_id: k8s-pod-network.old, secondary: {node: n1, namespace: default, pod: old}}]
`

var calico = takeover.Calico{
	Installer: takeover.Manifest, Version: "v3.28.5", Namespace: "kube-system", DaemonSet: "calico-node", HealthAddress: "127.0.0.1:9099",
	CNI: takeover.CNI{Network: install.Network},
}

var wait = sandbox.Wait{Timeout: 2 * time.Minute, Interval: 100 * time.Millisecond}

// node is the host with its processes.
type node struct {
	*testing.T
	dir       string
	core      kubernetes.Interface
	felix     net.Listener
	stopAgent func()
}

func (n *node) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) path(name string) string { return filepath.Join(n.dir, name) }

func (n *node) sh(format string, args ...any) string {
	n.Helper()
	return sandbox.Run(n.T, "sh", "-ec", fmt.Sprintf(format, args...))
}

// start runs causeway until the returned function kills it.
func (n *node) start(args ...string) (kill func()) {
	log, err := os.OpenFile(n.path(args[0]+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	n.must(err)
	defer log.Close()
	cmd := exec.Command(n.path("bin/causeway"), append(args, "--kubeconfig", n.path("kubeconfig"))...)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = []string{"PATH=" + os.Getenv("PATH")}, log, &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // the kernel sends Pdeathsig when the forking thread ends
		defer close(ended)
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	n.must(<-started)
	kill = func() { _ = cmd.Process.Kill(); <-ended }
	n.Cleanup(kill)
	return kill
}

func (n *node) restartAgent(flags ...string) {
	if n.stopAgent != nil {
		n.stopAgent()
	}
	n.stopAgent = n.start(append([]string{"agent", "--node-name=n1", "--datastore=kubernetes", "--run-dir", n.path("run"), "--state-dir", n.path("state"),
		"--cni-conf-dir", n.path("net.d"), "--takeover-cni-bin-dir", n.path("bin")}, flags...)...)
}

func (n *node) setStage(stage takeover.Stage) {
	data, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": takeover.State{Stage: stage, Calico: calico}.Data(),
		"metadata": map[string]string{"name": takeover.ConfigMap, "namespace": "kube-system"}})
	n.must(err)
	_, err = apiserver.ApplyYAML(n.Context(), server.Config, data)
	n.must(err)
}

// label sets the label to a JSON value.
func (n *node) label(value string) {
	_, err := n.core.CoreV1().Nodes().Patch(n.Context(), "n1", types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"labels":{%q:%s}}}`, takeover.Label, value), metav1.PatchOptions{})
	n.must(err)
}

func (n *node) await(want takeover.NodeStatus) {
	n.Helper()
	wait.Eventually(n.T, func() string {
		o, err := n.core.CoreV1().Nodes().Get(n.Context(), "n1", metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		got, err := takeover.ParseNodeStatus(o.Annotations)
		if err != nil || got.Phase != want.Phase || got.Request != want.Request || got.Healthy != want.Healthy || !strings.HasPrefix(got.Step, want.Step) {
			return fmt.Sprintf("the status is %+v, %v; want %+v", got, err, want)
		}
		return ""
	})
}

func (n *node) createPod(namespace, name string, owners ...metav1.OwnerReference) {
	_, err := n.core.CoreV1().Pods(namespace).Create(n.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, OwnerReferences: owners},
		Spec:       corev1.PodSpec{NodeName: "n1", HostNetwork: owners != nil, Containers: []corev1.Container{{Name: "c", Image: "i"}}},
	}, metav1.CreateOptions{})
	n.must(err)
}

func (n *node) setPodIP(name, addr string) {
	patch := fmt.Appendf(nil, `{"status":{"phase":"Running","podIP":%[1]q,"podIPs":[{"ip":%[1]q}]}}`, addr)
	_, err := n.core.CoreV1().Pods("default").Patch(n.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	n.must(err)
}

// startCalico creates the pod of calico-node, Felix's main chains and those of the pods, and Felix's health server.
func (n *node) startCalico(pods ...string) {
	controller := true
	n.createPod("kube-system", "calico-node-1", metav1.OwnerReference{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "calico-node", UID: "1", Controller: &controller})
	chains := []string{"raw cali-PREROUTING", "nat cali-PREROUTING", "filter cali-FORWARD"}
	for _, pod := range pods {
		chains = append(chains, "filter cali-tw-"+veth.PodHostName("default", pod), "filter cali-fw-"+veth.PodHostName("default", pod))
	}
	for _, c := range chains {
		table, chain, _ := strings.Cut(c, " ")
		n.sh(`iptables -t %[1]s -N %[2]s || iptables -t %[1]s -F %[2]s; iptables -t %[1]s -A %[2]s -m comment --comment cali:0123456789abcdef -j RETURN`, table, chain)
	}
	var err error
	n.felix, err = net.Listen("tcp", calico.HealthAddress)
	n.must(err)
	health := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "FelixStartup") })
	go func(l net.Listener) { _ = http.Serve(l, health) }(n.felix)
}

// evictCalico labels the node and deletes calico-node's pod. Felix goes on.
func (n *node) evictCalico() {
	n.label(`"take"`)
	n.must(n.core.CoreV1().Pods("kube-system").Delete(n.Context(), "calico-node-1", *metav1.NewDeleteOptions(0)))
	n.await(takeover.NodeStatus{Phase: takeover.Taking, Request: takeover.Take, Step: "wait-for-calico-node: a process listens"})
}

func (n *node) cni(command, pod, ns string) string {
	n.Helper()
	return n.sh(`echo '{"cniVersion":"1.0.0","name":"k8s-pod-network","type":"causeway-cni","socket":"%s"}' |
CNI_COMMAND=%s CNI_CONTAINERID=%[3]s CNI_NETNS=/run/netns/%s CNI_IFNAME=eth0 CNI_ARGS='K8S_POD_NAMESPACE=default;K8S_POD_NAME=%[3]s' %[5]s`,
		n.path("run/cni.sock"), command, pod, ns, n.path("bin/causeway-cni"))
}

func (n *node) expect(what, text string, want, unwanted []string) {
	n.Helper()
	for _, s := range want {
		if !strings.Contains(text, s) {
			n.Errorf("%s lacks %q:\n%s", what, s, text)
		}
	}
	for _, s := range unwanted {
		if strings.Contains(text, s) {
			n.Errorf("%s has %q:\n%s", what, s, text)
		}
	}
}

func (n *node) stored(resource string) string {
	list, err := dynamic.NewForConfigOrDie(server.Config).Resource(convert.Stored.WithResource(resource)).List(n.Context(), metav1.ListOptions{})
	n.must(err)
	text, err := list.MarshalJSON()
	n.must(err)
	return string(text)
}

// copyObjects copies the pool and the blocks to Causeway's CRDs, as the finish does.
func (n *node) copyObjects() {
	n.must(apiserver.Apply(n.Context(), server.Config, "../../../deploy/crds"))
	for _, resource := range []string{"ippools", "ipamblocks"} {
		list, err := dynamic.NewForConfigOrDie(server.Config).Resource(convert.Stored.WithResource(resource)).List(n.Context(), metav1.ListOptions{})
		n.must(err)
		for i := range list.Items {
			o, err := convert.ToV3(&list.Items[i])
			n.must(err)
			text, err := o.MarshalJSON()
			n.must(err)
			_, err = apiserver.ApplyYAML(n.Context(), server.Config, text)
			n.must(err)
		}
	}
}

func (n *node) awaitAgent(what string, ok func(status.Status) bool) {
	n.Helper()
	wait.Eventually(n.T, func() string {
		if st, err := status.Fetch(n.Context(), n.path("run/agent.sock")); err != nil || !ok(st) {
			return fmt.Sprintf("want %s: %+v, %v", what, st, err)
		}
		return ""
	})
}

func newNode(t *testing.T) *node {
	n := &node{T: t, dir: t.TempDir(), core: kubernetes.NewForConfigOrDie(server.Config)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.sh("tail -n 120 %s/*.log", n.dir))
		}
	})
	n.sh(`mkdir %[1]s/bin %[1]s/net.d
cp ../../../bin/causeway ../../../bin/causeway-cni %[1]s/bin/
cp /bin/true %[1]s/bin/calico
echo '{"name":"k8s-pod-network","cniVersion":"0.3.1","plugins":[{"type":"calico","ipam":{"type":"calico-ipam"}}]}' >%[1]s/net.d/10-calico.conflist
ip link add eth0 type veth peer fabric
ip addr add 192.0.2.1/24 dev eth0
ip link set fabric up
ip link set eth0 up
ip route add default via 192.0.2.254
echo 1 >/proc/sys/net/ipv4/ip_forward`, n.dir)
	n.must(os.WriteFile(n.path("kubeconfig"), fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":%q,"insecure-skip-tls-verify":true}}],
"users":[{"name":"u","user":{"token":%q}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`, server.Config.Host, server.Config.BearerToken), 0o600))
	n.must(calicocrd.Install(t.Context(), server.Config, 28))
	_, err := apiserver.ApplyYAML(t.Context(), server.Config, []byte(objects))
	n.must(err)
	return n
}

func TestTakeRevertFinish(t *testing.T) {
	n := newNode(t)
	oldNS, newNS := sandbox.NetNS(t), sandbox.NetNS(t)
	n.sh(`ip link add %[1]s address ee:ee:ee:ee:ee:ee type veth peer eth0 netns %[2]s
ip link set %[1]s up
echo 1 >/proc/sys/net/ipv4/conf/%[1]s/proxy_arp
ip -n %[2]s link set eth0 up
ip -n %[2]s addr add 10.1.0.1/32 dev eth0
ip -n %[2]s route add 169.254.1.1 dev eth0
ip -n %[2]s route add default via 169.254.1.1
ip route add 10.1.0.1 dev %[1]s
ip route add blackhole 10.1.0.0/29 proto bird`, veth.PodHostName("default", "old"), oldNS)
	n.createPod("default", "old")
	n.setPodIP("old", "10.1.0.1")
	n.startCalico("old")
	n.setStage(takeover.Open)
	host := func() string {
		return n.sh("ip route; ip -o link | grep -o 'alias.*' || true; nft list tables; iptables -S; ls -l %[1]s/bin/calico; ls %[1]s/net.d %[1]s/state", n.dir)
	}
	reach := func() { n.Helper(); sandbox.In(t, newNS, "ping", "-c1", "-w30", "10.1.0.1") }
	ours, calicos := []string{"proto 82", "alias causeway", "inet causeway", "-> causeway-cni", install.TakeoverFile, "journal"}, []string{"proto bird", "cali-tw-"}
	taken := takeover.NodeStatus{Phase: takeover.Taken, Request: takeover.Take, Healthy: true}

	t.Log("standby")
	n.start("controller", "--takeover")
	n.restartAgent("--takeover")
	n.await(takeover.NodeStatus{Phase: takeover.Standby, Healthy: true})
	n.awaitAgent("a passive agent", func(st status.Status) bool { return st.Ready && st.Passive && len(st.Endpoints) == 1 })
	n.expect("the host in standby", host(), calicos, ours)

	t.Log("take")
	n.evictCalico()
	n.must(n.felix.Close())
	n.await(taken)
	n.expect("the taken host", host(), ours, calicos)
	n.createPod("default", "new")
	var result struct{ IPs []struct{ Address string } }
	n.must(json.Unmarshal([]byte(n.cni("ADD", "new", newNS)), &result))
	n.setPodIP("new", strings.TrimSuffix(result.IPs[0].Address, "/32"))
	reach()

	t.Log("revert")
	n.label(`"revert"`)
	n.await(takeover.NodeStatus{Phase: takeover.Released, Request: takeover.Revert})
	n.expect("the blocks", n.stored("ipamblocks"), []string{"k8s-pod-network.new", "k8s-pod-network.old"}, []string{"causeway-stash"})
	n.expect("the handles", n.stored("ipamhandles"), []string{"k8s-pod-network.new"}, nil)
	reach()
	n.label("null")
	n.startCalico("old", "new")
	n.await(takeover.NodeStatus{Phase: takeover.Standby, Healthy: true})
	n.expect("the reverted host", host(), calicos, ours)
	reach()

	t.Log("take again, without the API server and with a crash")
	n.evictCalico()
	server.StopAPI()
	n.must(n.felix.Close())
	n.awaitAgent("a running agent", func(st status.Status) bool { return !st.Passive })
	n.restartAgent("--takeover")
	n.awaitAgent("a speaker and both pods", func(st status.Status) bool { return st.Speaker.PID != 0 && len(st.Endpoints) == 2 })
	n.expect("the host without the API server", host(), []string{"cali-tw-", "proto 82"}, nil)
	reach()
	n.must(server.StartAPI())
	n.await(taken)
	reach()

	t.Log("finish")
	n.copyObjects()
	n.setStage(takeover.Finished)
	taken.Step = takeover.StepFinished
	n.await(taken)
	n.restartAgent()
	n.awaitAgent("a normal agent", func(st status.Status) bool { return st.Ready && st.Takeover == nil && len(st.Endpoints) == 2 })
	reach()
	n.cni("DEL", "old", oldNS)
	n.expect("the finished host", host(), []string{install.File}, []string{install.TakeoverFile, "10-calico.conflist\n", "takeover.json", "10.1.0.1 "})
}
