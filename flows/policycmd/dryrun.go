package policycmd

import (
	"context"
	"fmt"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

var dryRunAll = []string{metav1.DryRunAll}

// DryRun sets change.DryRun to the objects that the API server would store, with its defaults and admission. It omits
// the objects that the user may not write, or whose namespace is new. It returns the server's other refusals.
func DryRun(ctx context.Context, client dynamic.Interface, change *analysis.Change) (refusals []string, err error) {
	previous := map[model.Object]file.Manifest{}
	for _, m := range change.Previous {
		previous[m.Key] = m
	}
	change.DryRun = map[model.Object]file.Manifest{}
	for _, m := range change.Apply {
		// The template of a Job or a Pod is immutable, so tools create those again.
		if release.RoleOf(m) == release.None || m.Key.Kind == "Job" || m.Key.Kind == release.Pod {
			continue
		}
		result, err := dryRun(ctx, client, m, previous[m.Key], change)
		switch {
		case err == nil:
			change.DryRun[m.Key] = result
		case apierrors.IsNotFound(err) || lacksRights(err):
		case apierrors.ReasonForError(err) != metav1.StatusReasonUnknown || apierrors.IsBadRequest(err) || isDenial(err):
			refusals = append(refusals, fmt.Sprintf("the API server refuses a dry run of %s: %v", m.Key, err))
		default:
			return nil, fmt.Errorf("dry run of %s: %w", m.Key, err)
		}
	}
	return refusals, nil
}

// lacksRights distinguishes the authorizer's refusal from that of admission.
func lacksRights(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot ") && strings.Contains(err.Error(), "User ")
}

// isDenial reports whether a webhook has refused a request without a reason.
func isDenial(err error) bool { return strings.Contains(err.Error(), "denied the request") }

func dryRun(ctx context.Context, client dynamic.Interface, m, previous file.Manifest, change *analysis.Change) (file.Manifest, error) {
	written := m
	if m.Stored != nil {
		written.Content, previous.Content = m.Stored, previous.Stored
	}
	o := &unstructured.Unstructured{}
	if err := o.UnmarshalJSON(release.Marshal(written.Content)); err != nil {
		return m, err
	}
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	objects := client.Resource(resource).Namespace(m.Key.Namespace)
	stored, err := objects.Get(ctx, o.GetName(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		o.SetResourceVersion("")
		stored, err = objects.Create(ctx, o, metav1.CreateOptions{DryRun: dryRunAll})
	case err == nil:
		stored, err = update(ctx, objects, change.Update(written, stored.Object, previous.Content))
	}
	if err != nil {
		return m, err
	}
	if m.Stored != nil {
		return release.CopyOf(m, stored.Object)
	}
	return release.Reduce(m.Key, stored.Object), nil
}

// update sends the request that the object's tool would send.
func update(ctx context.Context, objects dynamic.ResourceInterface, u *release.Update) (*unstructured.Unstructured, error) {
	live := unstructured.Unstructured{Object: u.Live}
	// The output of `kubectl get` has these fields, and they may be outdated.
	for _, field := range []string{"resourceVersion", "uid", "creationTimestamp", "generation", "managedFields"} {
		unstructured.RemoveNestedField(u.Manifest, "metadata", field)
	}
	if u.Manager != "" {
		options := metav1.PatchOptions{DryRun: dryRunAll, FieldManager: u.Manager, Force: new(true)}
		return objects.Patch(ctx, live.GetName(), types.ApplyPatchType, release.Marshal(u.Manifest), options)
	}
	if u.Replaces() {
		replacement := &unstructured.Unstructured{Object: u.Manifest}
		replacement.SetResourceVersion(live.GetResourceVersion())
		return objects.Update(ctx, replacement, metav1.UpdateOptions{DryRun: dryRunAll})
	}
	kind, patch, err := clientSidePatch(u)
	if err != nil {
		return nil, err
	}
	return objects.Patch(ctx, live.GetName(), kind, patch, metav1.PatchOptions{DryRun: dryRunAll})
}

func clientSidePatch(u *release.Update) (types.PatchType, []byte, error) {
	original, modified := u.Original, u.Manifest
	if original == nil { // the field managers stand for the earlier manifest
		result, err := u.Result()
		if err != nil {
			return "", nil, err
		}
		original, modified = u.Live, result
	}
	typed, err := scheme.Scheme.New((&unstructured.Unstructured{Object: u.Live}).GroupVersionKind())
	switch isCustom := err != nil; {
	case isCustom && u.Original == nil:
		patch, err := jsonpatch.CreateMergePatch(release.Marshal(original), release.Marshal(modified))
		return types.MergePatchType, patch, err
	case isCustom:
		patch, err := u.MergePatch()
		return types.MergePatchType, patch, err
	}
	strategy, err := strategicpatch.NewPatchMetaFromStruct(typed)
	if err != nil {
		return "", nil, err
	}
	patch, err := strategicpatch.CreateThreeWayMergePatch(release.Marshal(original), release.Marshal(modified), release.Marshal(u.Live), strategy, true)
	return types.StrategicMergePatchType, patch, err
}
