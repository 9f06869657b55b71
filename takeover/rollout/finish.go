package rollout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/export"
	"github.com/causeway-net/causeway/takeover/removal"
	"github.com/causeway-net/causeway/takeover/transfer"
)

// FinishConfig has the options of Finish. All fields are required.
type FinishConfig struct {
	// Check reports whether Calico's objects block the takeover.
	Check     func(context.Context, *rest.Config) (calico takeover.Calico, blocked bool, err error)
	BackupDir string
	DryRun    bool
	// CalicoV1 selects whether crd.projectcalico.org/v1 keeps working. Empty is CalicoV1Off.
	CalicoV1 string
	// Confirm is called after the plan is printed. Nothing changes unless it returns true.
	Confirm func() bool
}

// finisher runs one `takeover finish`.
type finisher struct {
	*Rollout
	FinishConfig
	client *detect.Client

	keepV1  bool   // crd.projectcalico.org/v1 keeps working
	writers string // the tools that write it
	pruned  bool   // it has only originals
	secrets secretsPlan
}

var errNotConfirmed = errors.New("not confirmed, so nothing was changed; type yes, or add --yes")

// Finish removes Calico, and moves the agents from Calico's CRDs to Causeway's. It cannot be undone.
func (r *Rollout) Finish(ctx context.Context, c FinishConfig) error {
	if !slices.Contains([]string{"", CalicoV1Auto, CalicoV1On, CalicoV1Off}, c.CalicoV1) {
		return fmt.Errorf("--calico-v1=%s: use true, false or auto", c.CalicoV1)
	}
	client, err := detect.NewClient(r.api)
	if err != nil {
		return err
	}
	f := &finisher{Rollout: r, FinishConfig: c, client: client}
	stage, err := r.load(ctx)
	if errors.Is(err, errNotStarted) {
		return f.refinish(ctx, err)
	}
	if err != nil {
		return err
	}
	if stage == takeover.Open {
		if err := f.requireFinishable(ctx); err != nil {
			return err
		}
	}
	if err := f.chooseV1(ctx); err != nil {
		return err
	}
	if err := f.printPlan(ctx, stage); err != nil || c.DryRun {
		return err
	}
	if stage == takeover.Open && !c.Confirm() {
		return errNotConfirmed
	}
	return r.locked(ctx, "finish", func() error { return f.run(ctx) })
}

func (f *finisher) run(ctx context.Context) error {
	var stage takeover.Stage
	if err := f.retrier.Retry(ctx, func() (err error) { stage, err = f.load(ctx); return err }); err != nil {
		return err
	}
	var steps []func(context.Context) error
	switch stage {
	case takeover.Open:
		steps = append(steps, f.backup, f.validate, f.close)
		fallthrough
	case takeover.Finishing:
		steps = append(steps, f.saveChoice, f.stopCalico, f.moveObjects)
		fallthrough
	default:
		steps = append(steps, f.saveChoice, f.linkOriginals, f.awaitSwitch, f.installNormal, f.setCopier, f.backup, f.deleteCalico, f.deleteRecords, f.awaitCopying)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			cleanup, cancel := cleanupContext(ctx)
			err = errors.Join(err, withGuard(cleanup, holdGuard, f.remove)) // users must be able to correct their objects
			cancel()
			return fmt.Errorf("%w\nThe takeover is not finished. Run %s again to resume", err, f.hint("finish"))
		}
	}
	f.printf("The takeover is finished. %s", installerAdvice[f.calico.Installer])
	if f.keepV1 {
		f.printf("Keep the remaining CRDs of %s. `kubectl get ippools` selects that group; `kubectl get ippools.projectcalico.org` shows all pools.", convert.Stored.Group)
	}
	if f.calico.AtLeast(32) {
		f.printf("Keep the CRD clusternetworkpolicies.policy.networking.k8s.io if you use such policies. Calico's manifests include it.")
	}
	return nil
}

// installerAdvice names what the user must change so that the installer does not try to reinstall Calico.
var installerAdvice = map[takeover.Installer]string{
	takeover.Manifest:  "Remove Calico's manifest from your deployment tools.",
	takeover.Operator:  "Uninstall the operator's Helm chart, or delete its manifest.",
	takeover.Kubespray: "Set kube_network_plugin to cni in Kubespray's inventory.",
	takeover.RKE2:      "Set `cni: none` in the configuration of RKE2's servers, or `cni: [multus, none]` to keep its Multus. Then run `takeover finish --calico-v1=false`, unless other tools write crd.projectcalico.org/v1.",
	takeover.KOps:      "Set spec.networking to `cni: {}` in kOps. That removes its firewall rules for IPIP and BGP, so add your own first.",
}

