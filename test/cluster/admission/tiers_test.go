package admission_test

import (
	"context"
	"errors"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// grant gives a user the RBAC rules until the test ends, in one namespace or, with "", in the whole cluster.
func (c *cluster) grant(t *testing.T, name, user, namespace string, rules ...rbacv1.PolicyRule) {
	t.Helper()
	rbac := c.admin.Core.RbacV1()
	meta := metav1.ObjectMeta{Name: name}
	_, err := rbac.ClusterRoles().Create(t.Context(), &rbacv1.ClusterRole{ObjectMeta: meta, Rules: rules}, metav1.CreateOptions{})
	must(t, err)
	t.Cleanup(func() { must(t, rbac.ClusterRoles().Delete(context.Background(), name, metav1.DeleteOptions{})) })
	subjects := []rbacv1.Subject{{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: user}}
	ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name}
	if namespace != "" {
		_, err = rbac.RoleBindings(namespace).Create(t.Context(), &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: subjects, RoleRef: ref}, metav1.CreateOptions{})
		must(t, err)
		t.Cleanup(func() {
			must(t, rbac.RoleBindings(namespace).Delete(context.Background(), name, metav1.DeleteOptions{}))
		})
		return
	}
	_, err = rbac.ClusterRoleBindings().Create(t.Context(), &rbacv1.ClusterRoleBinding{ObjectMeta: meta, Subjects: subjects, RoleRef: ref}, metav1.CreateOptions{})
	must(t, err)
	t.Cleanup(func() { must(t, rbac.ClusterRoleBindings().Delete(context.Background(), name, metav1.DeleteOptions{})) })
}

func rule(resource string, names []string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{v3.SchemeGroupVersion.Group}, Resources: []string{resource}, ResourceNames: names, Verbs: verbs}
}

