// Package admin has the parts that causewayctl's commands need to change a cluster: clients, deletion, the removal of
// finalizers, and retries and waits that outlast an outage of the API server.
package admin

import (
	"context"
	"encoding/json"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Client has the typed clients, and a client for objects of any kind.
type Client struct {
	*kubeapi.Clients
	Dynamic dynamic.Interface
}

// NewClient returns a Client. It sends no request. It discards the API server's warnings unless cfg has a handler.
func NewClient(cfg *rest.Config) (*Client, error) {
	if cfg = rest.CopyConfig(cfg); cfg.WarningHandler == nil {
		cfg.WarningHandler = rest.NoWarnings{}
	}
	clients, err := kubeapi.New(cfg)
	if err != nil {
		return nil, err
	}
	d, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}
	return &Client{clients, d}, nil
}

// Delete deletes an object if it exists. The garbage collector then deletes its dependents.
func (c *Client) Delete(ctx context.Context, resource schema.GroupVersionResource, o metav1.Object) error {
	opts := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}
	return IgnoreNotFound(c.Dynamic.Resource(resource).Namespace(o.GetNamespace()).Delete(ctx, o.GetName(), opts))
}

// RemoveFinalizers removes the matching finalizers from an object, and returns the others. It fails with a conflict if
// the object has changed since it was read.
func (c *Client) RemoveFinalizers(ctx context.Context, resource schema.GroupVersionResource, o metav1.Object, match func(string) bool) (kept []string, err error) {
	kept = slices.DeleteFunc(slices.Clone(o.GetFinalizers()), match)
	if len(kept) == len(o.GetFinalizers()) {
		return kept, nil
	}
	return kept, c.PatchMetadata(ctx, resource, o, "finalizers", kept)
}

// PatchMetadata replaces a field of an object's metadata, if the object exists. It fails with a conflict if the object
// has changed since it was read.
func (c *Client) PatchMetadata(ctx context.Context, resource schema.GroupVersionResource, o metav1.Object, field string, value any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": o.GetResourceVersion(), field: value}})
	if err == nil {
		_, err = c.Dynamic.Resource(resource).Namespace(o.GetNamespace()).Patch(ctx, o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{})
	}
	return IgnoreNotFound(err)
}

// IgnoreNotFound returns nil if err means that an object does not exist, and err otherwise.
func IgnoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
