package egress

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	egressapi "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var (
	podCount    = flag.Int("pods", 1000, "number of clients that connect as their first action")
	connections = flag.Int("connections", 20, "number of TCP connections of each kind, family and node during a fault")
)

const (
	clientNamespace = "shop"  // its annotations select the gateway default/partner
	otherNamespace  = "other" // it has no annotations

	selectorKey          = "egress.projectcalico.org/selector"
	namespaceSelectorKey = "egress.projectcalico.org/namespaceSelector"
	policyKey            = "egress.projectcalico.org/egressGatewayPolicy"
)

// selects returns the annotations that select a gateway of the namespace default.
func selects(gateway string) map[string]string {
	return map[string]string{selectorKey: "projectcalico.org/egw == '" + gateway + "'", namespaceSelectorKey: "projectcalico.org/name == 'default'"}
}

// TestLongKubernetes runs the shipped topology with a real API server, the controller, and the installed RBAC rules.
func TestLongKubernetes(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	f.configure(t, "", "nftablesMode: Enabled")
	f.kube = startKubernetes(t, f)
	f.start(t)
	f.run(t,
		step{"the tools show the holders", tools},
		step{"pods connect as their first action", firstAction},
		step{"annotations are added and removed on running pods", annotations},
		step{"an EgressGatewayPolicy selects by destination", byDestination},
		step{"clientNamespaceSelector restricts the clients", restricted},
		step{"an invalid clientNamespaceSelector survives a restart", invalidSelector},
		step{"the Service of the API server is not steered", apiService},
		step{"a gateway is deleted", deletedGateway},
	)
	for _, away := range []bool{false, true} {
		for _, x := range []fault{freeze, drain, upgrade, reboot} { // the last one brings the API server back
			if away {
				x.name += ", without the API server"
				f.kube.suspend()
			}
			f.run(t, x.under(*connections))
		}
	}
	t.Logf("all failovers: %s", f.moved.survival())
}

// kubernetes is the API server and the controller.
type kubernetes struct {
	*kubelab.Cluster
	controller *lab.Daemon
	gateway    egressapi.EgressGateway // default/partner
	away       bool
}

// startKubernetes copies the lab's manifests to a new API server, and makes it the datastore.
func startKubernetes(t *testing.T, f *fabric) *kubernetes {
	server, err := apiserver.Start(t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	k := &kubernetes{}
	k.Cluster, err = kubelab.Install(t.Context(), server, deploy)
	must(t, err)
	for document := range strings.SplitSeq(f.manifests.Read(t, "nodes.yaml"), "---\n") {
		node := &corev1.Node{}
		must(t, yaml.Unmarshal([]byte(document), node))
		must(t, k.Join(t.Context(), f.Node(node.Name), node))
	}
	for _, file := range []string{"bgp.yaml", "bfd.yaml", "felix.yaml", "peers.yaml", "pools.yaml"} {
		k.apply(t, "%s", f.manifests.Read(t, file))
	}
	k.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: %s, annotations: %s}}", clientNamespace, toJSON(t, selects("partner")))
	k.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", otherNamespace)
	must(t, yaml.Unmarshal([]byte(f.manifests.Read(t, "gateway.yaml")), &k.gateway))
	k.gateway.Annotations = nil
	k.apply(t, "%s", toJSON(t, k.gateway))
	k.controller, err = k.Controller(t.Context(), f.Node("spine"), "n3")
	must(t, err)
	must(t, k.controller.Start(t.Context()))
	t.Cleanup(func() {
		if log, err := os.ReadFile(k.controller.LogPath()); t.Failed() && err == nil {
			t.Logf("end of the controller's log:\n%s", log[max(0, len(log)-4000):])
		}
	})
	k.awaitAddresses(t, "partner")
	return k
}

func toJSON(t *testing.T, v any) []byte {
	t.Helper()
	text, err := json.Marshal(v)
	must(t, err)
	return text
}

func (k *kubernetes) apply(t *testing.T, format string, args ...any) {
	t.Helper()
	warnings, err := apiserver.ApplyYAML(t.Context(), k.Server.Config, fmt.Appendf(nil, format, args...))
	if err != nil || len(warnings) > 0 {
		t.Fatalf("%v; warnings: %q", err, warnings)
	}
}

// suspend stops the API server.
func (k *kubernetes) suspend() {
	if !k.away {
		k.away = true
		k.Server.StopAPI()
	}
}

// resume starts the API server if it is stopped, and the controller if it has exited meanwhile.
func (k *kubernetes) resume(t *testing.T) {
	if !k.away {
		return
	}
	k.away = false
	must(t, k.Server.StartAPI())
	st, err := k.controller.Status(t.Context())
	if must(t, err); !st.Running {
		must(t, k.controller.Start(t.Context()))
	}
}

// attach creates a Pod and calls ADD. It does not write the Pod's status.
func (k *kubernetes) attach(ctx context.Context, n *lab.Node, namespace, name string, annotations map[string]string) (*lab.Pod, error) {
	pod := kubelab.NewPod(n.Name(), namespace, name)
	pod.Annotations = annotations
	uid, err := k.CreatePod(ctx, pod)
	if err != nil {
		return nil, err
	}
	return n.AddPod(ctx, name, lab.PodOptions{Namespace: namespace, UID: uid})
}

// runPod starts a pod as kubelet does, which repeats a failed ADD.
func (k *kubernetes) runPod(t *testing.T, n *lab.Node, namespace, name string, annotations map[string]string) (pod *lab.Pod) {
	t.Helper()
	scenario.Eventually(t, 2*time.Minute, "ADD of "+name, func() (err error) {
		pod, err = k.attach(t.Context(), n, namespace, name, annotations)
		return err
	})
	must(t, k.SetRunning(t.Context(), namespace, name, pod.Addresses))
	return pod
}

func (k *kubernetes) removePod(ctx context.Context, pod *lab.Pod) error {
	if err := pod.Node().DeletePod(ctx, pod.Name); err != nil {
		return err
	}
	return k.DeletePod(ctx, pod.Namespace, pod.Name)
}

// temporaryPod is runPod for one scenario.
func (k *kubernetes) temporaryPod(t *testing.T, n *lab.Node, namespace, name string, annotations map[string]string) *lab.Pod {
	t.Helper()
	pod := k.runPod(t, n, namespace, name, annotations)
	t.Cleanup(func() { must(t, k.removePod(context.Background(), pod)) })
	return pod
}

// annotate replaces the annotations of a Pod.
func (k *kubernetes) annotate(t *testing.T, pod *lab.Pod, annotations map[string]string) {
	t.Helper()
	values := map[string]any{selectorKey: nil, namespaceSelectorKey: nil, policyKey: nil}
	for key, value := range annotations {
		values[key] = value
	}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":%s}}`, toJSON(t, values))
	_, err := k.Core.Pods(pod.Namespace).Patch(t.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	must(t, err)
}
