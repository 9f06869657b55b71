package finish_test

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/causeway-net/causeway/takeover/calicov1"
)

func (c *cluster) printed(text string) {
	c.t.Helper()
	if !strings.Contains(c.output, text) {
		c.t.Errorf("%q is missing in\n%s", text, c.output)
	}
}

// addReleases adds an original of a release in the namespace default, and one whose annotations name no release.
func (c *cluster) addReleases() {
	for name, namespace := range map[string]string{"released": "default", "forged": "kube-system"} {
		must(c.t, c.policy(stored, fmt.Sprintf("%s, annotations: {meta.helm.sh/release-name: app, meta.helm.sh/release-namespace: %s}", name, namespace), "selector: has(x)"))
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "app", Labels: map[string]string{"owner": "helm", "name": "app", "version": "1"}}}
	_, err := c.Core.CoreV1().Secrets("default").Create(c.t.Context(), secret, metav1.CreateOptions{})
	must(c.t, err)
}

// awaitSecrets waits until the copier can read Secrets in exactly the given ones of two namespaces.
func (c *cluster) awaitSecrets(want ...string) {
	c.t.Helper()
	client, err := kubernetes.NewForConfig(as("system:serviceaccount:kube-system:" + calicov1.Name))
	must(c.t, err)
	wait.Until(c.t, fmt.Sprint("the copier reads the Secrets of ", want), func() bool {
		var got []string
		for _, namespace := range []string{"default", "kube-system"} {
			if _, err := client.CoreV1().Secrets(namespace).List(c.t.Context(), metav1.ListOptions{}); err == nil {
				got = append(got, namespace)
			}
		}
		return fmt.Sprint(got) == fmt.Sprint(want)
	})
}

// checkSecrets repeats `takeover finish` after a withdrawal, and over the ClusterRole of release 0.6.0.
func (c *cluster) checkSecrets() {
	t, rbac := c.t, c.Core.RbacV1()
	c.awaitSecrets("default")
	must(t, rbac.RoleBindings("default").Delete(t.Context(), calicov1.HelmRole, metav1.DeleteOptions{}))
	must(t, c.finish("", false, true))
	c.printed("read no Secrets")
	c.printed("cannot read the Helm releases in default")
	c.awaitSecrets()

	role, err := rbac.ClusterRoles().Get(t.Context(), calicov1.Name, metav1.GetOptions{})
	must(t, err)
	role.Rules = append(role.Rules, rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"get", "list"}})
	_, err = rbac.ClusterRoles().Update(t.Context(), role, metav1.UpdateOptions{})
	must(t, err)
	c.awaitSecrets("default", "kube-system")
	must(t, c.finish("", false, true))
	c.printed("releases: default\n")
	c.awaitSecrets("default")
}
