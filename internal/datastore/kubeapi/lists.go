package kubeapi

import (
	"context"
	"fmt"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

// MinWatchTimeout replaces client-go's 5 minutes, as in the kubelet's watches of Secrets. A watch is renewed after one to
// two times this period. HTTP/2 pings detect a broken connection independently of it.
const MinWatchTimeout = 30 * time.Minute

// Lister is the part of a typed, dynamic or metadata client that an informer needs.
type Lister[L runtime.Object] interface {
	List(ctx context.Context, o metav1.ListOptions) (L, error)
	Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error)
}

// Typed returns the ListWatch of a client. narrow sets the selectors, and may be nil.
func Typed[L runtime.Object](c Lister[L], narrow func(*metav1.ListOptions)) *ListWatch {
	if narrow == nil {
		narrow = func(*metav1.ListOptions) {}
	}
	return NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			narrow(&o)
			return c.List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			narrow(&o)
			return c.Watch(ctx, o)
		},
	)
}

// Named returns the ListWatch of one object. RBAC can allow it by resourceNames.
func Named[L runtime.Object](c Lister[L], name string) *ListWatch {
	return Typed(c, func(o *metav1.ListOptions) {
		o.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
	})
}

// PodsVersion returns the current resourceVersion of the pods. It is a consistent list of one name, so its cost does not
// depend on the number of pods.
func (c *Clients) PodsVersion(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	list, err := c.Core.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=causeway-version-probe"})
	if err != nil {
		return 0, fmt.Errorf("read the resourceVersion of the pods: %w", err)
	}
	return strconv.ParseUint(list.ResourceVersion, 10, 64)
}
