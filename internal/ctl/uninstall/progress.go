package uninstall

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/datastore/node"
)

const (
	progressName = "causeway-uninstall"
	progressKey  = "progress.json"
)

// progress is the content of the ConfigMap progressName.
type progress struct {
	DaemonSet types.UID       `json:"daemonSet"`
	Cleanup   *corev1.PodSpec `json:"cleanup"` // of the Jobs
	Nodes     []string        `json:"nodes"`   // not cleaned yet
	Release   string          `json:"helmRelease"`
	Backup    string          `json:"backup"` // of the first run; later runs find fewer objects
}

// findInstallation sets the namespace and the progress, from the agents' DaemonSet or from an earlier run.
func (p *Plan) findInstallation(ctx context.Context) error {
	sets, err := p.core.AppsV1().DaemonSets("").List(ctx, componentSelector("agent"))
	if err != nil {
		return err
	}
	records, err := p.core.CoreV1().ConfigMaps("").List(ctx, componentSelector("uninstall"))
	if err != nil {
		return err
	}
	accounts, err := p.core.CoreV1().ServiceAccounts("").List(ctx, componentSelector("agent"))
	if err != nil {
		return err
	}
	bound, err := p.boundNamespaces(ctx)
	if err != nil {
		return err
	}
	// A tenant can copy the names and labels of namespaced objects.
	foreign := func(namespace string) bool { return len(bound) > 0 && !slices.Contains(bound, namespace) }
	sets.Items = slices.DeleteFunc(sets.Items, func(ds appsv1.DaemonSet) bool { return !hasOwnName(&ds) || foreign(ds.Namespace) })
	var namespaces []string
	for _, ds := range sets.Items {
		namespaces = append(namespaces, ds.Namespace)
	}
	if len(namespaces) > 1 {
		return fmt.Errorf("there are agent DaemonSets in the namespaces %s; delete all but one", abbreviate(namespaces))
	}
	for _, r := range records.Items {
		namespaces = append(namespaces, r.Namespace)
	}
	for _, a := range accounts.Items {
		if hasOwnName(&a) {
			namespaces = append(namespaces, a.Namespace)
		}
	}
	namespaces = slices.DeleteFunc(namespaces, foreign)
	p.namespace = cmp.Or(append(namespaces, p.cfg.Namespace, metav1.NamespaceSystem)...)
	if p.cfg.Namespace != "" && p.cfg.Namespace != p.namespace {
		return fmt.Errorf("--namespace %s: Causeway is installed in %s", p.cfg.Namespace, p.namespace)
	}
	for _, r := range records.Items {
		if r.Namespace == p.namespace && r.Name == progressName {
			if err := json.Unmarshal([]byte(r.Data[progressKey]), &p.progress); err != nil {
				return fmt.Errorf("ConfigMap %s: %w; delete it", key(&r), err)
			}
			p.resumed = true
		}
	}
	if len(sets.Items) == 1 && sets.Items[0].UID != p.progress.DaemonSet {
		return p.begin(ctx, &sets.Items[0])
	}
	if p.resumed {
		p.notef("This resumes an earlier run. Its backup is the complete one: %s", p.progress.Backup)
		return nil
	}
	nodes, err := p.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(nodes.Items, ranAgent); i >= 0 {
		return fmt.Errorf("node %s is not clean, and the agents' DaemonSet with the image and the host paths is gone; "+
			"install Causeway again, then uninstall it", nodes.Items[i].Name)
	}
	return nil
}

// boundNamespaces returns the namespaces whose ServiceAccounts have Causeway's cluster-wide rights.
// The list is empty after the bindings' deletion, which follows the cleanup of the nodes.
func (p *Plan) boundNamespaces(ctx context.Context) ([]string, error) {
	bindings, err := p.core.RbacV1().ClusterRoleBindings().List(ctx, componentSelector("agent"))
	if err != nil {
		return nil, err
	}
	var namespaces []string
	for _, binding := range bindings.Items {
		for _, subject := range binding.Subjects {
			if hasOwnName(&binding) && subject.Kind == rbacv1.ServiceAccountKind {
				namespaces = append(namespaces, subject.Namespace)
			}
		}
	}
	return namespaces, nil
}

// begin starts a new progress record. It lists the nodes that may have run an agent.
func (p *Plan) begin(ctx context.Context, ds *appsv1.DaemonSet) error {
	spec, err := cleanupPod(ds)
	if err != nil {
		return err
	}
	nodes, err := p.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	earlier := p.progress.Nodes
	p.progress = progress{DaemonSet: ds.UID, Cleanup: spec}
	selector := labels.SelectorFromSet(ds.Spec.Template.Spec.NodeSelector)
	for _, n := range nodes.Items {
		if selector.Matches(labels.Set(n.Labels)) || ranAgent(n) || slices.Contains(earlier, n.Name) {
			p.progress.Nodes = append(p.progress.Nodes, n.Name)
		}
	}
	return nil
}

// ranAgent reports whether the Node has the condition that an agent sets and a cleanup removes.
func ranAgent(n corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeNetworkUnavailable && (c.Reason == node.ReasonUp || c.Reason == node.ReasonDown)
	})
}

func (p *Plan) saveProgress(ctx context.Context) error {
	if p.progress.Cleanup == nil {
		return nil // only API objects are left, and the namespace may be gone
	}
	data, err := json.Marshal(p.progress)
	if err != nil {
		return err
	}
	configMaps := p.core.CoreV1().ConfigMaps(p.namespace)
	record, err := configMaps.Get(ctx, progressName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		_, err = configMaps.Create(ctx, &corev1.ConfigMap{
			Name: progressName, Labels: componentLabels("uninstall"),
			Data: map[string]string{progressKey: string(data)},
		}, metav1.CreateOptions{})
	case err == nil && record.Data[progressKey] != string(data):
		record.Data = map[string]string{progressKey: string(data)}
		_, err = configMaps.Update(ctx, record, metav1.UpdateOptions{})
	}
	return err
}

// deleteProgress deletes the record, unless a later run needs it to clean more nodes.
func (p *Plan) deleteProgress(ctx context.Context) error {
	if len(p.progress.Nodes) > 0 {
		return nil
	}
	return admin.IgnoreNotFound(p.core.CoreV1().ConfigMaps(p.namespace).Delete(ctx, progressName, metav1.DeleteOptions{}))
}
