// Package mirror is the controller loop that makes Calico's BlockAffinities and IPAMHandles match the IPAMBlocks during
// a takeover. Agents write only blocks. After a revert Calico needs the affinities to advertise a node's blocks, and
// the handles to release its pods' addresses. A virtual machine that starts on Calico's node also needs its handle.
//
// The loop waits until a mismatch is too old to be a step of one of Calico's operations:
//
//	                                       node with takeover.Label   other or unknown node
//	state that Calico never writes         no wait                    Grace
//	state that Calico's operations pass    Grace                      60 times Grace
//
// The last column repairs nodes that were reverted, and handles of pods that were deleted, while no controller ran.
// Each write follows a read of the blocks from the API server, and is a compare-and-swap.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Loop implements controller.Loop.
type Loop struct {
	REST   *rest.Config    // required
	Calico takeover.Calico // its version selects the format
	// Grace is the unit of the waits; default 2 s. Sixty times that exceeds the 90 s limit of Calico's IPAM plugin.
	Grace time.Duration
}

// key identifies a BlockAffinity or an IPAMHandle.
type key struct{ kind, name string }

func (k key) String() string { return k.kind + " " + k.name }

// mismatch records since when one version of an object has differed from the blocks.
type mismatch struct {
	since   time.Time
	version string
}

// byKey is the index of blocks by the keys of their affinity and their handles.
const byKey = "key"

type reconciler struct {
	*controller.Worker
	cfg    Loop
	log    *slog.Logger
	now    func() time.Time
	client dynamic.Interface

	blocks, affinities, handles, labelled cache.SharedIndexInformer

	mu       sync.Mutex
	waiting  map[key]mismatch
	released map[key]string // the node of a handle whose addresses left a block, until the handle matches
}

// Setup implements controller.Loop.
func (l Loop) Setup(t *controller.Term) error {
	client, err := newClient(l.REST)
	if err != nil {
		return err
	}
	l.Grace = cmp.Or(l.Grace, 2*time.Second)
	r := &reconciler{
		cfg: l, log: t.Log.With("reconciler", "mirror"), now: t.Now, client: client,
		waiting: map[key]mismatch{}, released: map[key]string{},
		blocks:     informer(t, client, blockResource, parseBlock),
		affinities: informer(t, client, affinityResource, parseAffinity),
		handles:    informer(t, client, handleResource, parseHandle),
		labelled:   labelledNodes(t),
	}
	r.Worker = controller.NewWorker("mirror", t.Log, r.reconcile)
	t.GoAfterSync(r)
	return errors.Join(
		r.blocks.AddIndexers(cache.Indexers{byKey: blockKeys}),
		controller.OnChange(r.blocks, r.blockChanged),
		controller.OnChange(r.affinities, func(old, now *affinity) { r.Add(key{kindAffinity, cmp.Or(now, old).Name}.String()) }),
		controller.OnChange(r.handles, func(old, now *handle) { r.Add(key{kindHandle, cmp.Or(now, old).Name}.String()) }),
		controller.OnChange(r.labelled, func(old, _ *corev1.Node) {
			if old == nil {
				r.queueWaiting()
			}
		}))
}

// informer returns a shared informer that caches the results of parse.
func informer[T any](t *controller.Term, client dynamic.Interface, resource schema.GroupVersionResource, parse func(*unstructured.Unstructured) T) cache.SharedIndexInformer {
	transform := func(o any) (any, error) {
		if u, ok := o.(*unstructured.Unstructured); ok {
			return parse(u), nil
		}
		return o, nil
	}
	objects := client.Resource(resource)
	return t.Informer(resource.GroupResource().String(), &unstructured.Unstructured{}, transform, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return objects.List(ctx, o) }, objects.Watch))
}

// labelledNodes returns an informer for the names of the Nodes with takeover.Label.
func labelledNodes(t *controller.Term) cache.SharedIndexInformer {
	nameOnly := func(o any) (any, error) {
		if n, ok := o.(*corev1.Node); ok {
			return &corev1.Node{Name: n.Name, ResourceVersion: n.ResourceVersion}, nil
		}
		return o, nil
	}
	nodes := t.Clients.Core.CoreV1().Nodes()
	return t.Informer("nodes with "+takeover.Label, &corev1.Node{}, nameOnly, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.LabelSelector = takeover.Label
			return nodes.List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.LabelSelector = takeover.Label
			return nodes.Watch(ctx, o)
		}))
}

func blockKeys(o any) ([]string, error) {
	b := o.(*block)
	keys := []string{key{kindAffinity, b.affinityName()}.String()}
	for name := range b.holders {
		keys = append(keys, key{kindHandle, name}.String())
	}
	return keys, nil
}

