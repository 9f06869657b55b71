package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/transfer"
)

// freezeSettle is the number of polls for which the freeze must be observed. Each API server loads admission policies
// once a second, and a write that was admitted before can still be in progress.
const freezeSettle = 3

// moveObjects copies Calico's objects, and sets the stage Finished. The first copy precedes the freeze, so the freeze
// lasts only for the changes since then.
func (f *finisher) moveObjects(ctx context.Context) error {
	if err := f.installCRDs(ctx); err != nil {
		return err
	}
	if err := f.copyObjects(ctx); err != nil {
		// The agents must be able to write their blocks again.
		thaw, cancel := cleanupContext(ctx)
		defer cancel()
		return errors.Join(err, withGuard(thaw, freezeGuard, f.remove))
	}
	if err := withGuard(ctx, holdGuard, f.remove); err != nil { // the freeze replaces it
		return err
	}
	return f.setStage(ctx, takeover.Finished)
}

// ownCRDs returns Causeway's CRDs of projectcalico.org.
func (f *finisher) ownCRDs() ([]*unstructured.Unstructured, error) {
	objects, err := Render(InstallConfig{Namespace: f.cfg.Namespace})
	return slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() != crdKind || detect.Field(o, "spec", "group") != v3.SchemeGroupVersion.Group
	}), err
}

func (f *finisher) installCRDs(ctx context.Context) error {
	f.printf("Installing Causeway's CRDs.")
	crds, err := f.ownCRDs()
	if err != nil {
		return err
	}
	if err := f.apply(ctx, crds); err != nil {
		return err
	}
	return f.awaitServed(ctx, crds, v3.SchemeGroupVersion)
}

func (f *finisher) awaitServed(ctx context.Context, crds []*unstructured.Unstructured, version schema.GroupVersion) error {
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		for _, crd := range crds {
			served, err := f.client.Serves(ctx, version.WithResource(detect.Field(crd, "spec", "names", "plural")))
			if !served {
				return "waiting for the API server to serve them", err
			}
		}
		return "", nil
	})
}

// copyObjects returns when the originals are frozen and equal to the copies.
func (f *finisher) copyObjects(ctx context.Context) error {
	objects := transfer.New(f.client, f.calico)
	sync := func() (int, error) { return objects.Sync(ctx, func() error { return f.renewIfDue(ctx) }) }
	f.printf("Copying the objects.")
	if err := f.retrier.Retry(ctx, func() error { _, err := sync(); return err }); err != nil {
		return err
	}
	f.printf("Freezing Calico's objects, and comparing the copies.")
	if err := withGuard(ctx, freezeGuard, f.apply); err != nil {
		return err
	}
	if err := f.awaitGuard(ctx, freezeGuard, "waiting for the freeze"); err != nil {
		return err
	}
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		differences, err := sync()
		if err != nil || differences == 0 {
			return "", err
		}
		return fmt.Sprintf("copied %d more changes", differences), nil
	})
}

// awaitGuard waits until a guard has refused writes for freezeSettle polls. It prints pending meanwhile.
func (f *finisher) awaitGuard(ctx context.Context, guard, pending string) error {
	refusals := 0
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		refused, err := f.writeIsRefused(ctx, guard)
		refusals++
		if !refused {
			refusals = 0
		}
		if refusals < freezeSettle {
			return pending, err
		}
		return "", nil
	})
}

// writeIsRefused reports whether a guard refuses a dry run of a write.
func (f *finisher) writeIsRefused(ctx context.Context, guard string) (bool, error) {
	probe := &unstructured.Unstructured{}
	probe.SetGroupVersionKind(convert.Stored.WithKind(v3.KindGlobalNetworkSet))
	probe.SetGenerateName(guard + "-")
	_, err := f.dynamic.Resource(convert.Stored.WithResource("globalnetworksets")).Create(ctx, probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if refusedBy(guard, err) {
		return true, nil
	}
	return false, err
}

func refusedBy(guard string, err error) bool {
	return apierrors.IsInvalid(err) && strings.Contains(err.Error(), "ValidatingAdmissionPolicy '"+guard+"'")
}
