package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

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
		thaw, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		return errors.Join(err, withGuard(thaw, freezeGuard, f.remove))
	}
	return f.setStage(ctx, takeover.Finished)
}

func (f *finisher) installCRDs(ctx context.Context) error {
	f.printf("Installing Causeway's CRDs.")
	objects, err := Render(InstallConfig{Namespace: f.cfg.Namespace})
	if err != nil {
		return err
	}
	crds := slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() != crdKind || detect.Field(o, "spec", "group") != v3.SchemeGroupVersion.Group
	})
	if err := f.apply(ctx, crds); err != nil {
		return err
	}
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		for _, crd := range crds {
			served, err := f.client.Serves(ctx, v3.SchemeGroupVersion.WithResource(detect.Field(crd, "spec", "names", "plural")))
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
	frozen := 0
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		refused, err := f.writeIsRefused(ctx)
		if frozen++; !refused {
			frozen = 0
		}
		if frozen < freezeSettle {
			return "waiting for the freeze", err
		}
		differences, err := sync()
		if err != nil || differences == 0 {
			return "", err
		}
		return fmt.Sprintf("copied %d more changes", differences), nil
	})
}

// writeIsRefused reports whether the freeze refuses a dry run of a write.
func (f *finisher) writeIsRefused(ctx context.Context) (bool, error) {
	probe := &unstructured.Unstructured{}
	probe.SetGroupVersionKind(convert.Stored.WithKind(v3.KindGlobalNetworkSet))
	probe.SetGenerateName(freezeGuard + "-")
	_, err := f.dynamic.Resource(convert.Stored.WithResource("globalnetworksets")).Create(ctx, probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if refusedBy(freezeGuard, err) {
		return true, nil
	}
	return false, err
}

func refusedBy(guard string, err error) bool {
	return apierrors.IsInvalid(err) && strings.Contains(err.Error(), "ValidatingAdmissionPolicy '"+guard+"'")
}
