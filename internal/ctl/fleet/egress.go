package fleet

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/api/egress"
)

// EgressGateways lists the EgressGateways of all namespaces. A cluster without their CRD has none.
func (f *Fleet) EgressGateways(ctx context.Context) ([]egress.EgressGateway, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := f.clients.EgressGateways("").List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, withRBACHint(fmt.Errorf("list EgressGateways: %w", err))
	}
	return list.Items, nil
}
