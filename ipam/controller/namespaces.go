package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// namespaceRetry is the interval at which a Service without a pool for its namespace is checked again. The controller
// does not watch Namespaces.
const namespaceRetry = 30 * time.Second

// errNotSelected is returned when no pool selects a Service's namespace.
var errNotSelected = errors.New("no IPPool selects the namespace")

func restricted(p *model.Pool) bool {
	return p.NamespaceSelector != nil && p.NamespaceSelector.String() != "all()"
}

// forNamespace returns w without the pools whose namespaceSelector excludes the namespace. As in MetalLB, the pools that
// select the namespace come before those without a selector. The Namespace is read only if a pool has a selector.
func (a *assigner) forNamespace(ctx context.Context, w missingAddr, namespace string) (missingAddr, error) {
	if !w.selected || !slices.ContainsFunc(w.pools, restricted) {
		return w, nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	object, err := a.core.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	if err != nil {
		return w, fmt.Errorf("cannot read Namespace %s for the namespaceSelector of an IPPool: %w", namespace, err)
	}
	var excluded []string
	var selecting, general []*model.Pool
	for _, p := range w.pools {
		switch {
		case !restricted(p):
			general = append(general, p)
		case p.NamespaceSelector.Matches(object.Labels):
			selecting = append(selecting, p)
		default:
			excluded = append(excluded, fmt.Sprintf("%s has .spec.namespaceSelector %q", p.Name, p.NamespaceSelector))
		}
	}
	w.pools = slices.Concat(selecting, general)
	if len(w.pools) == 0 {
		return w, fmt.Errorf("%w %s for %s addresses: %s; label the namespace, or add a pool", errNotSelected, namespace, w.family, strings.Join(excluded, ", "))
	}
	return w, nil
}
