package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// StartConfig has the options of Start. Only Check is required.
type StartConfig struct {
	// Check describes the Calico installation, and reports whether something blocks the takeover.
	Check func(context.Context, *rest.Config) (calico takeover.Calico, blocked bool, err error)
	// Version is causewayctl's. A release's version is the tag of the default image.
	Version string
	// Image and PullSecrets default to those of an earlier Start.
	Image       string
	PullSecrets []string
	// SkipInstall leaves the agents and the controller to Helm or GitOps.
	SkipInstall bool
}

var (
	imageReference = regexp.MustCompile(`^[A-Za-z0-9\[][A-Za-z0-9._/:@\[\]-]*$`)
	releaseVersion = regexp.MustCompile(`^v\d+\.\d+\.\d+(-(alpha|beta|rc|snapshot)[0-9a-z.]*)?$`)
	manifestImage  = regexp.MustCompile(`image: (\S+):v[0-9.]+\n`)
)

func (c StartConfig) validate() error {
	if c.SkipInstall && (c.Image != "" || len(c.PullSecrets) > 0) {
		return errors.New("--image and --image-pull-secret do not apply with --skip-install; use the chart's values image and imagePullSecrets")
	}
	if c.Image != "" && !imageReference.MatchString(c.Image) {
		return fmt.Errorf("--image %q: use the form REGISTRY/NAME:TAG", c.Image)
	}
	for _, name := range c.PullSecrets {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fmt.Errorf("--image-pull-secret %q: use the name of a Secret in Causeway's namespace", name)
		}
	}
	return nil
}

// releaseImage returns the image of a release, or "" for other builds.
func releaseImage(version string) string {
	if m := manifestImage.FindStringSubmatch(deploy.TakeoverManifest); m != nil && releaseVersion.MatchString(version) {
		return m[1] + ":" + version
	}
	return ""
}

// Start opens the takeover, installs the agents in standby and keeps calico-node off labelled nodes. calico-node is changed
// last, so that it is not restarted for agents that cannot run.
func (r *Rollout) Start(ctx context.Context, c StartConfig) error {
	if err := c.validate(); err != nil {
		return err
	}
	if _, err := r.core.CoreV1().Namespaces().Get(ctx, r.cfg.Namespace, metav1.GetOptions{}); err != nil {
		return fmt.Errorf("read Causeway's namespace: %w", err)
	}
	if stage, err := r.load(ctx); err == nil && stage != takeover.Open {
		return refuseClosed(stage)
	}
	calico, blocked, err := c.Check(ctx, r.api)
	if err != nil {
		return err
	}
	if blocked {
		nodes, err := r.nodes(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(nodes, func(n Node) bool { return n.labelled }) || calico.DaemonSet == "" {
			return errors.New("the check found blockers, so nothing was changed")
		}
		r.printf("Warning: the check found blockers. Continuing, because the taken nodes need calico-node's node affinity.")
	}
	r.calico = calico
	return r.locked(ctx, "start", func() error {
		if err := r.install(ctx, c); err != nil {
			return err
		}
		if err := r.awaitAgents(ctx); err != nil {
			return err
		}
		if err := r.updateCalico(ctx, true); err != nil {
			return err
		}
		return r.awaitStandby(ctx)
	})
}

func (r *Rollout) install(ctx context.Context, c StartConfig) error {
	var desired, actual InstallConfig
	var nodes []Node
	err := r.retrier.Retry(ctx, func() (err error) {
		if desired, err = r.calicoSettings(ctx); err != nil {
			return err
		}
		if nodes, err = r.nodes(ctx); err != nil {
			return err
		}
		actual, err = r.installed(ctx)
		return admin.IgnoreNotFound(err)
	})
	if err != nil {
		return err
	}
	if actual.Image != "" && !actual.Takeover {
		return fmt.Errorf("DaemonSet %s/%s runs without --takeover; remove it, or set the chart's value takeover.enabled", r.cfg.Namespace, agentName)
	}
	if actual.External && (c.Image != "" || len(c.PullSecrets) > 0) {
		return errors.New("another tool has installed Causeway; set the image and its pull secrets there")
	}
	desired.Image, desired.PullSecrets = cmp.Or(c.Image, actual.Image, releaseImage(c.Version)), c.PullSecrets
	if len(c.PullSecrets) == 0 {
		desired.PullSecrets = actual.PullSecrets
	}
	objects, err := Render(desired)
	if err != nil {
		return err
	}
	if err := r.retrier.Retry(ctx, func() error { return r.copyPasswords(ctx, desired.BGPSecrets) }); err != nil {
		return err
	}
	if err := r.retrier.Retry(ctx, func() error { return r.open(ctx) }); err != nil {
		return err
	}
	if err := withGuard(ctx, crdGuard, r.apply); err != nil {
		return err
	}
	if slices.ContainsFunc(nodes, func(n Node) bool { return n.Status.Phase != "" && n.labelled }) {
		// calico-node must leave the taken nodes now: their agents are not ready while it runs.
		if err := r.updateCalico(ctx, true); err != nil {
			return err
		}
	} else if labelled := names(nodes, func(n Node) bool { return n.labelled }); labelled != "" {
		return fmt.Errorf("nodes without an agent have the label %s, and would lose calico-node: %s; remove it with `kubectl label node NAME %[1]s-`", takeover.Label, labelled)
	}
	if !c.SkipInstall && !actual.External {
		r.printf("Installing Causeway in the namespace %s.", r.cfg.Namespace)
		return r.apply(ctx, objects)
	}
	// Helm runs with --skip-crds, which also skips the CRDs of Causeway's own group.
	if err := r.apply(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() != crdKind })); err != nil {
		return err
	}
	return r.compare(desired, actual)
}

