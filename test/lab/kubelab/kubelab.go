// Package kubelab connects a lab to a real API server that has the project's CRDs, RBAC rules and admission policies.
// The caller writes Nodes and Pods in kubelet's place. Each agent and the controller have the token of their own pod.
package kubelab

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	typeddiscoveryv1 "k8s.io/client-go/kubernetes/typed/discovery/v1"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
)

// kubeconfig is the path of the credentials in each connected node.
const kubeconfig = "/run/kubeconfig"

// Cluster is an API server with the administrator's clients.
type Cluster struct {
	Server  *apiserver.Server
	Core    typedcorev1.CoreV1Interface
	Dynamic dynamic.Interface

	discovery typeddiscoveryv1.DiscoveryV1Interface
	proxy     *proxy
}

// Install applies the manifests in deploy, which is the repository's directory of that name, to an empty API server.
func Install(ctx context.Context, server *apiserver.Server, deploy string) (c *Cluster, err error) {
	c = &Cluster{Server: server, proxy: newProxy(server.Config.Dial)}
	if c.Core, err = typedcorev1.NewForConfig(server.Config); err != nil {
		return nil, err
	}
	if c.discovery, err = typeddiscoveryv1.NewForConfig(server.Config); err != nil {
		return nil, err
	}
	if c.Dynamic, err = dynamic.NewForConfig(server.Config); err != nil {
		return nil, err
	}
	return c, apiserver.Apply(ctx, server.Config, filepath.Join(deploy, "crds"),
		filepath.Join(deploy, "kustomize", "base", "causeway.yaml"), filepath.Join(deploy, "policies", "node-binding.yaml"))
}

// Join creates the Node, and makes the API server the datastore of n's next agent. The connection ends with ctx.
func (c *Cluster) Join(ctx context.Context, n *lab.Node, node *corev1.Node) error {
	if _, err := c.Core.Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
		return err
	}
	n.Spec.Env["CAUSEWAY_DATASTORE"], n.Spec.Env["CAUSEWAY_KUBECONFIG"] = "kubernetes", kubeconfig
	return c.connect(ctx, n, node.Name, "causeway-agent")
}

// Controller returns the controller's process, which the caller starts. It runs on n, which must not have an agent, so
// that faults of nodes do not affect it. Its Pod is bound to the Node of the given name.
func (c *Cluster) Controller(ctx context.Context, n *lab.Node, node string, flags ...string) (*lab.Daemon, error) {
	return Replica(n, "controller", flags...), c.connect(ctx, n, node, "causeway-controller")
}

// Replica returns a further process of the controller, on the node that was passed to Controller.
func Replica(n *lab.Node, name string, flags ...string) *lab.Daemon {
	return n.NewDaemon(name, append([]string{"causeway", "controller", "--kubeconfig", kubeconfig, "--no-default-pools"}, flags...)...)
}

// connect writes the token of a new Pod into n, and forwards n's connections to the API server.
func (c *Cluster) connect(ctx context.Context, n *lab.Node, node, account string) error {
	token, err := c.Token(ctx, node, account)
	if err != nil {
		return err
	}
	if err := os.WriteFile(n.Path(kubeconfig), Kubeconfig(token), 0o600); err != nil {
		return err
	}
	return c.proxy.listen(ctx, n)
}

// Token creates a Pod of a service account in kube-system, and returns a token that is bound to it.
func (c *Cluster) Token(ctx context.Context, node, account string) (string, error) {
	pod := NewPod(node, "kube-system", account+"-"+node)
	pod.Spec.ServiceAccountName, pod.Spec.HostNetwork = account, true
	uid, err := c.CreatePod(ctx, pod)
	if err != nil {
		return "", err
	}
	token, err := c.Core.ServiceAccounts(pod.Namespace).CreateToken(ctx, account, &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		ExpirationSeconds: new(int64(7 * 24 * 3600)),
		BoundObjectRef:    &authenticationv1.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: pod.Name, UID: types.UID(uid)},
	}}, metav1.CreateOptions{})
	if err != nil {
		return "", err
	}
	return token.Status.Token, nil
}

// Kubeconfig returns a kubeconfig file with a token.
func Kubeconfig(token string) []byte {
	return fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: "https://%s", insecure-skip-tls-verify: true}}],
users: [{name: u, user: {token: %q}}], contexts: [{name: c, context: {cluster: c, user: u}}]}`, apiAddress, token)
}

// SetReachable with false closes the connections of the lab to the API server, and refuses new ones.
func (c *Cluster) SetReachable(reachable bool) { c.proxy.setOpen(reachable) }

// NewPod returns a minimal Pod on a node.
func NewPod(node, namespace, name string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "c", Image: "none"}}},
	}
}

// CreatePod creates a Pod and returns its UID. It may be repeated after a lost response.
func (c *Cluster) CreatePod(ctx context.Context, pod *corev1.Pod) (uid string, err error) {
	pods := c.Core.Pods(pod.Namespace)
	created, err := pods.Create(ctx, pod, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = pods.Get(ctx, pod.Name, metav1.GetOptions{})
	}
	if err != nil {
		return "", err
	}
	return string(created.UID), nil
}

// SetRunning writes the phase and the addresses of a Pod.
func (c *Cluster) SetRunning(ctx context.Context, namespace, name string, addresses []netip.Prefix) error {
	status := corev1.PodStatus{Phase: corev1.PodRunning, PodIP: addresses[0].Addr().String()}
	for _, a := range addresses {
		status.PodIPs = append(status.PodIPs, corev1.PodIP{IP: a.Addr().String()})
	}
	patch, err := json.Marshal(map[string]any{"status": status})
	if err != nil {
		return err
	}
	_, err = c.Core.Pods(namespace).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return err
}

// DeletePod deletes a Pod without a grace period. A missing Pod is no error.
func (c *Cluster) DeletePod(ctx context.Context, namespace, name string) error {
	err := c.Core.Pods(namespace).Delete(ctx, name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