// blockChanged queues the affinities and handles that differ between two versions of a block (I8).
func (r *reconciler) blockChanged(old, now *block) {
	old, now = cmp.Or(old, &block{}), cmp.Or(now, &block{})
	if now.damaged {
		r.log.Warn("malformed IPAMBlock; its BlockAffinity and IPAMHandles are left unchanged", "block", now.Name)
	}
	for _, b := range []*block{old, now} {
		if b.owner != "" && old.owner != now.owner {
			r.Add(key{kindAffinity, b.affinityName()}.String())
		}
	}
	for name, h := range old.holders {
		if _, kept := now.holders[name]; !kept {
			k := key{kindHandle, name}
			r.mu.Lock()
			r.released[k] = h.node
			r.mu.Unlock()
			r.Add(k.String())
		}
	}
	for name, h := range now.holders {
		if old.holders[name] != h {
			r.Add(key{kindHandle, name}.String())
		}
	}
}

// queueWaiting queues all mismatches, because a new label shortens the wait of some.
func (r *reconciler) queueWaiting() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.waiting {
		r.Add(k.String())
	}
}

// inputs returns the names of the blocks that an object depends on, and a function that compares it with them.
func (r *reconciler) inputs(k key) (names []string, diff func([]*block) *change) {
	names, _ = r.blocks.GetIndexer().IndexKeys(byKey, k.String()) // the index exists
	var cidrs []string
	if k.kind == kindAffinity {
		have := controller.Cached[affinity](r.affinities, k.name)
		diff = func(blocks []*block) *change { return diffAffinity(k.name, have, blocks) }
		if have != nil {
			cidrs = []string{have.spec.CIDR}
		}
	} else {
		have := controller.Cached[handle](r.handles, k.name)
		diff = func(blocks []*block) *change { return diffHandle(k.name, have, blocks) }
		if have != nil {
			cidrs = slices.Collect(maps.Keys(have.spec.Blocks))
		}
	}
	for _, cidr := range cidrs {
		if name := blockName(cidr); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, diff
}

func (r *reconciler) reconcile(ctx context.Context, text string) (time.Duration, error) {
	var k key
	k.kind, k.name, _ = strings.Cut(text, " ")
	names, diff := r.inputs(k)
	var blocks []*block
	for _, name := range names {
		if b := controller.Cached[block](r.blocks, name); b != nil {
			blocks = append(blocks, b)
		}
	}
	c := diff(blocks)
	if wait := r.wait(k, c); c == nil || wait > 0 {
		return wait, nil
	}
	// The caches of blocks and of the object may lag behind each other.
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	blocks = nil
	for _, name := range names {
		if u, err := r.client.Resource(blockResource).Get(ctx, name, metav1.GetOptions{}); err == nil {
			blocks = append(blocks, parseBlock(u))
		} else if !apierrors.IsNotFound(err) {
			return 0, fmt.Errorf("read IPAMBlock %s: %w", name, err)
		}
	}
	c = diff(blocks)
	if wait := r.wait(k, c); c == nil || wait > 0 {
		return wait, nil
	}
	return 0, r.write(ctx, c)
}

// wait returns the time until c may be written. If c is nil, the object matches and its records are dropped.
func (r *reconciler) wait(k key, c *change) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c == nil {
		delete(r.waiting, k)
		delete(r.released, k)
		return 0
	}
	version := ""
	if c.old != nil {
		version = c.old.ResourceVersion
	}
	m, ok := r.waiting[k]
	if !ok || m.version != version {
		m = mismatch{r.now(), version}
		r.waiting[k] = m
	}
	nodes := c.nodes
	if len(nodes) == 0 {
		nodes = []string{r.released[k]}
	}
	calicoRuns := slices.ContainsFunc(nodes, func(n string) bool { return controller.Cached[corev1.Node](r.labelled, n) == nil })
	var delay time.Duration
	switch {
	case calicoRuns && c.transient:
		delay = 60 * r.cfg.Grace
	case calicoRuns || c.transient:
		delay = r.cfg.Grace
	}
	return max(m.since.Add(delay).Sub(r.now()), 0)
}

// write applies c. If another writer was faster, its watch event queues the object again.
func (r *reconciler) write(ctx context.Context, c *change) error {
	objects := r.client.Resource(handleResource)
	level := slog.LevelDebug // there is one handle for each pod
	if c.kind == kindAffinity {
		objects, level = r.client.Resource(affinityResource), slog.LevelInfo
	}
	var (
		verb string
		err  error
		u    *unstructured.Unstructured
	)
	if c.spec != nil {
		if u, err = c.encode(r.cfg.Calico); err != nil {
			return fmt.Errorf("encode %s %s: %w", c.kind, c.name, err)
		}
	}
	switch {
	case c.spec == nil:
		// Calico sets spec.deleted by compare-and-swap and then deletes. The preconditions do both in one step.
		verb = "delete"
		err = objects.Delete(ctx, c.name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &c.old.UID, ResourceVersion: &c.old.ResourceVersion}})
	case c.old == nil:
		verb = "create"
		_, err = objects.Create(ctx, u, metav1.CreateOptions{})
	default:
		verb = "update"
		_, err = objects.Update(ctx, u, metav1.UpdateOptions{})
	}
	switch {
	case err == nil:
		r.log.Log(ctx, level, "object now matches the IPAMBlocks", "verb", verb, "kind", c.kind, "name", c.name)
	case !apierrors.IsAlreadyExists(err) && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err):
		return fmt.Errorf("%s %s %s: %w", verb, c.kind, c.name, err)
	}
	return nil
}