// compare checks an installation by another tool.
func (r *Rollout) compare(desired, actual InstallConfig) error {
	values := fmt.Sprintf("Install the chart in the namespace %s with --skip-crds and these values, then run this command again:\n\n%s", r.cfg.Namespace, desired.HelmValues())
	sameDir := func(want, got string) bool { return want == "" || path.Clean(want) == path.Clean(got) }
	switch {
	case actual.Image == "":
		return fmt.Errorf("there is no DaemonSet %s yet. %s", agentName, values)
	case !sameDir(desired.CNIBinDir, actual.CNIBinDir) || !sameDir(desired.CNIConfDir, actual.CNIConfDir) || desired.IPForwarding != actual.IPForwarding,
		desired.CalicoCNIFile != "" && desired.CalicoCNIFile != actual.CalicoCNIFile:
		return fmt.Errorf("the agents' CNI settings differ from Calico's. %s", values)
	case slices.ContainsFunc(desired.BGPSecrets, func(name string) bool { return !slices.Contains(actual.BGPSecrets, name) }):
		return fmt.Errorf("the agents may not read all BGP passwords. %s", values)
	case desired.IPAutodetection != actual.IPAutodetection || desired.IP6Autodetection != actual.IP6Autodetection || desired.APIHost != actual.APIHost:
		r.printf("Warning: the agents' autodetection methods or API server address differ from Calico's. These values match Calico:\n\n%s", desired.HelmValues())
	}
	return nil
}

// open writes the ConfigMap. It replaces a damaged state, but not a later stage.
func (r *Rollout) open(ctx context.Context) error {
	configMaps, data := r.core.CoreV1().ConfigMaps(r.cfg.Namespace), takeover.State{Stage: takeover.Open, Calico: r.calico}.Data()
	cm, err := configMaps.Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		meta := metav1.ObjectMeta{Name: takeover.ConfigMap, Labels: map[string]string{"app.kubernetes.io/name": "causeway"}}
		_, err = configMaps.Create(ctx, &corev1.ConfigMap{ObjectMeta: meta, Data: data}, metav1.CreateOptions{})
		return err
	} else if err != nil {
		return err
	}
	if state, err := takeover.ParseState(cm.Data); err == nil && state.Stage != takeover.Open {
		return refuseClosed(state.Stage)
	}
	if cm.Data == nil {
		cm.Data = map[string]string{}
	}
	maps.Copy(cm.Data, data)
	_, err = configMaps.Update(ctx, cm, metav1.UpdateOptions{})
	return err
}

// awaitAgents waits for a report from each Ready node, and for the controller.
func (r *Rollout) awaitAgents(ctx context.Context) error {
	return r.awaitNodes(ctx, "have reported", func(n Node) bool { return n.Status.Phase != "" })
}

// awaitStandby waits until each Ready node can be taken, or is taken.
func (r *Rollout) awaitStandby(ctx context.Context) error {
	err := r.awaitNodes(ctx, "are healthy", func(n Node) bool { return n.Status.Healthy && !n.moving() })
	if errors.Is(err, admin.ErrTimeout) {
		return fmt.Errorf("%w\nThe takeover is open. %s lists the problems of all nodes", err, r.hint("status"))
	} else if err != nil {
		return err
	}
	return r.retrier.Retry(ctx, func() error {
		status, err := r.Status(ctx)
		if err != nil {
			return err
		}
		if down := names(status.Nodes, func(n Node) bool { return !n.Ready }); down != "" {
			r.printf("Warning: these nodes are not Ready and were skipped: %s.", down)
		}
		r.printf("%s Take a node with %s.", status.summary(), r.hint("node NAME"))
		return nil
	})
}

func (r *Rollout) awaitNodes(ctx context.Context, condition string, met func(Node) bool) error {
	return r.retrier.WaitForProgress(ctx, r.cfg.Timeout, func() (string, int, error) {
		nodes, err := r.observeNodes(ctx)
		if err != nil {
			return "", 0, err
		}
		nodes = slices.DeleteFunc(nodes, func(n Node) bool { return !n.Ready })
		total := len(nodes)
		if nodes = slices.DeleteFunc(nodes, met); len(nodes) > 0 {
			done := total - len(nodes)
			return fmt.Sprintf("%d of %d agents %s; %s: %s", done, total, condition, nodes[0].Name, nodes[0].describe()), done, nil
		}
		problem, err := r.controllerProblem(ctx)
		return problem, total, err
	})
}

// updateCalico adds or removes calico-node's node affinity, and waits for its rolling update.
func (r *Rollout) updateCalico(ctx context.Context, exclude bool) error {
	err := r.retrier.Retry(ctx, func() error {
		changed, err := r.setAffinity(ctx, exclude)
		if changed && exclude {
			r.printf("%s", strings.Join([]string{
				"Added a node affinity to calico-node. Each of its pods restarts once.",
				"Warning: applying Calico's manifest or chart again can remove the affinity, and start calico-node on taken nodes.",
				"Pause the tool that manages Calico, or require there that the node label " + takeover.Label + " does not exist.",
			}, "\n"))
		} else if changed {
			r.printf("Removed the node affinity from calico-node. Each of its pods restarts once.")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("change calico-node's node affinity: %w", err)
	}
	return r.awaitDaemonSet(ctx, r.calico.Namespace, r.calico.DaemonSet, func(ds *appsv1.DaemonSet) bool {
		return hasExclusion(ds.Spec.Template.Spec.Affinity) == exclude
	})
}
