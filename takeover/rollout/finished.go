package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

func (r *Rollout) hasGuard(ctx context.Context, name string) (bool, error) {
	_, err := r.core.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Get(ctx, name, metav1.GetOptions{})
	return err == nil, admin.IgnoreNotFound(err)
}

// isFinished reports whether a takeover has ended in this cluster.
func (r *Rollout) isFinished(ctx context.Context) (bool, error) {
	if guarded, err := r.hasGuard(ctx, reinstallGuard); !guarded {
		return false, err
	}
	_, err := r.core.CoreV1().ConfigMaps(r.cfg.Namespace).Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	return apierrors.IsNotFound(err), admin.IgnoreNotFound(err)
}

// refinish is `takeover finish` after the end of a takeover. It updates the guards, applies CalicoV1, and deletes the parts
// of Calico that have returned. In any other cluster it returns notStarted.
func (f *finisher) refinish(ctx context.Context, notStarted error) error {
	if finished, err := f.isFinished(ctx); !finished {
		return cmp.Or(err, notStarted)
	}
	if c, err := f.installed(ctx); err != nil || c.Takeover { // a wrong namespace, or a lost ConfigMap
		return cmp.Or(admin.IgnoreNotFound(err), notStarted)
	}
	f.calico, f.pruned = takeover.Calico{Namespace: "calico-system"}, true
	copier, err := calicov1.ReadReport(ctx, f.core, f.cfg.Namespace)
	if err != nil {
		return err
	}
	stored, err := calicov1.ReadStored(ctx, f.client, f.calico)
	if err != nil {
		return err
	}
	if f.CalicoV1 == CalicoV1Auto && !copier.Installed && len(stored.Writers) > 0 {
		return fmt.Errorf("%s has objects that are not applied; add --calico-v1 to apply them, or --calico-v1=false to delete them", convert.Stored)
	}
	f.keepV1, f.writers = f.CalicoV1 == CalicoV1On || f.CalicoV1 == CalicoV1Auto && copier.Installed, strings.Join(stored.Writers, ", ")
	if err := f.planSecrets(ctx, stored); err != nil {
		return err
	}
	f.printf("The takeover was finished before. This run will:")
	deletions, err := f.printRemoval(ctx)
	if err != nil || f.DryRun {
		return err
	}
	steps := []func(context.Context) error{f.stopCalico, f.setCopier, f.deleteCalico, f.awaitCopying}
	if deletions > 0 {
		if !f.Confirm() {
			return errNotConfirmed
		}
		steps = slices.Insert(steps, 0, f.backup)
	}
	return f.locked(ctx, "finish", func() error {
		for _, step := range steps {
			if err := step(ctx); err != nil {
				return err
			}
		}
		f.printf("The takeover is finished.")
		return nil
	})
}
