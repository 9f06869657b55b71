// Package defaulttiers is the controller loop that creates the built-in Tiers.
package defaulttiers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// tiers have Calico's names, orders and default actions. Kubernetes NetworkPolicies are in "default".
// ClusterNetworkPolicies of the tiers Admin and Baseline are in the other two.
var tiers = []struct {
	name   string
	order  float64
	action v3.TierAction
}{
	{"kube-admin", 1000, "Pass"},
	{"default", 1000000, "Deny"},
	{"kube-baseline", 10000000, "Pass"},
}

// Loop creates missing built-in Tiers once per leadership term. The leader is not ready until that has succeeded.
var Loop controller.LoopFunc = func(t *controller.Term) error {
	c := &creator{
		log: t.Log, client: kubeapi.NewResource[v3.Tier, v3.TierList](t.Clients.V3, "tiers", ""),
		failure: errors.New("the built-in Tiers have not been created yet"),
	}
	t.AddReadyCheck(c.problem)
	t.GoAfterSync((&reconcile.Loop{Name: "default tiers", Log: t.Log, Apply: c.apply, Resync: 24 * time.Hour, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init())
	return nil
}

type creator struct {
	log    *slog.Logger
	client kubeapi.Resource[*v3.Tier, *v3.TierList]

	mu      sync.Mutex
	failure error // nil once all tiers exist
}

func (c *creator) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

func (c *creator) apply(ctx context.Context, _ bool) error {
	if c.problem() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	var errs []error
	for _, t := range tiers {
		_, err := c.client.Create(ctx, &v3.Tier{
			APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindTier,
			Name: t.name,
			Spec: v3.TierSpec{Order: &t.order, DefaultAction: &t.action},
		}, metav1.CreateOptions{})
		switch {
		case err == nil:
			c.log.Info("tier created", "tier", t.name, "order", t.order)
		case !apierrors.IsAlreadyExists(err):
			errs = append(errs, fmt.Errorf("create Tier %s: %w", t.name, err))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = errors.Join(errs...)
	return c.failure
}
