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
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

// serve creates the CRD of a kind, and reports a failure.
func (c *copier) serve(ctx context.Context, kind string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	err := c.createCRD(ctx, c.kinds[kind].Kind)
	c.status.fail(kind, err)
	return 0, err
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
