package controller

import (
	"context"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Informer returns the term's shared informer for a resource, and creates it on the first call. The term runs it,
// and is not ready until it has synced. A resource that several loops watch has a method of its own, such as Nodes,
// so that all loops get the same transform.
func (t *Term) Informer(resource string, example runtime.Object, transform cache.TransformFunc, source *kubeapi.ListWatch) cache.SharedIndexInformer {
	if t.informers[resource] == nil {
		t.informers[resource] = NewInformer(example, transform, source)
	}
	return t.informers[resource]
}

// Nodes returns the shared Node informer. To save memory it caches only a Node's identity, pod CIDRs, taints and addresses,
// and the annotations whose keys any loop passes here.
func (t *Term) Nodes(annotations ...string) cache.SharedIndexInformer {
	t.nodeAnnotations = append(t.nodeAnnotations, annotations...)
	return t.Informer("nodes", &corev1.Node{}, t.trimNode, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return t.Clients.Core.CoreV1().Nodes().List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return t.Clients.Core.CoreV1().Nodes().Watch(ctx, o)
		}))
}

func (t *Term) trimNode(obj any) (any, error) {
	n, ok := obj.(*corev1.Node)
	if !ok {
		return obj, nil
	}
	out := &corev1.Node{}
	out.Name, out.UID, out.ResourceVersion, out.CreationTimestamp = n.Name, n.UID, n.ResourceVersion, n.CreationTimestamp
	for _, key := range t.nodeAnnotations {
		if value, ok := n.Annotations[key]; ok {
			metav1.SetMetaDataAnnotation(&out.ObjectMeta, key, value)
		}
	}
	out.Spec.PodCIDRs = n.Spec.PodCIDRs
	out.Spec.Taints = n.Spec.Taints
	out.Status.Addresses = n.Status.Addresses
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			out.Status.Conditions = []corev1.NodeCondition{{Type: c.Type, Status: c.Status}}
		}
	}
	return out, nil
}

// KubeControllers returns the shared KubeControllersConfiguration informer.
func (t *Term) KubeControllers() cache.SharedIndexInformer {
	const resource = "kubecontrollersconfigurations"
	return t.Informer(resource, &v3.KubeControllersConfiguration{}, DropManagedFields,
		kubeapi.NewResource[v3.KubeControllersConfiguration, v3.KubeControllersConfigurationList](t.Clients.V3, resource, "").Source(nil))
}

// AssignIPs returns the effective .spec.controllers.loadBalancer.assignIPs from the informer that
// [Term.KubeControllers] returns. It selects the LoadBalancer Services that get an address.
func AssignIPs(kubeControllers cache.SharedIndexInformer) v3.AssignIPs {
	for _, c := range Objects[*v3.KubeControllersConfiguration](kubeControllers) {
		if lb := c.Spec.Controllers.LoadBalancer; c.Name == "default" && lb != nil && lb.AssignIPs != "" {
			return lb.AssignIPs
		}
	}
	return v3.AllServices
}

// NewInformer returns an informer that is not shared. The caller runs it, and other loops do not wait for it.
func NewInformer(example runtime.Object, transform cache.TransformFunc, source *kubeapi.ListWatch) cache.SharedIndexInformer {
	// An informer has no option for the timeout of its watches.
	long := kubeapi.NewListWatch(source.ListWithContext, func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
		o.TimeoutSeconds = new(int64(wait.Jitter(kubeapi.MinWatchTimeout, 1).Seconds()))
		return source.WatchWithContext(ctx, o)
	})
	i := cache.NewSharedIndexInformerWithOptions(long, example, cache.SharedIndexInformerOptions{Indexers: cache.Indexers{}})
	if err := i.SetTransform(transform); err != nil {
		panic(err) // fails only for a running informer
	}
	return i
}

// NewQuietInformer is NewInformer for a resource that the CRDs or the RBAC of an older release may lack. It logs failures
// only at the debug level.
func NewQuietInformer(log *slog.Logger, example runtime.Object, transform cache.TransformFunc, source *kubeapi.ListWatch) cache.SharedIndexInformer {
	i := NewInformer(example, transform, source)
	if err := i.SetWatchErrorHandlerWithContext(func(_ context.Context, _ *cache.Reflector, err error) { log.Debug("watch failed", "error", err) }); err != nil {
		panic(err) // fails only for a running informer
	}
	return i
}

// DropManagedFields is an informer transform that removes .metadata.managedFields to save memory.
func DropManagedFields(obj any) (any, error) {
	if o, ok := obj.(metav1.Object); ok {
		o.SetManagedFields(nil)
	}
	return obj, nil
}

// OnChange calls f for each event of the informer. old is nil for an added object, and now is nil for a deleted one.
func OnChange[T metav1.Object](i cache.SharedIndexInformer, f func(old, now T)) error {
	var none T
	_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { f(none, o.(T)) },
		UpdateFunc: func(a, b any) { f(a.(T), b.(T)) },
		DeleteFunc: func(o any) {
			if d, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = d.Obj
			}
			f(o.(T), none)
		},
	})
	return err
}

// Cached returns the cached object with the given key, or nil.
func Cached[T any](i cache.SharedIndexInformer, key string) *T {
	o, _, _ := i.GetStore().GetByKey(key) // an informer's store never returns an error
	t, _ := o.(*T)
	return t
}

// Objects returns the cached objects of an informer, in no particular order.
func Objects[T any](i cache.SharedIndexInformer) []T {
	list := i.GetStore().List()
	out := make([]T, 0, len(list))
	for _, o := range list {
		out = append(out, o.(T))
	}
	return out
}
