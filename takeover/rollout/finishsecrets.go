package rollout

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

// secretsPlan has the namespaces in which the copier may read Secrets after `takeover finish`.
type secretsPlan struct {
	everywhere bool     // the copier's ClusterRole has that right now
	helm       bool     // a Helm release defines the copier's rights
	bound      []string // they have a RoleBinding
	grant      []string // they get one
	lacking    []string // they store releases with originals, and get none
}

// planSecrets grants the right only to a new copier, or in place of the right to read all Secrets. A withdrawal
// therefore lasts.
func (f *finisher) planSecrets(ctx context.Context, stored *calicov1.Stored) error {
	if !f.keepV1 {
		return nil
	}
	plan := &f.secrets
	needed, err := stored.ReleaseNamespaces(ctx)
	if err != nil {
		return err
	}
	bindings, err := f.core.RbacV1().RoleBindings("").List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + calicov1.HelmRole})
	if err != nil {
		return err
	}
	for _, b := range bindings.Items {
		plan.bound = append(plan.bound, b.Namespace)
	}
	needed = slices.DeleteFunc(needed, func(namespace string) bool { return slices.Contains(plan.bound, namespace) })
	role, err := f.core.RbacV1().ClusterRoles().Get(ctx, calicov1.Name, metav1.GetOptions{})
	isNew := apierrors.IsNotFound(err)
	if admin.IgnoreNotFound(err) != nil {
		return err
	}
	plan.everywhere = !isNew && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "secrets") })
	plan.helm, err = f.installedByHelm(ctx)
	if !plan.helm && (isNew || plan.everywhere) {
		plan.grant = needed
	} else {
		plan.lacking = needed
	}
	return err
}

func (f *finisher) printSecrets() {
	plan := f.secrets
	readable := strings.Join(slices.Concat(plan.bound, plan.grant), ", ")
	switch {
	case !f.keepV1:
	case plan.everywhere && plan.helm:
		f.printf("  leave %s the right to read all Secrets, which the Helm value calicoV1.readHelmReleases grants", calicov1.Name)
		return
	case readable != "":
		f.printf("  let %s read the Secrets of these namespaces only, to find Helm's releases: %s", calicov1.Name, readable)
	default:
		f.printf("  let %s read no Secrets", calicov1.Name)
	}
	if len(plan.lacking) > 0 {
		f.printf("    It cannot read the Helm releases in %s. The policies that those drop stay in force, and are reported.", strings.Join(plan.lacking, ", "))
		f.printf("    To allow it, set the Helm value calicoV1.helmNamespaces, or see \"Rights\" in docs/reference/calico-v1.md.")
	}
}

// grantSecrets creates the planned RoleBindings. It precedes the rest of the copier's manifest, which ends the conditions
// of planSecrets. The garbage collector deletes the RoleBindings with their ClusterRole.
func (f *finisher) grantSecrets(ctx context.Context, manifest []*unstructured.Unstructured) error {
	isOther := func(o *unstructured.Unstructured) bool { return o.GetName() != calicov1.HelmRole }
	if err := f.apply(ctx, slices.DeleteFunc(slices.Clone(manifest), isOther)); err != nil {
		return err
	}
	return f.retrier.Retry(ctx, func() error {
		role, err := f.core.RbacV1().ClusterRoles().Get(ctx, calicov1.HelmRole, metav1.GetOptions{})
		if err != nil {
			return err
		}
		owner := metav1.OwnerReference{APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: "ClusterRole", Name: role.Name, UID: role.UID}
		for _, namespace := range f.secrets.grant {
			_, err := f.core.RbacV1().RoleBindings(namespace).Create(ctx, &rbacv1.RoleBinding{
				Name: role.Name, Labels: role.Labels, OwnerReferences: []metav1.OwnerReference{owner},
				RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: owner.Kind, Name: role.Name},
				Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: calicov1.Name, Namespace: f.cfg.Namespace}},
			}, metav1.CreateOptions{})
			isGone := apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
			if err != nil && !isGone && !apierrors.IsAlreadyExists(err) {
				return err
			}
		}
		return nil
	})
}
