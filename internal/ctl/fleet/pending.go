package fleet

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/ctl/pending"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// WhyPending returns why a LoadBalancer Service has no address. It returns nil for any other Service, and for one that
// does not exist.
func (f *Fleet) WhyPending(ctx context.Context, namespace, name string) ([]pending.Reason, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	core := f.clients.Core.CoreV1()
	svc, err := core.Services(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, withRBACHint(fmt.Errorf("get the Service: %w", err))
	case !pending.Is(svc):
		return nil, nil
	}
	pools, err := kubeapi.NewResource[v3.IPPool, v3.IPPoolList](f.clients.V3, "ippools", "").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, withRBACHint(fmt.Errorf("list IPPools: %w", err))
	}
	configs, err := kubeapi.NewResource[v3.KubeControllersConfiguration, v3.KubeControllersConfigurationList](f.clients.V3, "kubecontrollersconfigurations", "").
		List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, withRBACHint(fmt.Errorf("list KubeControllersConfigurations: %w", err))
	}
	blocks, err := f.Blocks(ctx)
	if err != nil {
		return nil, withRBACHint(err)
	}
	events, err := core.Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(svc.UID)})
	if err != nil {
		return nil, withRBACHint(fmt.Errorf("list the Service's events: %w", err))
	}
	return pending.Explain(pending.Input{Service: svc, Pools: pools.Items, Configs: configs.Items, Blocks: blocks, Events: events.Items}), nil
}
