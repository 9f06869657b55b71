package supervisor

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	agentnode "github.com/causeway-net/causeway/internal/datastore/node"
)

// Annotations that Calico's CNI plugin writes on a pod.
const (
	containerIDAnnotation = "cni.projectcalico.org/containerID"
	podIPsAnnotation      = "cni.projectcalico.org/podIPs"
)

const (
	// apiTimeout limits a request for which a step waits.
	apiTimeout = 3 * time.Second
	// podCountInterval limits the writes of a status in which only the number of pods has changed.
	podCountInterval = time.Minute
)

// view is what the API server has about this node.
type view struct {
	nodeKnown, stateKnown, podsKnown bool

	request  takeover.Request
	state    *takeover.State // nil without a valid ConfigMap
	stateErr error
	pods     []pod
}

func (v view) complete() bool { return v.nodeKnown && v.stateKnown && v.podsKnown }

// pod is a pod of this node that has not terminated.
type pod struct {
	Namespace, Name, UID           string
	DaemonSet                      string
	HostNetwork, Running, Deleting bool
	Ready                          bool
	Addresses                      []netip.Addr // of the status
	// ContainerID and Annotated are the sandbox and the addresses of the last CNI ADD.
	ContainerID string
	Annotated   []netip.Addr
	// OtherNetwork is the result of takeover.OtherDefaultNetwork.
	OtherNetwork bool `json:",omitempty"`
}

func (p *pod) String() string { return p.Namespace + "/" + p.Name }

// active reports whether the pod exists and is not being deleted.
func (p *pod) active() bool { return p != nil && !p.Deleting }

// calicoPod returns the pod of calico-node, or nil. It prefers one that is not being deleted.
func (v view) calicoPod(c takeover.Calico) (found *pod) {
	for i := range v.pods {
		if p := &v.pods[i]; p.Namespace == c.Namespace && p.DaemonSet == c.DaemonSet && !found.active() {
			found = p
		}
	}
	return found
}

func podOf(p *corev1.Pod) (out pod, terminated bool) {
	out = pod{
		Namespace: p.Namespace, Name: p.Name, UID: string(p.UID), HostNetwork: p.Spec.HostNetwork, Running: p.Status.Phase == corev1.PodRunning,
		Deleting: p.DeletionTimestamp != nil, ContainerID: p.Annotations[containerIDAnnotation], OtherNetwork: takeover.OtherDefaultNetwork(p.Annotations),
		Ready: slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		}),
	}
	if owner := metav1.GetControllerOf(p); owner != nil && owner.Kind == "DaemonSet" {
		out.DaemonSet = owner.Name
	}
	for _, ip := range p.Status.PodIPs {
		if addr, err := netip.ParseAddr(ip.IP); err == nil {
			out.Addresses = append(out.Addresses, addr.Unmap())
		}
	}
	for cidr := range strings.SplitSeq(p.Annotations[podIPsAnnotation], ",") {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			out.Annotated = append(out.Annotated, prefix.Addr())
		}
	}
	return out, p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// requestOf treats an unknown value as Take, because any value of the label ends calico-node.
func requestOf(n *corev1.Node) takeover.Request {
	switch value, ok := n.Labels[takeover.Label]; {
	case !ok:
		return ""
	case takeover.Request(value) == takeover.Revert:
		return takeover.Revert
	}
	return takeover.Take
}

// api watches the Node, its pods and the ConfigMap, and writes the Node's status annotation.
type api struct {
	core            *builtin.Client
	node, namespace string
	log             *slog.Logger
	changed, poke   chan struct{} // capacity 1: for the machine; for the writer

	writing sync.Mutex // held during a write of the annotation

	mu              sync.Mutex // guards the fields below
	watched, latest *corev1.Node
	pods            map[string]pod // by namespace/name
	state           *takeover.State
	stateErr        error
	podsRead        func() bool
	stateRead       func() bool
	wanted          *takeover.NodeStatus
}

