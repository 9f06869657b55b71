// Package copier copies the objects of crd.projectcalico.org/v1 to projectcalico.org/v3, by the rules of package calicov1.
//
// It is a process of its own, so that the controller needs no right to write policies, and so that it outlasts a
// downgrade of the controller. It needs no leader: each write follows a read of the original and is a compare-and-swap.
package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

// byCopy is the index of the originals by the key of their copy.
const byCopy = "copy"

// kind has the caches of one kind.
type kind struct {
	convert.Kind
	originals, copies cache.SharedIndexInformer
}

type copier struct {
	log       *slog.Logger
	client    *admin.Client
	namespace string
	status    *status
	kinds     map[string]*kind // by CalicoKind
	// objects has the keys "KIND KEY". One queue for all kinds keeps a HostEndpoint behind the policies that preceded it.
	objects *controller.Worker
	group   *controller.Worker // has the kinds whose CRD is missing
}

// Run copies objects until ctx is cancelled. namespace is Causeway's.
func Run(ctx context.Context, log *slog.Logger, api *rest.Config, namespace string) error {
	client, err := admin.NewClient(api)
	if err != nil {
		return err
	}
	c := &copier{log: log, client: client, namespace: namespace, status: newStatus(log, client.Core, namespace), kinds: map[string]*kind{}}
	return task.Run(ctx, log, task.Func("status", c.status.run), task.Func("copier", c.run))
}

func (c *copier) run(ctx context.Context) error {
	if c.awaitTakeover(ctx); ctx.Err() != nil {
		return nil
	}
	c.objects, c.group = controller.NewWorker("objects", c.log, c.reconcile), controller.NewWorker("group", c.log, c.serve)
	tasks := []task.Task{c.objects, c.group}
	for _, names := range calicov1.Kinds {
		k := &kind{Kind: names}
		k.originals = c.informer(convert.Stored.WithResource(k.CalicoResource), controller.DropManagedFields, func() { c.group.Add(k.CalicoKind) })
		k.copies = c.informer(v3.SchemeGroupVersion.WithResource(k.Resource), nil, func() {}) // managedFields record the applied files
		c.kinds[k.CalicoKind] = k
		if err := c.subscribe(k); err != nil {
			return err
		}
		for _, i := range []cache.SharedIndexInformer{k.originals, k.copies} {
			tasks = append(tasks, task.Func("watch "+k.Resource, func(ctx context.Context) error { i.RunWithContext(ctx); return nil }))
		}
	}
	c.status.fail(takeover.ConfigMap, nil)
	return task.Run(ctx, c.log, tasks...)
}

// awaitTakeover returns when no takeover is in progress. Until then `takeover finish` selects the originals.
func (c *copier) awaitTakeover(ctx context.Context) {
	for {
		request, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
		_, err := c.client.Core.CoreV1().ConfigMaps(c.namespace).Get(request, takeover.ConfigMap, metav1.GetOptions{})
		if cancel(); apierrors.IsNotFound(err) {
			return
		}
		c.status.fail(takeover.ConfigMap, cmp.Or(err, errors.New("nothing is copied before the end of the takeover; run `kubectl causeway takeover finish`")))
		select {
		case <-ctx.Done():
			return
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// informer returns an informer that reports its failures. missing is called when the resource is not served.
func (c *copier) informer(resource schema.GroupVersionResource, transform cache.TransformFunc, missing func()) cache.SharedIndexInformer {
	api := c.client.Dynamic.Resource(resource)
	report := func(err error) {
		if apierrors.IsNotFound(err) {
			missing()
		}
		if err != nil {
			err = fmt.Errorf("changes of %s are not copied: %w", resource.GroupResource(), err)
		}
		c.status.fail(resource.String(), err)
	}
	report(errors.New("the watch has not started yet"))
	return controller.NewInformer(&unstructured.Unstructured{}, transform, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			list, err := api.List(ctx, o)
			report(err)
			return list, err
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			w, err := api.Watch(ctx, o)
			report(err)
			return w, err
		}))
}

func (c *copier) subscribe(k *kind) error {
	queue := func(key func(*unstructured.Unstructured) string) func(old, now *unstructured.Unstructured) {
		return func(old, now *unstructured.Unstructured) {
			for _, o := range []*unstructured.Unstructured{now, old} {
				if o != nil {
					c.objects.Add(k.CalicoKind + " " + key(o))
				}
			}
		}
	}
	return errors.Join(
		k.originals.AddIndexers(cache.Indexers{byCopy: func(o any) ([]string, error) {
			return []string{calicov1.CopyKey(o.(*unstructured.Unstructured))}, nil
		}}),
		controller.OnChange(k.originals, queue(calicov1.CopyKey)),
		controller.OnChange(k.copies, queue(calicov1.Key)))
}

func (c *copier) reconcile(ctx context.Context, item string) (time.Duration, error) {
	name, key, _ := strings.Cut(item, " ")
	k := c.kinds[name]
	if !k.originals.HasSynced() || !k.copies.HasSynced() {
		return 200 * time.Millisecond, nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	problems, err := c.newPair(k, key).sync(ctx)
	if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
		c.status.set(item, problems)
	}
	return 0, err
}
