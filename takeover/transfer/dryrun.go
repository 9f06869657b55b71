package transfer

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/model"
)

// DryRun sends each copy as a dry run to a version of Causeway's CRDs. It returns the API server's refusals, each with
// its object. allowed is as in Sync.
func (t *Transfer) DryRun(ctx context.Context, version schema.GroupVersion, allowed func() error) (refusals []string, err error) {
	objects, err := Read(ctx, t.client, t.calico)
	if err != nil {
		return nil, err
	}
	refusals = make([]string, len(objects))
	var requests []func() error
	for i, o := range objects {
		kind := convert.Kinds[slices.IndexFunc(convert.Kinds, func(k convert.Kind) bool { return k.Kind == o.GetKind() })]
		api := t.client.Dynamic.Resource(version.WithResource(kind.Resource)).Namespace(o.GetNamespace())
		options := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldManager: fieldManager, FieldValidation: validationOf(o)}
		o.SetAPIVersion(version.String())
		requests = append(requests, func() error {
			_, err := api.Create(ctx, o.Unstructured, options)
			switch {
			case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause): // Sync omits the object
			case apierrors.IsInvalid(err), apierrors.IsBadRequest(err), apierrors.IsForbidden(err):
				refusals[i] = fmt.Sprintf("%s: %v", model.Object{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()}, err)
			default:
				return err
			}
			return nil
		})
	}
	err = runAll(requests, allowed)
	return slices.DeleteFunc(refusals, func(text string) bool { return text == "" }), err
}
