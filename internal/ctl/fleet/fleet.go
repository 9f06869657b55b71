// Package fleet queries the agents of a cluster from an operator's machine. It runs causewayctl in their pods through
// the API server (pods/exec), so nodes need no listener (I7) and Kubernetes RBAC controls access. Nodes are queried
// concurrently, each with a timeout. Nodes that do not respond are reported with the error.
package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/explain"
)

// Config selects the cluster and the nodes to query.
type Config struct {
	Kubeconfig, Context string // as for kubectl; empty means its defaults
	Namespace           string // of the agents; empty means that of the installation
	Node                string // the only node to query; empty means all
	// Each is the timeout for one node; required.
	Each time.Duration
	// Persistent returns the persistent addresses of blocks, for Find; optional.
	Persistent func([]v3.IPAMBlock) []explain.Place
}

// Fleet is a client for the agents of one cluster.
type Fleet struct {
	cfg     Config
	rest    *rest.Config
	clients *kubeapi.Clients

	installation *installation
}

// Open loads the kubeconfig. It sends no request.
func Open(cfg Config, userAgent string) (*Fleet, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = cfg.Kubeconfig
	c, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: cfg.Context}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("load the kubeconfig: %w", err)
	}
	c.UserAgent, c.QPS, c.Burst = userAgent, 100, 200
	clients, err := kubeapi.New(c)
	if err != nil {
		return nil, err
	}
	return &Fleet{cfg: cfg, rest: c, clients: clients, installation: &installation{}}, nil
}

// Unreachable is a node that did not respond, with the error.
type Unreachable struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

// agent is the agent pod of a node.
type agent struct {
	node, pod string
	namespace string // of the pod
	down      string // why the pod cannot be queried, or empty
	ready     bool
	// timeoutCause is the likely cause if a command returns nothing in time, with its remedy.
	timeoutCause string
	meta         *metav1.ObjectMeta // of the Node
}

// agentLabels selects the agents' pods.
const agentLabels = "app.kubernetes.io/name=causeway,app.kubernetes.io/component=agent"

// agents returns the agent of the given node, or of all nodes if node is empty. Agents that are not ready come last, so
// that their timeouts do not delay the others.
func (f *Fleet) agents(ctx context.Context, node string) ([]agent, error) {
	namespace := f.Namespace(ctx)
	opts := metav1.ListOptions{LabelSelector: agentLabels}
	nodes := metav1.ListOptions{LabelSelector: "kubernetes.io/os!=windows"}
	if node != "" {
		opts.FieldSelector, nodes.FieldSelector = "spec.nodeName="+node, "metadata.name="+node
	}
	pods, err := f.clients.Core.CoreV1().Pods(namespace).List(ctx, opts)
	if err != nil {
		return nil, fmt.Errorf("list the agents' pods: %w", err)
	}
	list, err := f.clients.Metadata.Resource(corev1.SchemeGroupVersion.WithResource("nodes")).List(ctx, nodes)
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	found := map[string]agent{}
	for i := range pods.Items {
		p := &pods.Items[i]
		a := agentOf(p)
		if old, ok := found[a.node]; a.node != "" && (!ok || old.down != "" || !old.ready && a.ready) {
			found[a.node] = a
		}
	}
	var out []agent
	absence := sync.OnceValue(func() *absence { return f.readAbsence(ctx, namespace, len(pods.Items) > 0) })
	for i := range list.Items {
		name := list.Items[i].Name
		a, ok := found[name]
		if !ok {
			a = agent{node: name, down: absence().describe(&list.Items[i].ObjectMeta)}
		}
		a.meta = &list.Items[i].ObjectMeta
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b agent) int {
		if a.ready != b.ready {
			return map[bool]int{true: -1, false: 1}[a.ready]
		}
		return cmp.Compare(a.node, b.node)
	})
	return out, nil
}

// agentOf converts a pod to an agent. A running pod is queried even if it is not ready.
func agentOf(p *corev1.Pod) agent {
	a := agent{node: p.Spec.NodeName, pod: p.Name, namespace: p.Namespace, timeoutCause: kubeletBlocked}
	if p.Status.Phase != corev1.PodRunning {
		a.down = "the agent pod is " + string(p.Status.Phase)
	}
	for _, c := range p.Status.ContainerStatuses {
		if c.Name != container {
			continue
		}
		a.ready = c.Ready && p.DeletionTimestamp == nil
		switch {
		case c.State.Waiting != nil:
			a.down = "the agent is not running: " + c.State.Waiting.Reason
		case c.State.Terminated != nil:
			a.down = "the agent is not running: " + c.State.Terminated.Reason
		case !c.Ready:
			a.timeoutCause = "the agent is not ready, so read its log"
		case podCondition(p, corev1.PodReady).Status == corev1.ConditionFalse:
			// The node lifecycle controller changes only the condition when a kubelet stops reporting.
			a.timeoutCause = "the node is not ready, and may be down"
		}
	}
	return a
}

