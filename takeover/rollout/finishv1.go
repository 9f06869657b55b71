package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/removal"
)

// The values of FinishConfig.CalicoV1.
const (
	CalicoV1On, CalicoV1Off = "true", "false"
	// CalicoV1Auto keeps an earlier choice. Without one it is on if users' tools write crd.projectcalico.org/v1.
	CalicoV1Auto = "auto"
)

// choiceKey in the takeover's ConfigMap has the choice for a resumed run.
const choiceKey = "calicoV1"

// chooseV1 sets keepV1, writers and secrets.
func (f *finisher) chooseV1(ctx context.Context) error {
	cm, err := f.core.CoreV1().ConfigMaps(f.cfg.Namespace).Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	if err != nil {
		return err
	}
	stored, err := calicov1.ReadStored(ctx, f.client, f.calico)
	if err != nil {
		return err
	}
	copier, err := calicov1.ReadReport(ctx, f.core, f.cfg.Namespace)
	if err != nil {
		return err
	}
	earlier := cm.Data[choiceKey]
	f.writers = strings.Join(stored.Writers, ", ")
	f.keepV1 = f.CalicoV1 == CalicoV1On || f.CalicoV1 == CalicoV1Auto && (copier.Installed || earlier == CalicoV1On || earlier == "" && f.writers != "")
	return f.planSecrets(ctx, stored)
}

func (f *finisher) printV1() {
	switch {
	case f.keepV1 && f.writers != "":
		f.printf("  keep %s working for its writers (%s); --calico-v1=false removes it", convert.Stored, f.writers)
	case f.keepV1:
		f.printf("  keep %s working", convert.Stored)
	case f.writers != "":
		f.printf("  refuse %s, although it has writers (%s); --calico-v1 keeps it working", convert.Stored, f.writers)
		f.printf("    Helm can then neither upgrade nor uninstall a release that has such objects")
	default:
		f.printf("  refuse %s, of which no writer was found; --calico-v1 keeps it working", convert.Stored)
	}
}

func (f *finisher) saveChoice(ctx context.Context) error {
	patch := fmt.Appendf(nil, `{"data":{%q:%q}}`, choiceKey, strconv.FormatBool(f.keepV1))
	return f.retrier.Retry(ctx, func() error {
		_, err := f.core.CoreV1().ConfigMaps(f.cfg.Namespace).Patch(ctx, takeover.ConfigMap, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	})
}

// withOriginals reads Calico's objects and calls action, if crd.projectcalico.org/v1 is kept.
func (f *finisher) withOriginals(ctx context.Context, action func(*calicov1.Stored, context.Context, func() error) error) error {
	if !f.keepV1 {
		return nil
	}
	stored, err := calicov1.ReadStored(ctx, f.client, f.calico)
	if err != nil {
		return err
	}
	return action(stored, ctx, func() error { return f.renewIfDue(ctx) })
}

func (f *finisher) linkOriginals(ctx context.Context) error {
	return f.retrier.Retry(ctx, func() error { return f.withOriginals(ctx, (*calicov1.Stored).Link) })
}

// stays reports whether o is a CRD of the originals.
func (f *finisher) stays(o removal.Object) bool {
	return f.keepV1 && o.GetKind() == crdKind && slices.ContainsFunc(calicov1.Kinds, func(k convert.Kind) bool { return calicov1.CRDName(k) == o.GetName() })
}

func (f *finisher) installedByHelm(ctx context.Context) (bool, error) {
	agents, err := f.core.AppsV1().DaemonSets(f.cfg.Namespace).Get(ctx, agentName, metav1.GetOptions{})
	return err == nil && agents.Annotations["meta.helm.sh/release-name"] != "", err
}

// setCopier installs, upgrades or removes the copier. It only checks the copier of a Helm release.
func (f *finisher) setCopier(ctx context.Context) error {
	var (
		c      InstallConfig
		copier calicov1.Report
		helm   bool
	)
	err := f.retrier.Retry(ctx, func() (err error) {
		helm, err = f.installedByHelm(ctx)
		if err != nil {
			return err
		}
		if c, err = f.installed(ctx); err == nil {
			copier, err = calicov1.ReadReport(ctx, f.core, f.cfg.Namespace)
		}
		return err
	})
	objects, renderErr := c.render(deploy.CalicoV1Manifest)
	switch err = errors.Join(err, renderErr); {
	case err != nil:
	case helm && copier.Installed != f.keepV1:
		err = fmt.Errorf("set the value calicoV1.enabled=%t in Causeway's Helm release, or add --calico-v1=%t", f.keepV1, !f.keepV1)
	case helm:
	case f.keepV1:
		f.printf("Installing %s, which copies the objects of %s.", calicov1.Name, convert.Stored)
		if err = f.grantSecrets(ctx, objects); err == nil {
			err = f.apply(ctx, objects)
		}
	default:
		err = f.remove(ctx, objects)
	}
	if err != nil {
		return err
	}
	return f.awaitCopier(ctx, func(r calicov1.Report) bool { return r.Running })
}

// awaitCopying waits until the copier has no problem of its own.
func (f *finisher) awaitCopying(ctx context.Context) error {
	return f.awaitCopier(ctx, func(r calicov1.Report) bool {
		return r.Running && (len(r.Problems) == 0 || r.Problems[0].Object.Name != calicov1.Name)
	})
}

func (f *finisher) awaitCopier(ctx context.Context, done func(calicov1.Report) bool) error {
	if !f.keepV1 {
		return nil
	}
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		r, err := calicov1.ReadReport(ctx, f.core, f.cfg.Namespace)
		if err != nil || done(r) {
			return "", err
		}
		return "waiting for " + calicov1.Name + "; see `kubectl causeway problems`", nil
	})
}
