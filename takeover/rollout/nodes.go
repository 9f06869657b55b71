package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const (
	reflectorAnnotation = "projectcalico.org/RouteReflectorClusterID"
	agentSelector       = "app.kubernetes.io/name=causeway,app.kubernetes.io/component=agent"
)

// Node is the takeover state of one node.
type Node struct {
	Name string `json:"name"`
	// Request is the value of the Node's label.
	Request takeover.Request `json:"request,omitempty"`
	// Status is the agent's last report. Its phase is empty if there is none.
	Status    takeover.NodeStatus `json:"status"`
	Ready     bool                `json:"ready"` // the Node's condition
	Reflector bool                `json:"routeReflector,omitempty"`

	labelled        bool // also with an empty value, which keeps calico-node away too
	labels          labels.Set
	resourceVersion string
}

// Taken reports whether Causeway runs the node and no revert is requested.
func (n Node) Taken() bool {
	return n.Request == takeover.Take && n.Status.Request == takeover.Take && n.Status.Phase == takeover.Taken
}

// withCalico reports whether Calico runs the node and no takeover is requested.
func (n Node) withCalico() bool {
	return !n.labelled && (n.Status.Phase == takeover.Standby || n.Status.Phase == "")
}

func (n Node) moving() bool { return !n.Taken() && !n.withCalico() }

// notes returns the step and the problems that the agent reports.
func (n Node) notes() []string {
	var notes []string
	switch {
	case n.labelled && n.Request != takeover.Take && n.Request != takeover.Revert:
		notes = append(notes, fmt.Sprintf("the label %s has the unknown value %q", takeover.Label, n.Request))
	case n.Status.Phase == "":
		notes = append(notes, "the agent has not reported")
	case n.Status.Request != n.Request:
		notes = append(notes, "the agent has not responded to the label yet")
	case n.Status.Step != "":
		notes = append(notes, n.Status.Step)
	}
	return append(notes, n.Status.Problems...)
}

// describe returns the node's state in one line.
func (n Node) describe() string {
	notes := n.notes()
	if len(notes) == 0 && !n.Status.Healthy {
		notes = []string{"not healthy"}
	}
	return strings.TrimSuffix(string(cmp.Or(n.Status.Phase, "Unknown"))+": "+strings.Join(notes, "; "), ": ")
}

func nodeOf(o *corev1.Node) Node {
	request, labelled := o.Labels[takeover.Label]
	status, err := takeover.ParseNodeStatus(o.Annotations)
	if err != nil {
		status.Problems = []string{err.Error()}
	}
	return Node{
		Name: o.Name, Request: takeover.Request(request), Status: status, Reflector: o.Annotations[reflectorAnnotation] != "",
		Ready: slices.ContainsFunc(o.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}),
		labelled: labelled, labels: o.Labels, resourceVersion: o.ResourceVersion,
	}
}

// Nodes returns the cluster's nodes, sorted by name. Windows nodes are omitted.
func Nodes(ctx context.Context, api *rest.Config) ([]Node, error) {
	r, err := New(api, Config{})
	if err != nil {
		return nil, err
	}
	return r.nodes(ctx)
}

func (r *Rollout) nodes(ctx context.Context) ([]Node, error) {
	list, err := r.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "kubernetes.io/os!=windows"})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	nodes := make([]Node, len(list.Items))
	for i := range list.Items {
		nodes[i] = nodeOf(&list.Items[i])
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes, nil
}

func (r *Rollout) node(ctx context.Context, name string) (Node, error) {
	o, err := r.core.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return Node{}, err
	}
	return nodeOf(o), nil
}

// request sets the label, or removes it if the request is empty. It fails with a conflict if the Node has changed since n
// was read. The lock and the stage are checked first, because an outage may have passed since the last check.
func (r *Rollout) request(ctx context.Context, n Node, request takeover.Request) error {
	if err := r.renew(ctx); err != nil {
		return err
	}
	if err := r.requireOpen(ctx); err != nil {
		return err
	}
	var value any
	if request != "" {
		value = request
	}
	return r.patchNode(ctx, n.Name, map[string]any{"resourceVersion": n.resourceVersion, "labels": map[string]any{takeover.Label: value}})
}

func (r *Rollout) patchNode(ctx context.Context, name string, metadata map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": metadata})
	if err == nil {
		_, err = r.core.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
	}
	return err
}

// Selection names the nodes of a command. Exactly one field must be set.
type Selection struct {
	Names    []string
	Selector string // of labels
	All      bool
}

