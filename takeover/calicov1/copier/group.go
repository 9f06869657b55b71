package copier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/kubeapi"
	"github.com/causeway-net/causeway/internal/takeover/convert"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

const apiService = calicov1.APIService

// serve creates the CRD of a kind, or for the key apiService lowers the group's priority.
func (c *copier) serve(ctx context.Context, key string) (again time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if key == apiService {
		if again, err = time.Minute, c.lowerPriority(ctx); apierrors.IsNotFound(err) { // the CRD is not created yet
			return time.Second, nil
		}
	} else {
		err = c.createCRD(ctx, c.kinds[key].Kind)
	}
	c.status.fail(key, err)
	return again, err
}

// createCRD creates a missing CRD with the schema of Causeway's. Calico's own CRDs may replace it.
func (c *copier) createCRD(ctx context.Context, k convert.Kind) error {
	if _, err := c.client.Metadata.Resource(calicov1.CRDs).Get(ctx, calicov1.CRDName(k), metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		return err
	}
	text, err := deploy.CRDs.ReadFile("crds/" + v3.SchemeGroupVersion.Group + "_" + k.Resource + ".yaml")
	var own struct {
		Spec struct {
			Scope    string
			Versions []struct{ Schema map[string]any }
		}
	}
	if err := errors.Join(err, yaml.Unmarshal(text, &own)); err != nil {
		return err
	}
	crd := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{
		"group": convert.Stored.Group, "scope": own.Spec.Scope,
		"names":    map[string]any{"kind": k.CalicoKind, "plural": k.CalicoResource, "singular": strings.ToLower(k.CalicoKind)},
		"versions": []any{map[string]any{"name": convert.Stored.Version, "served": true, "storage": true, "schema": own.Spec.Versions[0].Schema}},
	}}}
	crd.SetGroupVersionKind(calicov1.CRDs.GroupVersion().WithKind("CustomResourceDefinition"))
	crd.SetName(calicov1.CRDName(k))
	if _, err = c.client.Dynamic.Resource(calicov1.CRDs).Create(ctx, crd, metav1.CreateOptions{FieldManager: calicov1.Name}); err != nil {
		return fmt.Errorf("create the CRD %s: %w", crd.GetName(), err)
	}
	c.log.Info("CRD created", "name", crd.GetName())
	return nil
}

// lowerPriority makes `kubectl get ippools` select projectcalico.org/v3, which has all objects. Groups of CRDs have the
// priority 1000, and equal ones are sorted by name. The API server would restore an APIService that has its label, and
// does not delete one without it. The garbage collector does that, with the CRD.
func (c *copier) lowerPriority(ctx context.Context) error {
	owner, err := c.client.Metadata.Resource(calicov1.CRDs).Get(ctx, "ippools."+convert.Stored.Group, metav1.GetOptions{})
	if err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"spec": {"groupPriorityMinimum": 999}, "metadata": {"labels": {"kube-aggregator.kubernetes.io/automanaged": null},
		"ownerReferences": [{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "name": %q, "uid": %q}]}}`, owner.Name, owner.UID)
	_, err = c.client.Dynamic.Resource(calicov1.APIServices).Patch(ctx, apiService, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
