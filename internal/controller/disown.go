package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/util/retry"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// DisownSpec removes the controller as the field manager of the fields in the spec of a cluster-scoped object, if the
// object exists. The API server makes the creator the manager of every field, and a user's server-side apply of another
// value would be a conflict.
func DisownSpec(ctx context.Context, client metadata.Interface, resource, name string) error {
	objects := client.Resource(v3.SchemeGroupVersion.WithResource(resource))
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		// The controller may list these kinds, but not get them.
		list, err := objects.List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
		if err != nil || len(list.Items) == 0 {
			return err
		}
		o := &list.Items[0]
		managers, changed, err := withoutSpecFields(o.ManagedFields)
		if err != nil || !changed {
			return err
		}
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": o.ResourceVersion, "managedFields": managers}})
		if err != nil {
			return err
		}
		_, err = objects.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: Name})
		return err
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("patch the field managers of %s/%s: %w", resource, name, err)
	}
	return nil
}

// withoutSpecFields returns managers without the controller's fields below .spec.
//
// The controller keeps .spec itself, which never conflicts. An object must keep one manager, or the API server assigns
// all its fields to the manager "before-first-apply".
func withoutSpecFields(managers []metav1.ManagedFieldsEntry) (out []metav1.ManagedFieldsEntry, changed bool, err error) {
	out = slices.Clone(managers)
	for i, m := range out {
		if m.Manager != Name || m.FieldsV1 == nil {
			continue
		}
		var fields map[string]map[string]any
		if err := json.Unmarshal(m.FieldsV1.GetRawBytes(), &fields); err != nil {
			return nil, false, err
		}
		if len(fields["f:spec"]) == 0 {
			continue
		}
		fields["f:spec"] = map[string]any{}
		raw, err := json.Marshal(fields)
		if err != nil {
			return nil, false, err
		}
		out[i].FieldsV1 = metav1.NewFieldsV1(string(raw))
		changed = true
	}
	return out, changed, nil
}
