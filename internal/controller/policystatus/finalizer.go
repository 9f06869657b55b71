package policystatus

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// tierFinalizer delays the deletion of a Tier that still has policies. Calico uses the same name.
const tierFinalizer = "projectcalico.org/tier-controller"

// reconcileFinalizer adds the finalizer to a Tier, and removes it once a terminating Tier has no policies. A policy
// without its Tier would stop being enforced. Built-in tiers get no finalizer, because they work without an object.
// If wrote is true, the watch event for the patch queues the Tier again.
func (e *checker) reconcileFinalizer(ctx context.Context, o *checkedObject) (wrote bool, err error) {
	has := slices.Contains(o.Finalizers, tierFinalizer)
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if o.DeletionTimestamp == nil {
		if has || slices.Contains(builtin, o.Name) {
			return false, nil
		}
		return true, e.patchFinalizers(ctx, o, append(slices.Clone(o.Finalizers), tierFinalizer))
	}
	if !has {
		return false, nil
	}
	in := e.policiesOf(o.Name)
	if len(in) == 0 { // the caches may be stale
		if in, err = e.readPoliciesOf(ctx, o.Name); err != nil {
			return false, err
		}
	}
	if len(in) == 0 {
		return true, e.patchFinalizers(ctx, o, slices.DeleteFunc(slices.Clone(o.Finalizers), func(f string) bool { return f == tierFinalizer }))
	}
	some := in[:min(len(in), 5)]
	e.term.Event(corev1.ObjectReference{APIVersion: o.apiVersion, Kind: o.kind, Name: o.Name, UID: o.UID, ResourceVersion: o.ResourceVersion},
		corev1.EventTypeWarning, "TierInUse", "Delete",
		fmt.Sprintf("The tier is being deleted, but remains active while it has policies: delete or move %d, such as %s", len(in), strings.Join(some, ", ")))
	return false, nil
}

func (e *checker) patchFinalizers(ctx context.Context, o *checkedObject, finalizers []string) error {
	data, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": o.ResourceVersion, "uid": o.UID, "finalizers": finalizers}})
	if err != nil {
		return err
	}
	err = e.term.Clients.V3.Patch(types.MergePatchType).Resource("tiers").Name(o.Name).Body(data).Do(ctx).Error()
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("write Tier %s: %w", o.Name, err)
	}
	return nil
}

// policiesOf returns the sorted keys of the cached policies in a tier.
func (e *checker) policiesOf(tier string) []string {
	var out []string
	for _, i := range e.informers {
		for _, p := range controller.Objects[*checkedObject](i) {
			if p.tier == tier {
				out = append(out, p.key.String())
			}
		}
	}
	slices.Sort(out)
	return out
}

// readPoliciesOf lists the policies in a tier from the API server, bypassing the caches.
func (e *checker) readPoliciesOf(ctx context.Context, tier string) ([]string, error) {
	var out []string
	for _, resource := range []string{"networkpolicies", "globalnetworkpolicies", "stagednetworkpolicies", "stagedglobalnetworkpolicies"} {
		raw, err := e.term.Clients.V3.Get().Resource(resource).DoRaw(ctx)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", resource, err)
		}
		var list struct {
			Items []struct {
				metav1.ObjectMeta `json:"metadata"`
				Spec              v3.PolicyFields `json:"spec"`
			} `json:"items"`
		}
		if err := json.Unmarshal(raw, &list); err != nil {
			return nil, fmt.Errorf("read %s: %w", resource, err)
		}
		for _, p := range list.Items {
			if cmp.Or(p.Spec.Tier, model.TierDefault) == tier {
				out = append(out, resource+" "+path.Join(p.Namespace, p.Name))
			}
		}
	}
	return out, nil
}