func (f *finisher) requireFinishable(ctx context.Context) error {
	if err := f.requireAllTaken(ctx); err != nil {
		return err
	}
	calico, blocked, err := f.check(ctx)
	switch {
	case err != nil:
		return err
	case blocked:
		return errors.New("the check has found blockers; resolve them first")
	case !sameSettings(calico, f.calico):
		return fmt.Errorf("calico-node's settings have changed since the start; run %s again, so that the agents use them", f.hint("start"))
	}
	return nil
}

// check checks the cluster, or only Calico's objects if calico-node was deleted before the end of the takeover.
func (f *finisher) check(ctx context.Context) (calico takeover.Calico, blocked bool, err error) {
	_, err = f.core.AppsV1().DaemonSets(f.calico.Namespace).Get(ctx, f.calico.DaemonSet, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return f.Check(ctx, f.api)
	}
	f.printf("The DaemonSet %s no longer exists. Checking Calico's objects with its last settings.", f.calico.DaemonSet)
	report, err := check.Objects(ctx, f.api, f.calico)
	if err != nil {
		return calico, false, err
	}
	report.Print(f.cfg.Out)
	return f.calico, report.Blocked(), nil
}

func sameSettings(a, b takeover.Calico) bool {
	return fmt.Sprint(a.Env, a.NoBGP, a.CNI) == fmt.Sprint(b.Env, b.NoBGP, b.CNI)
}

func (f *finisher) requireAllTaken(ctx context.Context) error {
	nodes, err := f.observeNodes(ctx)
	if left := names(nodes, func(n Node) bool { return !n.Taken() || !n.Status.Healthy }); err == nil && left != "" {
		return fmt.Errorf("these nodes are not taken and healthy: %s; see %s", left, f.hint("status"))
	}
	return err
}

func (f *finisher) printPlan(ctx context.Context, stage takeover.Stage) error {
	if stage != takeover.Open {
		f.printf("Resuming at the stage %s.", stage)
		f.printSecrets()
		return nil
	}
	objects, err := transfer.Read(ctx, f.client, f.calico)
	if err != nil {
		return err
	}
	f.printf("Finishing cannot be undone: afterwards no node can return to Calico. It will:")
	f.printf("  save Calico's objects and its installation to a file in %s", f.BackupDir)
	f.printf("  validate %s with the API server, and refuse changes of them until they are copied to projectcalico.org/v3", plural.Count(len(objects), "object", "objects"))
	f.printf("  restart each agent twice, and no other pod")
	_, err = f.printRemoval(ctx)
	return err
}

// printRemoval prints the plan for Calico's installation, and returns the number of objects to delete.
func (f *finisher) printRemoval(ctx context.Context) (int, error) {
	installation, err := removal.Find(ctx, f.client, f.calico)
	if err != nil {
		return 0, err
	}
	f.printf("  refuse later installations of Calico, by the admission policies %s and %s", reinstallGuard, ownCRDsGuard)
	f.printV1()
	f.printSecrets()
	if installation = slices.DeleteFunc(installation, f.stays); len(installation) == 0 {
		return 0, nil
	}
	f.printf("  delete:")
	crds := 0
	for _, o := range installation {
		if o.GetKind() == crdKind {
			crds++
		} else {
			f.printf("    %s", o)
		}
	}
	if crds > 0 {
		f.printf("    %s of %s, with their objects", plural.Count(crds, "CRD", "CRDs"), convert.Stored.Group)
	}
	return len(installation), nil
}

// backup writes Calico's objects and installation to a new file. It runs before the first change, and again before the
// deletion of the CRDs.
func (f *finisher) backup(ctx context.Context) error {
	var objects []*unstructured.Unstructured
	err := f.retrier.Retry(ctx, func() error {
		installation, err := removal.Find(ctx, f.client, f.calico)
		if err != nil {
			return err
		}
		stored, err := export.Read(ctx, f.api)
		objects = nil
		for _, o := range installation {
			objects = append(objects, o.Unstructured)
		}
		objects = append(objects, stored...)
		return err
	})
	if err != nil || len(objects) == 0 {
		return err
	}
	path := filepath.Join(f.BackupDir, "calico-backup-"+time.Now().UTC().Format("20060102-150405.000")+".yaml")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = errors.Join(export.WriteYAML(file, objects), file.Sync(), file.Close())
	}
	if err != nil {
		return fmt.Errorf("save Calico's objects: %w; choose another directory with --backup-dir", err)
	}
	f.printf("Saved %s to %s.", plural.Count(len(objects), "object", "objects"), path)
	return nil
}

