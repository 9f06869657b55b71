package flows

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongLabels checks that both nodes record a pod with the labels that it had at the time of each connection.
// It needs an API server; `make test-api` runs it.
func TestLongLabels(t *testing.T) {
	c := up(t)
	kube := c.startKubernetes(t)
	client, server := runPod(t, kube, c.n1, "front", "client"), runPod(t, kube, c.n2, "back", "server")
	c.Pods = []*lab.Pod{client, server}
	c.PodsTalk(t, time.Minute)
	r := route{from: client, to: server, port: c.port()}
	r.request(t)
	_, err := kube.Core.Pods("front").Patch(t.Context(), client.Name, types.MergePatchType, []byte(`{"metadata": {"labels": {"track": "canary"}}}`), metav1.PatchOptions{})
	must(t, err)
	awaitDropped(t, route{from: client, to: server, port: 2000 + egressDeny})
	r.request(t)
	// After a forced deletion the Pod is gone before DEL.
	must(t, kube.DeletePod(t.Context(), "front", client.Name))
	must(t, c.n1.DeletePod(t.Context(), client.Name))
	got := map[string]uint64{}
	for _, r := range c.expect(t, r.port, c.n1.src(clientToServer), c.n1.src(clientToServer+allowedOut), c.n2.dst(clientToServer), c.n2.dst(clientToServer)) {
		got[fmt.Sprint(r.Node, " ", r.Source.Labels["track"], " ", r.Source.ServiceAccount)] += r.Started
		if len(r.Dest.Ports) != 1 || r.Dest.Ports[0].Name != "http" {
			t.Errorf("%s has the named ports %v", describe(r), r.Dest.Ports)
		}
	}
	want := map[string]uint64{"n1 stable client": 2, "n1 canary client": 2, "n2 stable client": 2, "n2 canary client": 2}
	if diff := difference("connections by label and service account", got, want); diff != "" {
		t.Error(diff)
	}
}

// startKubernetes copies the manifests to a new API server, adds a policy for canaries, and starts the agents.
func (c *cluster) startKubernetes(t *testing.T) *kubelab.Cluster {
	api, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(api.Stop)
	kube, err := kubelab.Install(t.Context(), api, "../../../deploy")
	must(t, err)
	for _, text := range []string{
		c.manifests.Read(t, "bgp.yaml"), c.manifests.Read(t, "felix.yaml"), c.manifests.Read(t, "pools.yaml"),
		"{apiVersion: v1, kind: Namespace, metadata: {name: front}}", "{apiVersion: v1, kind: Namespace, metadata: {name: back}}",
		object("NetworkPolicy", "out, namespace: front", `selector: "track == 'canary'", types: [Egress], `+egressRules),
	} {
		_, err := apiserver.ApplyYAML(t.Context(), api.Config, []byte(text))
		must(t, err)
	}
	for document := range strings.SplitSeq(c.manifests.Read(t, "nodes.yaml"), "---\n") {
		n := &corev1.Node{}
		must(t, yaml.Unmarshal([]byte(document), n))
		must(t, kube.Join(t.Context(), c.Node(n.Name), n))
		must(t, c.Node(n.Name).Start(t.Context()))
	}
	return kube
}

// runPod starts a pod of a Deployment, as kubelet does.
func runPod(t *testing.T, kube *kubelab.Cluster, n *node, namespace, deployment string) *lab.Pod {
	n.awaitReady(t)
	spec := kubelab.NewPod(n.Name(), namespace, deployment+"-5d8f7c9b6-x7k2p")
	spec.Labels, spec.Spec.ServiceAccountName = map[string]string{"track": "stable", "pod-template-hash": "5d8f7c9b6"}, deployment
	spec.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}
	uid, err := kube.CreatePod(t.Context(), spec)
	must(t, err)
	pod, err := n.AddPod(scenario.Context(t, time.Minute), spec.Name, lab.PodOptions{Namespace: namespace, UID: uid})
	must(t, err)
	must(t, kube.SetRunning(t.Context(), namespace, spec.Name, pod.Addresses))
	return pod
}
