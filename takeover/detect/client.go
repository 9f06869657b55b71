package detect

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/pager"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// Client reads a cluster. It requests lists in pages, and holds at most three pages.
type Client struct{ *admin.Client }

// NewClient returns a Client. It sends no request.
func NewClient(cfg *rest.Config) (*Client, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.QPS, cfg.Burst = 100, 200
	client, err := admin.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	return &Client{client}, nil
}

// Each calls visit for each object of a resource, in all namespaces. A resource that is not served has no objects.
func (c *Client) Each(ctx context.Context, resource schema.GroupVersionResource, visit func(*unstructured.Unstructured)) error {
	err := EachItem(ctx, resource.GroupResource().String(), c.Dynamic.Resource(resource).List, visit)
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// EachItem calls visit for each item that list returns. T is the pointer type of the items. An item does not keep its
// page in memory.
func EachItem[L, T runtime.Object](ctx context.Context, resource string, list func(context.Context, metav1.ListOptions) (L, error), visit func(T)) error {
	p := pager.New(func(ctx context.Context, opt metav1.ListOptions) (runtime.Object, error) { return list(ctx, opt) })
	p.PageBufferSize = 1
	err := p.EachListItemWithAlloc(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
		visit(o.(T))
		return nil
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", resource, err)
	}
	return nil
}

// Get returns a cluster-wide object. The object is empty if it does not exist.
func (c *Client) Get(ctx context.Context, resource schema.GroupVersionResource, name string) (*unstructured.Unstructured, error) {
	o, err := c.Dynamic.Resource(resource).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return &unstructured.Unstructured{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("get %s %s: %w", resource.GroupResource(), name, err)
	}
	return o, nil
}

// Serves reports whether the API server has the resource.
func (c *Client) Serves(ctx context.Context, resource schema.GroupVersionResource) (bool, error) {
	_, err := c.Dynamic.Resource(resource).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("list %s: %w", resource.GroupResource(), err)
	}
	return err == nil, nil
}

// Field returns a scalar field of an object as text, or "" if it is not set.
func Field(o *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}
