package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/transfer"
)

// Calico's API server serves projectcalico.org/v3 until it is stopped. The trial therefore installs Causeway's CRDs with
// a second version, and serves only that one. Admission policies and webhooks for v3 still apply to it, by their
// default matchPolicy Equivalent.
var trialVersion = schema.GroupVersion{Group: v3.GroupName, Version: "v3alpha1"}

// validate stops changes of Calico's configuration, and proves that the API server admits each copy. It is the last
// step after which a node can return to Calico.
func (f *finisher) validate(ctx context.Context) error {
	f.printf("Validating the copies with the API server.")
	if err := withGuard(ctx, holdGuard, f.apply); err != nil {
		return err
	}
	if err := f.awaitGuard(ctx, holdGuard, "waiting for the admission policy "+holdGuard); err != nil {
		return err
	}
	var report *check.Report
	err := f.retrier.Retry(ctx, func() (err error) { report, err = check.Objects(ctx, f.api, f.calico); return err })
	if err != nil {
		return err
	}
	if report.Blocked() {
		report.Print(f.cfg.Out)
		return errors.New("objects have changed since the check, and block the takeover; nothing was stopped")
	}
	err = f.tryCopies(ctx)
	if ctx.Err() != nil {
		cleanup, cancel := cleanupContext(ctx)
		defer cancel()
		return errors.Join(err, f.removeTrial(cleanup))
	}
	return errors.Join(err, f.removeTrial(ctx))
}

// cleanupContext returns a context for undoing a step, also after an interruption.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
}

func (f *finisher) tryCopies(ctx context.Context) error {
	if err := f.removeTrial(ctx); err != nil {
		return err
	}
	crds, err := f.ownCRDs()
	if err != nil {
		return err
	}
	for _, crd := range crds {
		toTrial(crd)
		err := f.retrier.Retry(ctx, func() error { return f.createTrial(ctx, crd) })
		if err != nil {
			return fmt.Errorf("create the CRD %s for a dry run: %w", crd.GetName(), err)
		}
	}
	if err := f.awaitServed(ctx, crds, trialVersion); err != nil {
		return err
	}
	var refusals []string
	err = f.retrier.Retry(ctx, func() (err error) {
		refusals, err = transfer.New(f.client, f.calico).DryRun(ctx, trialVersion, func() error { return f.renewIfDue(ctx) })
		return err
	})
	if err != nil || len(refusals) == 0 {
		return err
	}
	for _, refusal := range refusals {
		f.printf("  %s", refusal)
	}
	return errors.New("the API server refuses these copies, so nothing was stopped; correct or delete the objects in Calico")
}

// toTrial changes a CRD with one version, so that it serves only trialVersion.
func toTrial(crd *unstructured.Unstructured) {
	spec := crd.Object["spec"].(map[string]any)
	own := spec["versions"].([]any)[0].(map[string]any)
	trial := runtime.DeepCopyJSON(own)
	own["served"] = false
	trial["name"] = trialVersion.Version
	trial["storage"] = false
	spec["versions"] = []any{own, trial}
	crd.SetLabels(map[string]string{takeover.TrialLabel: "true"})
}

// createTrial never changes another CRD, because removeTrial would then delete its objects.
func (f *finisher) createTrial(ctx context.Context, crd *unstructured.Unstructured) error {
	present, err := f.client.Get(ctx, calicov1.CRDs, crd.GetName())
	if err != nil || present.GetLabels()[takeover.TrialLabel] != "" {
		return err
	}
	_, err = f.dynamic.Resource(calicov1.CRDs).Create(ctx, crd, metav1.CreateOptions{})
	return err
}

// removeTrial deletes the CRDs of a trial, also those of a command that has crashed, and waits until they are gone.
func (r *Rollout) removeTrial(ctx context.Context) error {
	crds := r.dynamic.Resource(calicov1.CRDs)
	labelled := metav1.ListOptions{LabelSelector: takeover.TrialLabel}
	return r.retrier.Wait(ctx, r.cfg.Timeout, func() (string, error) {
		left, err := crds.List(ctx, labelled)
		if err != nil || len(left.Items) == 0 {
			return "", err
		}
		return "waiting for the deletion of the dry run's CRDs", crds.DeleteCollection(ctx, metav1.DeleteOptions{}, labelled)
	})
}