// TestTieredPolicies checks that users can write policies only in tiers that RBAC grants them. The restriction applies
// only once a ClusterRole with tier permissions exists.
func TestTieredPolicies(t *testing.T) {
	c := setUp(t)
	as := func(user string) *kubeapi.Clients {
		cfg := rest.CopyConfig(config)
		cfg.Impersonate.UserName = user
		clients, err := kubeapi.New(cfg)
		must(t, err)
		return clients
	}
	jane, john := as("jane"), as("john")
	global := func(c *kubeapi.Clients) kubeapi.Resource[*v3.GlobalNetworkPolicy, *v3.GlobalNetworkPolicyList] {
		return kubeapi.NewResource[v3.GlobalNetworkPolicy, v3.GlobalNetworkPolicyList](c.V3, "globalnetworkpolicies", "")
	}
	local := func(c *kubeapi.Clients, namespace string) kubeapi.Resource[*v3.NetworkPolicy, *v3.NetworkPolicyList] {
		return kubeapi.NewResource[v3.NetworkPolicy, v3.NetworkPolicyList](c.V3, "networkpolicies", namespace)
	}
	dry := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	policy := func(name, tier string) *v3.GlobalNetworkPolicy {
		p := &v3.GlobalNetworkPolicy{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: "GlobalNetworkPolicy"}, ObjectMeta: metav1.ObjectMeta{Name: name}}
		p.Spec.Tier = tier
		return p
	}
	create := func(c *kubeapi.Clients, name, tier string) error {
		_, err := global(c).Create(t.Context(), policy(name, tier), dry)
		return err
	}
	createLocal := func(c *kubeapi.Clients, namespace, name, tier string) error {
		p := &v3.NetworkPolicy{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: "NetworkPolicy"}, ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace}}
		p.Spec.Tier = tier
		_, err := local(c, namespace).Create(t.Context(), p, dry)
		return err
	}
	for _, user := range []string{"jane", "john"} {
		c.grant(t, user+"-writes-policies", user, "", rule("globalnetworkpolicies", nil, "*"), rule("networkpolicies", nil, "*"))
	}
	comes(t, "a policy without roles for tiers", func() error {
		return errors.Join(create(jane, "security.x", "security"), create(john, "x", ""), createLocal(john, "default", "x", "security"))
	})

	c.grant(t, "application", "jane", "", rule("tiers", []string{"application"}, "get"), rule("tier.globalnetworkpolicies", []string{"application.*"}, "*"))
	c.grant(t, "one-policy", "jane", "", rule("tiers", []string{"security"}, "get"), rule("tier.globalnetworkpolicies", []string{"security.hers", "bare"}, "*"))
	c.grant(t, "application-in-default", "jane", "default", rule("tier.networkpolicies", []string{"application.*"}, "*"))
	c.until(t, "causeway-tiered-policies", func() error { return create(john, "x", "") })
	comes(t, "a policy in the user's tier", func() error { return create(jane, "x", "application") })
	must(t, create(jane, "application.x", "application"))
	must(t, create(jane, "security.hers", "security"))
	must(t, create(jane, "hers", "security"))
	must(t, create(jane, "bare", "security"))
	must(t, create(c.admin, "x", "security"))
	must(t, createLocal(jane, "default", "x", "application"))
	const cannot = "cannot create"
	refused(t, create(jane, "security.x", "security"), cannot)
	refused(t, create(jane, "x", "platform"), cannot)
	refused(t, create(jane, "bare", "platform"), cannot)
	refused(t, create(jane, "x", ""), `in tier "default"`)
	refused(t, create(john, "x", "application"), cannot)
	refused(t, createLocal(jane, "kube-system", "x", "application"), cannot)
	if err := create(jane, "x", "platform"); !apierrors.IsForbidden(err) {
		t.Errorf("got %v, want 403", err)
	}

	// Moving a policy requires access to both tiers. Deleting it requires access to its tier.
	for name, tier := range map[string]string{"app": "application", "sec": "security"} {
		_, err := global(c.admin).Create(t.Context(), policy(name, tier), metav1.CreateOptions{})
		must(t, err)
		t.Cleanup(func() { must(t, global(c.admin).Delete(context.Background(), name, metav1.DeleteOptions{})) })
	}
	move := func(c *kubeapi.Clients, name, tier string) error {
		_, err := global(c).Patch(t.Context(), name, mergePatch, []byte(`{"spec":{"tier":"`+tier+`"}}`), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	remove := func(name string) error {
		return global(jane).Delete(t.Context(), name, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
	}
	must(t, move(jane, "app", "application"))
	must(t, move(c.admin, "app", "security"))
	refused(t, move(jane, "app", "security"), `in tier "security"`)
	refused(t, move(jane, "sec", "application"), `out of tier "security"`)
	must(t, remove("app"))
	refused(t, remove("sec"), "cannot delete")

	// Kubernetes' namespace controller, which empties a deleted namespace, has access to all tiers.
	p := &v3.NetworkPolicy{TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: "NetworkPolicy"}, ObjectMeta: metav1.ObjectMeta{Name: "left"}}
	p.Spec.Tier = "security"
	_, err := local(c.admin, "default").Create(t.Context(), p, metav1.CreateOptions{})
	must(t, err)
	collection := func(c *kubeapi.Clients) error {
		return c.V3.Delete().Namespace("default").Resource("networkpolicies").Do(t.Context()).Error()
	}
	refused(t, collection(jane), "cannot delete")
	must(t, collection(as("system:serviceaccount:kube-system:namespace-controller")))
}

// TestBuiltinTiers checks that even an administrator cannot delete the built-in tiers, but can delete other tiers.
func TestBuiltinTiers(t *testing.T) {
	c := setUp(t)
	tiers := kubeapi.NewResource[v3.Tier, v3.TierList](c.admin.V3, "tiers", "")
	for name, order := range map[string]float64{"default": 1000000, "kube-admin": 1000, "kube-baseline": 10000000, "mine": 7} {
		_, err := tiers.Create(t.Context(), &v3.Tier{
			TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindTier}, ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v3.TierSpec{Order: &order},
		}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			t.Fatal(err)
		}
	}
	c.until(t, "causeway-builtin-tiers", func() error {
		return tiers.Delete(t.Context(), "default", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
	})
	for _, name := range []string{"default", "kube-admin", "kube-baseline"} {
		refused(t, tiers.Delete(t.Context(), name, metav1.DeleteOptions{}), "is built in")
	}
	must(t, tiers.Delete(t.Context(), "mine", metav1.DeleteOptions{}))
	refused(t, c.admin.V3.Delete().Resource("tiers").Do(t.Context()).Error(), "is built in")
}