func newAPI(core *builtin.Client, node, namespace string, log *slog.Logger) *api {
	never := func() bool { return false }
	return &api{
		core: core, node: node, namespace: namespace, log: log, changed: make(chan struct{}, 1), poke: make(chan struct{}, 1),
		pods: map[string]pod{}, podsRead: never, stateRead: never,
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// lister is a typed client.
type lister[L runtime.Object] interface {
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// informer calls set with mu held for each change of the objects whose field has the value.
func informer[T, L runtime.Object](a *api, kind T, client lister[L], field, value string, set func(o T, exists bool)) cache.Controller {
	selector := fields.OneTermEqualSelector(field, value).String()
	apply := func(o any, exists bool) {
		if unknown, ok := o.(cache.DeletedFinalStateUnknown); ok {
			o = unknown.Obj
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		set(o.(T), exists)
	}
	_, controller := cache.NewInformerWithOptions(cache.InformerOptions{
		ObjectType: kind,
		ListerWatcher: kubeapi.NewListWatch(
			func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				o.FieldSelector = selector
				return client.List(ctx, o)
			},
			func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				o.FieldSelector = selector
				return client.Watch(ctx, o)
			}),
		Transform: func(o any) (any, error) {
			if meta, ok := o.(metav1.Object); ok {
				meta.SetManagedFields(nil)
			}
			return o, nil
		},
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(o any) { apply(o, true) },
			UpdateFunc: func(_, o any) { apply(o, true) },
			DeleteFunc: func(o any) { apply(o, false) },
		},
	})
	return controller
}

func (a *api) String() string { return "takeover watches" }

// Run watches and writes until ctx is cancelled.
func (a *api) Run(ctx context.Context) error {
	ctx = klog.NewContext(ctx, logr.Discard()) // the datastore's watches report an unreachable API server
	core := a.core.CoreV1()
	nodes := informer(a, &corev1.Node{}, core.Nodes(), metav1.ObjectNameField, a.node, a.setNode)
	pods := informer(a, &corev1.Pod{}, core.Pods(metav1.NamespaceAll), "spec.nodeName", a.node, a.setPod)
	state := informer(a, &corev1.ConfigMap{}, core.ConfigMaps(a.namespace), metav1.ObjectNameField, takeover.ConfigMap, a.setState)
	a.mu.Lock()
	a.podsRead, a.stateRead = pods.HasSynced, state.HasSynced
	a.mu.Unlock()
	var running sync.WaitGroup
	defer running.Wait()
	for _, c := range []cache.Controller{nodes, pods, state} {
		running.Go(func() { c.RunWithContext(ctx) })
	}
	a.keepStatus(ctx)
	return nil
}

func older(a, b *corev1.Node) bool {
	c, err := resourceversion.CompareResourceVersion(a.ResourceVersion, b.ResourceVersion)
	return err == nil && c < 0
}

// setNode keeps the last version of a deleted Node (I4).
func (a *api) setNode(n *corev1.Node, exists bool) {
	if !exists {
		return
	}
	if a.watched != nil && older(n, a.watched) { // etcd was restored from a backup
		a.latest = nil
	}
	a.watched = n
	a.noteNode(n)
}

// noteNode records a version of the Node, unless a newer one is known. mu is held.
func (a *api) noteNode(n *corev1.Node) {
	if a.latest == nil || !older(n, a.latest) {
		a.latest = n
		notify(a.changed)
		notify(a.poke)
	}
}

func (a *api) setPod(p *corev1.Pod, exists bool) {
	if converted, terminated := podOf(p); exists && !terminated {
		a.pods[converted.String()] = converted
	} else {
		delete(a.pods, converted.String())
	}
}

func (a *api) setState(c *corev1.ConfigMap, exists bool) {
	a.state, a.stateErr = nil, nil
	if exists {
		var state takeover.State
		if state, a.stateErr = takeover.ParseState(c.Data); a.stateErr == nil {
			a.state = &state
		}
	}
	notify(a.changed)
}

func (a *api) view() view {
	a.mu.Lock()
	podsRead, stateRead := a.podsRead, a.stateRead
	a.mu.Unlock()
	// These take the informer's lock, which it holds while it waits for mu.
	v := view{podsKnown: podsRead(), stateKnown: stateRead()}
	a.mu.Lock()
	defer a.mu.Unlock()
	if v.nodeKnown = a.latest != nil; v.nodeKnown {
		v.request = requestOf(a.latest)
	}
	v.state, v.stateErr = a.state, a.stateErr
	for _, p := range a.pods {
		v.pods = append(v.pods, p)
	}
	return v
}

func (a *api) getNode(ctx context.Context) (*corev1.Node, error) {
	n, err := a.core.CoreV1().Nodes().Get(ctx, a.node, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read the Node: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.noteNode(n)
	return n, nil
}

func (a *api) refreshNode(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	_, _ = a.getNode(ctx) // the datastore's watches report an unreachable API server
}

func (a *api) refresh(ctx context.Context) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	if _, err := a.getNode(ctx); err != nil {
		return view{}, err
	}
	list, err := a.core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", a.node).String()})
	if err != nil {
		return view{}, fmt.Errorf("list the node's pods: %w", err)
	}
	v := a.view()
	v.pods, v.podsKnown = nil, true
	for i := range list.Items {
		if p, terminated := podOf(&list.Items[i]); !terminated {
			v.pods = append(v.pods, p)
		}
	}
	return v, nil
}

func (a *api) report(s takeover.NodeStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wanted = &s
	notify(a.poke)
}

func (a *api) claim(ctx context.Context, s takeover.NodeStatus) error {
	a.writing.Lock()
	defer a.writing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	n, err := a.getNode(ctx)
	if err != nil {
		return err
	}
	if request := requestOf(n); request != s.Request {
		return fmt.Errorf("the label has changed to %q", request)
	}
	if err := a.patch(ctx, s, n.ResourceVersion); err != nil {
		return err
	}
	a.report(s)
	return nil
}

// patch writes the annotation. A version that is not empty is a precondition.
func (a *api) patch(ctx context.Context, s takeover.NodeStatus, version string) error {
	metadata := map[string]any{"annotations": map[string]string{takeover.StatusAnnotation: s.Annotation()}}
	if version != "" {
		metadata["resourceVersion"] = version
	}
	body, err := json.Marshal(map[string]any{"metadata": metadata})
	if err != nil {
		return err
	}
	n, err := a.core.CoreV1().Nodes().Patch(ctx, a.node, types.MergePatchType, body, metav1.PatchOptions{FieldManager: agentnode.FieldManager})
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.noteNode(n)
	return nil
}

// keepStatus writes the status whenever the annotation differs from it.
func (a *api) keepStatus(ctx context.Context) {
	var wroteAt time.Time
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.poke:
		}
		wrote, err := a.writeStatus(ctx, time.Since(wroteAt) >= podCountInterval)
		if err != nil && !failing && ctx.Err() == nil {
			a.log.Warn("cannot write the takeover status to the Node; retrying", "error", err)
		}
		pause := 100 * time.Millisecond
		if failing = err != nil; failing {
			pause = time.Second
			notify(a.poke)
		} else if wrote {
			wroteAt = time.Now()
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (a *api) writeStatus(ctx context.Context, podCount bool) (wrote bool, err error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	a.mu.Lock()
	want, n := a.wanted, a.latest
	a.mu.Unlock()
	// A status that responds to an older request could end the wait of causewayctl too early. After the finish has
	// removed the label, this also leaves the annotation removed.
	if want == nil || n == nil || want.Request != requestOf(n) {
		return false, nil
	}
	have, _ := takeover.ParseNodeStatus(n.Annotations) // a damaged annotation differs from every status
	if !podCount {
		have.Pods = want.Pods
	}
	if have.Annotation() == want.Annotation() {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	return true, a.patch(ctx, *want, "")
}
