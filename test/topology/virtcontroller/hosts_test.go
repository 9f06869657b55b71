package virtcontroller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

// hosts maps the Nodes that have power to the lab's nodes. A replaced Node has a new name.
type hosts struct {
	mu     sync.Mutex
	byName map[string]*lab.Node
}

func (h *hosts) get(node string) *lab.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byName[node]
}

func (h *hosts) set(node string, host *lab.Node) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byName == nil {
		h.byName = map[string]*lab.Node{}
	}
	h.byName[node] = host
	if host == nil {
		delete(h.byName, node)
	}
}

func (h *hosts) names() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.byName))
}

// newNode returns a Node with the labels and devices that virt-handler adds.
func newNode(name, address string) *corev1.Node {
	node := &corev1.Node{}
	node.Name = name
	node.Labels = map[string]string{corev1.LabelHostname: name, corev1.LabelArchStable: "amd64", "kubevirt.io/schedulable": "true"}
	for _, label := range []string{"machine-type.node.kubevirt.io/q35", "host-model-cpu.node.kubevirt.io/Any", "cpu-model-migration.node.kubevirt.io/Any"} {
		node.Labels[label] = "true"
	}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	node.Status.Capacity = corev1.ResourceList{}
	for _, name := range []corev1.ResourceName{"cpu", "memory", "ephemeral-storage", "pods", "devices.kubevirt.io/kvm", "devices.kubevirt.io/tun", "devices.kubevirt.io/vhost-net"} {
		node.Status.Capacity[name] = resource.MustParse("1T")
	}
	return node
}

// join registers a host as a new Node with empty state, and starts its agent.
func (b *bed) join(ctx context.Context, host *lab.Node, program string) error {
	b.joined++
	node := newNode(fmt.Sprint("node", b.joined), "192.0.2."+host.Name()[1:])
	host.Spec.Env["CAUSEWAY_NODE_NAME"] = node.Name
	if err := b.register(ctx, host, node); err != nil {
		return err
	}
	// The API server taints a new Node until the node lifecycle controller has seen it.
	if err := errors.Join(b.setTaints(ctx, node.Name, ""), host.LinkUp("eth1"), runAgent(ctx, host, program)); err != nil {
		return err
	}
	b.hosts.set(node.Name, host)
	return nil
}

// register creates the Node and writes its agent's token. A host's connection to the API server outlasts its Nodes.
func (b *bed) register(ctx context.Context, host *lab.Node, node *corev1.Node) error {
	if host.Spec.Env["CAUSEWAY_KUBECONFIG"] == "" {
		return b.kube.Join(ctx, host, node)
	}
	if _, err := b.kube.Core.Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
		return err
	}
	token, err := b.kube.Token(ctx, node.Name, "causeway-agent")
	if err != nil {
		return err
	}
	return os.WriteFile(host.Path(host.Spec.Env["CAUSEWAY_KUBECONFIG"]), kubelab.Kubeconfig(token), 0o600)
}

func runAgent(ctx context.Context, host *lab.Node, program string) error {
	if err := restart(ctx, host.NewDaemon("agent", program, "agent")); err != nil {
		return err
	}
	return await(ctx, host.Name()+" takes pods", func() error { return host.CNIStatus(ctx) })
}

func (b *bed) setTaints(ctx context.Context, node, taints string) error {
	_, err := b.kube.Core.Nodes().Patch(ctx, node, types.MergePatchType, fmt.Appendf(nil, `{"spec": {"taints": [%s]}}`, taints), metav1.PatchOptions{})
	return err
}

// powerOff ends a node's agent and pods without a CNI DEL, and erases its state.
func (b *bed) powerOff(ctx context.Context, node string) error {
	host := b.hosts.get(node)
	b.hosts.set(node, nil)
	errs := []error{host.LinkDown("eth1"), host.Daemon("agent").Kill(ctx)}
	for _, p := range host.Pods() {
		errs = append(errs, p.RemoveSandbox(ctx))
	}
	_, err := host.Exec(ctx, "sh", "-ec", "rm -rf /run/causeway/* /var/lib/causeway/*; ip route flush proto 82")
	errs = append(errs, err, b.setTaints(ctx, node, `{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}`))
	unknown := []byte(`{"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}`)
	_, err = b.kube.Core.Nodes().Patch(ctx, node, types.StrategicMergePatchType, unknown, metav1.PatchOptions{}, "status")
	return errors.Join(append(errs, err)...)
}

// deletePodsOf deletes a node's Pods by force.
func (b *bed) deletePodsOf(ctx context.Context, node string) error {
	return b.kube.Core.Pods(namespace).DeleteCollection(ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
}
