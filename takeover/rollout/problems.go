package rollout

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

var storedGroup = model.Object{Kind: "APIGroup", Name: convert.Stored.Group}

// Problems returns the problems that no agent can observe: those of crd.projectcalico.org/v1, and outdated guards.
func Problems(ctx context.Context, api *rest.Config, namespace string) []model.Problem {
	var problems []model.Problem
	r, err := New(api, Config{Namespace: namespace})
	if err == nil {
		problems, err = r.problems(ctx)
	}
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w; apply deploy/operator.yaml again", err)
	}
	if err != nil {
		problems = append(problems, model.Problem{Object: storedGroup, Message: "cannot check whether its objects are applied: " + err.Error()})
	}
	return problems
}

func (r *Rollout) problems(ctx context.Context) ([]model.Problem, error) {
	err := r.core.Get("/apis", convert.Stored.String()).Do(ctx).Error()
	if admin.IgnoreNotFound(err) != nil {
		return nil, err
	}
	served := err == nil
	copier, copierErr := calicov1.ReadReport(ctx, r.core, r.cfg.Namespace)
	finished, err := r.isFinished(ctx)
	problems := copier.Problems
	if err = cmp.Or(copierErr, err); !served && apierrors.IsForbidden(err) {
		return problems, nil // the roles of earlier releases suffice without that group
	} else if err != nil {
		return problems, err
	}
	if served && !copier.Installed {
		remedy := fmt.Sprintf("apply them with %s, or delete them with --calico-v1=false", r.hint("finish --calico-v1"))
		if !finished { // the Lease outlasts the copier; without one the group may be that of a running Calico
			if _, err := r.core.CoordinationV1().Leases(r.cfg.Namespace).Get(ctx, calicov1.Name, metav1.GetOptions{}); err != nil {
				return problems, admin.IgnoreNotFound(err)
			}
			remedy = "apply calico-v1.yaml (Helm: calicoV1.enabled=true), or delete the group's CRDs"
		}
		problems = append(problems, model.Problem{Object: storedGroup, Message: "its objects have no effect; " + remedy})
	}
	if !finished {
		return problems, nil
	}
	current, err := r.hasGuard(ctx, ownCRDsGuard)
	if err == nil && !current {
		problems = append(problems, model.Problem{
			Object:  model.Object{Kind: "ValidatingAdmissionPolicy", Name: ownCRDsGuard},
			Message: fmt.Sprintf("it is missing, so Calico's files can overwrite Causeway's CRDs; run %s again", r.hint("finish")),
		})
	}
	return problems, err
}