// close ends the stage Open. The nodes are checked again, now under the lock.
func (f *finisher) close(ctx context.Context) error {
	if err := f.retrier.Retry(ctx, func() error { return f.requireAllTaken(ctx) }); err != nil {
		return err
	}
	return f.setStage(ctx, takeover.Finishing)
}

func (f *finisher) setStage(ctx context.Context, stage takeover.Stage) error {
	configMaps := f.core.CoreV1().ConfigMaps(f.cfg.Namespace)
	return f.retrier.Retry(ctx, func() error {
		if err := f.renew(ctx); err != nil {
			return err
		}
		cm, err := configMaps.Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
		if err != nil {
			return err
		}
		cm.Data[takeover.StateKey] = takeover.State{Stage: stage, Calico: f.calico}.Data()[takeover.StateKey]
		_, err = configMaps.Update(ctx, cm, metav1.UpdateOptions{})
		return err
	})
}

// awaitSwitch waits until each agent has restarted with Causeway's CRDs and has its BGP sessions back. A second restart
// before that would make the peers drop the node's routes (RFC 4724, section 4.2).
func (f *finisher) awaitSwitch(ctx context.Context) error {
	var installed InstallConfig
	if err := f.retrier.Retry(ctx, func() (err error) { installed, err = f.installed(ctx); return err }); err != nil || !installed.Takeover {
		return err
	}
	f.printf("Waiting for the agents to use Causeway's CRDs.")
	return f.retrier.WaitForProgress(ctx, f.cfg.Timeout, func() (string, int, error) {
		nodes, err := f.observeNodes(ctx)
		total := len(nodes)
		// Nodes that are not Ready count too: their agents may still be reading Calico's CRDs.
		nodes = slices.DeleteFunc(nodes, func(n Node) bool { return n.Status.Step == takeover.StepFinished && n.Status.Healthy })
		if err != nil || len(nodes) == 0 {
			return "", total, err
		}
		done := total - len(nodes)
		return fmt.Sprintf("%d of %d agents have switched; %s: %s", done, total, nodes[0].Name, nodes[0].describe()), done, nil
	})
}

// installNormal removes the flag --takeover from the agents and the controller.
func (f *finisher) installNormal(ctx context.Context) error {
	var c InstallConfig
	if err := f.retrier.Retry(ctx, func() (err error) { c, err = f.installed(ctx); return err }); err != nil {
		return err
	}
	switch {
	case c.External && c.Takeover:
		return fmt.Errorf("the agents use Causeway's CRDs now. In the tool that installed them, set the values calicoV1.enabled=%t, takeover.enabled=false and agent.podAnnotations=true", f.keepV1)
	case c.External:
		return f.awaitDaemonSet(ctx, f.cfg.Namespace, agentName, nil)
	}
	f.printf("Applying Causeway's normal manifest.")
	c.Takeover = false
	return f.applyManifest(ctx, c)
}

// deleteRecords removes the labels and annotations of the Nodes, and then the ConfigMap.
func (f *finisher) deleteRecords(ctx context.Context) error {
	var nodes []Node
	if err := f.retrier.Retry(ctx, func() (err error) { nodes, err = f.nodes(ctx); return err }); err != nil {
		return err
	}
	patch := map[string]any{"labels": map[string]any{takeover.Label: nil}, "annotations": map[string]any{takeover.StatusAnnotation: nil}}
	for _, n := range nodes {
		if err := f.retrier.Retry(ctx, func() error { return admin.IgnoreNotFound(f.patchNode(ctx, n.Name, patch)) }); err != nil {
			return err
		}
	}
	return f.retrier.Retry(ctx, func() error {
		return admin.IgnoreNotFound(f.core.CoreV1().ConfigMaps(f.cfg.Namespace).Delete(ctx, takeover.ConfigMap, metav1.DeleteOptions{}))
	})
}