func (s Selection) parse() (labels.Selector, error) {
	if given := slices.DeleteFunc([]bool{len(s.Names) > 0, s.Selector != "", s.All}, func(set bool) bool { return !set }); len(given) != 1 {
		return nil, errors.New("select the nodes in one way: by name, with --selector or with --all")
	}
	selector, err := labels.Parse(s.Selector)
	if err != nil {
		return nil, fmt.Errorf("--selector: %w", err)
	}
	if s.Selector != "" && selector.Empty() {
		return nil, errors.New("--selector is blank; use --all for all nodes")
	}
	return selector, nil
}

// selectNodes returns the selected nodes in the order of the rollout. Nodes of an interrupted command are first. Named
// nodes keep their order; otherwise route reflectors are last, because other nodes depend on them.
func (r *Rollout) selectNodes(ctx context.Context, names []string, selector labels.Selector) ([]Node, error) {
	var all, selected []Node
	if err := r.retrier.Retry(ctx, func() (err error) { all, err = r.nodes(ctx); return err }); err != nil {
		return nil, err
	}
	for at, name := range names {
		i := slices.IndexFunc(all, func(n Node) bool { return n.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no Linux node %q; %s lists the nodes", name, r.hint("status"))
		}
		if !slices.Contains(names[:at], name) {
			selected = append(selected, all[i])
		}
	}
	if len(names) == 0 {
		selected = slices.DeleteFunc(all, func(n Node) bool { return !selector.Matches(n.labels) })
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("no node matches the selector %q", selector)
	}
	rank := func(n Node) int {
		switch {
		case n.Status.Phase == takeover.Released: // it has no BGP speaker
			return 0
		case n.moving():
			return 1
		case n.Reflector && len(names) == 0:
			return 3
		}
		return 2
	}
	slices.SortStableFunc(selected, func(a, b Node) int { return rank(a) - rank(b) })
	return selected, nil
}

// podProblem returns why none of the pods is ready, or "" if one is.
func podProblem(pods []corev1.Pod) string {
	problem := "has no pod on the node"
	for _, p := range pods {
		ready := slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		if ready && p.DeletionTimestamp == nil {
			return ""
		}
		problem = fmt.Sprintf("is not ready (pod %s/%s)", p.Namespace, p.Name)
		for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			if w := c.State.Waiting; w != nil && w.Reason != "PodInitializing" {
				problem = fmt.Sprintf("is not running (pod %s/%s: %s)", p.Namespace, p.Name, w.Reason)
			}
		}
	}
	return problem
}

// pods returns the matching pods by node. An empty node selects all nodes.
func (r *Rollout) pods(ctx context.Context, namespace, selector, node string) (map[string][]corev1.Pod, error) {
	opts := metav1.ListOptions{LabelSelector: selector}
	if node != "" {
		opts.FieldSelector = "spec.nodeName=" + node
	}
	list, err := r.core.CoreV1().Pods(namespace).List(ctx, opts)
	if err != nil {
		return nil, err
	}
	byNode := map[string][]corev1.Pod{}
	for _, p := range list.Items {
		byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], p)
	}
	return byNode, nil
}

// observe corrects the report of a node whose agent is not running: the annotation outlives the agent.
func observe(n Node, agents []corev1.Pod) Node {
	var problem string
	if !n.Ready {
		problem = "the node is not Ready"
	} else if problem = podProblem(agents); problem != "" {
		problem = "the agent " + problem
	}
	if problem != "" {
		n.Status.Healthy, n.Status.Problems = false, append(slices.Clone(n.Status.Problems), problem)
	}
	return n
}

func (r *Rollout) observeNode(ctx context.Context, name string) (Node, error) {
	n, err := r.node(ctx, name)
	if err != nil {
		return n, err
	}
	agents, err := r.pods(ctx, r.cfg.Namespace, agentSelector, name)
	return observe(n, agents[name]), err
}

func (r *Rollout) observeNodes(ctx context.Context) ([]Node, error) {
	nodes, err := r.nodes(ctx)
	if err != nil {
		return nil, err
	}
	agents, err := r.pods(ctx, r.cfg.Namespace, agentSelector, "")
	for i, n := range nodes {
		nodes[i] = observe(n, agents[n.Name])
	}
	return nodes, err
}

// names returns a shortened list of the nodes for which match is true, or "" if there is none.
func names(nodes []Node, match func(Node) bool) string {
	const limit = 5
	var list []string
	for _, n := range nodes {
		if match(n) {
			list = append(list, n.Name)
		}
	}
	return plural.List(list, limit)
}
