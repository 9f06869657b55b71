package dnspolicy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// kubeBed is a bed with an API server and the default of dnsTrustedServers.
type kubeBed struct {
	*bed
	kube *kubelab.Cluster
}

// TestLongKubernetes follows the Service kube-dns, and restarts the agent while the API server is unreachable.
func TestLongKubernetes(t *testing.T) {
	t.Parallel()
	b := startKubernetes(t)
	server := b.kubeDNS(t, "10.96.0.10")
	b.create(t, egressPolicy("default", allow(anyHost)))
	c := b.runPod(t).using(server)
	c.learns(t)
	c.denied(t, c.using(mockIP).resolveNew(t)...)

	must(t, b.kube.Core.Services("kube-system").Delete(t.Context(), "kube-dns", metav1.DeleteOptions{}))
	b.awaitProblem(t, "kube-dns", true)
	server = b.kubeDNS(t, "10.96.0.11")
	b.await(t, "the new cluster IP is trusted", func(st status.Status) bool { return slices.Contains(st.DNSPolicy.Servers, server.at(53)[0]) })
	c.denied(t, c.resolveNew(t)...)
	c = c.using(server)
	c.learns(t)

	b.create(t, hostPolicy("eth1", "", allow(anyHost)))
	host := b.clientIn(b.node).using(server)
	host.awaitDenied(t, b.many(1)...)
	host.recovers(t)
	known := b.fresh()[0]
	must(t, c.visit(dnstest.Name(known), false))
	open := c.open(t, known)
	defer c.repeat(t, 20*time.Millisecond, func(c client) error { return c.visit(dnstest.Name(known), false) })()
	b.kube.SetReachable(false)
	c.learns(t)
	b.stop(t)
	must(t, b.agent.Start(t.Context()))
	// The host's new address may be that of the API server (cilium#45077).
	together(t, map[string]func(*testing.T){"pod without the API server": c.recovers, "host without the API server": host.recovers})
	b.kube.SetReachable(true)
	b.awaitLearning(t)
	c.learns(t)
	open.alive(t)
}

func startKubernetes(t *testing.T) kubeBed {
	b := kubeBed{bed: oneSubnet(t, nftables)}
	api, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(api.Stop)
	b.kube, err = kubelab.Install(t.Context(), api, "../../../deploy")
	must(t, err)
	b.create(t, b.manifests.Read(t, "pools.yaml"))
	first, _, _ := strings.Cut(b.manifests.Read(t, "nodes.yaml"), "---\n")
	node := &corev1.Node{}
	must(t, yaml.Unmarshal([]byte(first), node))
	must(t, b.kube.Join(t.Context(), b.node, node))
	must(t, b.node.Start(t.Context()))
	must(t, b.node.AwaitCNI(scenario.Context(t, time.Minute)))
	return b
}

func (b kubeBed) create(t *testing.T, text string) {
	t.Helper()
	_, err := apiserver.ApplyYAML(t.Context(), b.kube.Server.Config, []byte(text))
	must(t, err)
}

// kubeDNS creates the Service. The outside host answers at its cluster IP.
func (b kubeBed) kubeDNS(t *testing.T, address string) pair {
	server := pairOf(address, address)
	sh(t, b.outside, "ip address add %s dev lo", address)
	serve(t, b.outside, server.at(53)[:1])
	b.create(t, fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {name: kube-dns, namespace: kube-system}, spec: {clusterIP: %s, ports: [{port: 53, protocol: UDP}]}}", address))
	return server
}

func (b kubeBed) runPod(t *testing.T) client {
	spec := kubelab.NewPod(b.node.Name(), "default", b.newName())
	uid, err := b.kube.CreatePod(t.Context(), spec)
	must(t, err)
	pod, err := b.node.AddPod(scenario.Context(t, time.Minute), spec.Name, lab.PodOptions{UID: uid})
	must(t, err)
	must(t, b.kube.SetRunning(t.Context(), spec.Namespace, spec.Name, pod.Addresses))
	return b.clientIn(pod)
}
