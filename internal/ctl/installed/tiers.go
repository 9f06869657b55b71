package installed

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// terminatingTiers reports each Tier whose deletion waits for its policies.
func (r *reader) terminatingTiers(ctx context.Context) []model.Problem {
	if r.err != nil {
		return nil
	}
	list, err := r.client.Resource(v3.SchemeGroupVersion.WithResource("tiers")).List(ctx, metav1.ListOptions{})
	if err != nil {
		r.note(err)
		return nil
	}
	var out []model.Problem
	for _, tier := range list.Items {
		if tier.GetDeletionTimestamp() == nil {
			continue
		}
		out = append(out, model.Problem{
			Object: model.Object{Kind: v3.KindTier, Name: tier.GetName()},
			Message: "is being deleted, and stays active until its last policy is gone; " +
				"to keep the policies, move them to a new tier with the same spec",
		})
	}
	return out
}