// parallel returns how many of n nodes are queried concurrently. Up to 2,000 nodes finish within two timeouts, even if
// none responds.
func parallel(n int) int { return min(max((n+1)/2, 64), 1000) }

// listTimeout limits the time to list the nodes and the agents' pods.
const listTimeout = 30 * time.Second

// QueryAll runs causewayctl with args, which must include --json, on every node and decodes the outputs. It returns an
// error only if the nodes cannot be listed or Config.Node does not exist.
func QueryAll[T any](ctx context.Context, f *Fleet, args ...string) (map[string]T, []Unreachable, error) {
	return forAll(ctx, f, func(a agent) (answer T, err error) {
		err = f.query(ctx, a, args, &answer)
		return answer, err
	})
}

// forAll calls query concurrently for the agent of every node. Its results are those of QueryAll.
func forAll[T any](ctx context.Context, f *Fleet, query func(agent) (T, error)) (map[string]T, []Unreachable, error) {
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	agents, err := f.agents(listing, f.cfg.Node)
	if err != nil {
		return nil, nil, err
	}
	if len(agents) == 0 && f.cfg.Node != "" {
		return nil, nil, fmt.Errorf("%s: %w", f.cfg.Node, ErrNoNode)
	}
	var (
		mu          sync.Mutex
		wg          sync.WaitGroup
		answers     = map[string]T{}
		unreachable []Unreachable
		slots       = make(chan struct{}, parallel(len(agents)))
	)
	for _, a := range agents {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			answer, err := query(a)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unreachable = append(unreachable, Unreachable{a.node, err.Error()})
				return
			}
			answers[a.node] = answer
		})
	}
	wg.Wait()
	slices.SortFunc(unreachable, func(a, b Unreachable) int { return cmp.Compare(a.Node, b.Node) })
	return answers, unreachable, nil
}

// maxResponse is the size limit of a response in bytes, several hundred times the status of a busy node.
const maxResponse = 64 << 20

func (f *Fleet) query(ctx context.Context, a agent, args []string, into any) error {
	if a.down != "" {
		return errors.New(a.down)
	}
	ctx, cancel := context.WithTimeout(ctx, f.cfg.Each)
	defer cancel()
	var out, stderr bounded
	if err := f.exec(ctx, a, args, nil, &out, &stderr); err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("no answer within %v; %s", f.cfg.Each, timeoutCause(a, err))
		}
		return failure(&stderr, err)
	}
	if err := json.Unmarshal(out.b, into); err != nil {
		return fmt.Errorf("cannot parse the response: %w", err)
	}
	return nil
}

// failure returns the command's standard error as an error, or err if it is empty.
func failure(stderr *bounded, err error) error {
	return errors.New(cmp.Or(strings.TrimPrefix(strings.TrimSpace(string(stderr.b)), "causewayctl: "), err.Error()))
}

// ErrNoNode is returned for a node name that is not in the cluster.
var ErrNoNode = errors.New("the cluster has no such node")

// Run runs causewayctl on one node and copies its standard output and standard error.
func (f *Fleet) Run(ctx context.Context, node string, args []string, out, stderr io.Writer) error {
	agents, err := f.agents(ctx, node)
	switch {
	case err != nil:
		return err
	case len(agents) == 0:
		return fmt.Errorf("%s: %w", node, ErrNoNode)
	case agents[0].down != "":
		return fmt.Errorf("%s: %s", node, agents[0].down)
	}
	err = f.exec(ctx, agents[0], args, nil, out, stderr)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%s does not answer; %s", node, timeoutCause(agents[0], err))
	}
	return err
}

// bounded is a buffer that fails beyond maxResponse bytes.
type bounded struct{ b []byte }

func (w *bounded) Write(p []byte) (int, error) {
	if len(w.b)+len(p) > maxResponse {
		return 0, fmt.Errorf("the response exceeds %d MiB", maxResponse>>20)
	}
	w.b = append(w.b, p...)
	return len(p), nil
}
