package campaign

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// kubernetes is a real API server with the project's CRDs, RBAC rules and admission policies. The campaign writes
// Nodes and Pods in kubelet's place. Each agent has the token of its own pod, and connects through a proxy.
type kubernetes struct {
	server  *apiserver.Server
	core    typedcorev1.CoreV1Interface
	dynamic dynamic.Interface
	proxy   *proxy
}

func newKubernetes(ctx context.Context, b *testbed) (k *kubernetes, err error) {
	k = &kubernetes{server: b.API, proxy: newProxy()}
	if k.core, err = typedcorev1.NewForConfig(b.API.Config); err != nil {
		return nil, err
	}
	if k.dynamic, err = dynamic.NewForConfig(b.API.Config); err != nil {
		return nil, err
	}
	err = apiserver.Apply(ctx, b.API.Config, filepath.Join(b.Deploy, "crds"),
		filepath.Join(b.Deploy, "kustomize", "base", "causeway.yaml"), filepath.Join(b.Deploy, "policies", "node-binding.yaml"))
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"client", "server", "open"} {
		if _, err := k.core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{}); err != nil {
			return nil, err
		}
	}
	for i, h := range b.hosts {
		if err := k.register(ctx, nodeNumbers[i], b.lab.Shared("shared")); err != nil {
			return nil, fmt.Errorf("node %s: %w", h, err)
		}
		if err := k.proxy.listen(ctx, h.node, &b.background); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// register creates a Node and its agent's Pod, and writes the agent's kubeconfig into dir.
func (k *kubernetes) register(ctx context.Context, number int, dir string) error {
	node := &corev1.Node{}
	if err := yaml.Unmarshal([]byte(nodeYAML(number)), node); err != nil {
		return err
	}
	if _, err := k.core.Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
		return err
	}
	pod := newPod(node.Name, "causeway-agent-"+node.Name)
	pod.Spec.ServiceAccountName, pod.Spec.HostNetwork = "causeway-agent", true
	pod, err := k.core.Pods("kube-system").Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	token, err := k.core.ServiceAccounts("kube-system").CreateToken(ctx, "causeway-agent", &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		ExpirationSeconds: new(int64(7 * 24 * 3600)),
		BoundObjectRef:    &authenticationv1.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: pod.Name, UID: pod.UID},
	}}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, node.Name+".kubeconfig"), fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: "https://%s", insecure-skip-tls-verify: true}}],
users: [{name: u, user: {token: %q}}], contexts: [{name: c, context: {cluster: c, user: u}}]}`, apiAddress, token.Status.Token), 0o600)
}

func newPod(node, name string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "c", Image: "none"}}}}
}

func (k *kubernetes) resource(kind string) dynamic.ResourceInterface {
	plural, _ := meta.UnsafeGuessKindToResource(schema.GroupVersionKind{Group: "projectcalico.org", Version: "v3", Kind: kind})
	return k.dynamic.Resource(plural)
}

// retry repeats a request while the API server restarts. It does not repeat a request that the server rejects as invalid.
func retry(ctx context.Context, name string, request func() error) error {
	var invalid error
	err := await(ctx, name, func() error {
		err := request()
		if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
			invalid, err = fmt.Errorf("%s: %w", name, err), nil
		}
		return err
	})
	return choose(err != nil, err, invalid)
}

func (k *kubernetes) apply(ctx context.Context, o object, _ time.Duration) error {
	return retry(ctx, "apply "+o.kind+" "+o.name, func() error {
		_, err := k.resource(o.kind).Patch(ctx, o.name, types.ApplyPatchType, []byte(o.yaml()), metav1.PatchOptions{FieldManager: "campaign", Force: new(true)})
		return err
	})
}

func (k *kubernetes) remove(ctx context.Context, o object) error {
	return retry(ctx, "delete "+o.kind+" "+o.name, func() error {
		return ignoreNotFound(k.resource(o.kind).Delete(ctx, o.name, metav1.DeleteOptions{}))
	})
}

func ignoreNotFound(err error) error { return choose(apierrors.IsNotFound(err), nil, err) }

// outage closes the agents' connections and refuses new ones. One outage in eight restarts the API server itself.
func (k *kubernetes) outage(ctx context.Context, d time.Duration, variant int) error {
	k.proxy.setOpen(false)
	defer k.proxy.setOpen(true)
	if variant%8 == 0 {
		k.server.StopAPI()
		return k.server.StartAPI()
	}
	sleep(ctx, d)
	return nil
}

func (k *kubernetes) blocks(ctx context.Context) ([]v3.IPAMBlock, error) {
	list, err := k.resource("IPAMBlock").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	text, err := list.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var typed struct{ Items []v3.IPAMBlock }
	err = json.Unmarshal(text, &typed)
	return typed.Items, err
}

// createPod creates a Pod and returns its UID.
func (k *kubernetes) createPod(ctx context.Context, node, namespace, name string) (uid string, err error) {
	err = retry(ctx, "create Pod "+name, func() error {
		pod, err := k.core.Pods(namespace).Create(ctx, newPod(node, name), metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) { // the response to an earlier attempt was lost
			pod, err = k.core.Pods(namespace).Get(ctx, name, metav1.GetOptions{})
		}
		if err == nil {
			uid = string(pod.UID)
		}
		return err
	})
	return uid, err
}

func (k *kubernetes) setPodRunning(ctx context.Context, namespace, name string, addresses []netip.Prefix) error {
	status := corev1.PodStatus{Phase: corev1.PodRunning, PodIP: addresses[0].Addr().String()}
	for _, a := range addresses {
		status.PodIPs = append(status.PodIPs, corev1.PodIP{IP: a.Addr().String()})
	}
	patch, err := json.Marshal(map[string]any{"status": status})
	if err != nil {
		return err
	}
	return retry(ctx, "status of Pod "+name, func() error {
		_, err := k.core.Pods(namespace).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		return err
	})
}

func (k *kubernetes) deletePod(ctx context.Context, namespace, name string) error {
	return retry(ctx, "delete Pod "+name, func() error {
		return ignoreNotFound(k.core.Pods(namespace).Delete(ctx, name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
	})
}
