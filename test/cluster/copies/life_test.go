package copies_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// remedy runs the command of a problem that begins with "kubectl " and a verb.
func (c *cluster) remedy(problem, verb string) {
	c.t.Helper()
	command := regexp.MustCompile("`kubectl (" + verb + " [^`]*)`").FindStringSubmatch(problem)
	if command == nil {
		c.t.Fatalf("%q has no command %q", problem, verb)
	}
	must(c.t, c.kubectl("", strings.Fields(command[1])...))
}

func hasRules(o *unstructured.Unstructured) bool {
	rules, _, _ := unstructured.NestedSlice(o.Object, "spec", "ingress")
	return len(rules) > 0
}

// testOldCopies starts the copier on the objects that release 0.4.0 has stored.
func testOldCopies(t *testing.T) {
	c := newCluster(t)
	c.stop()
	c.loadOldObjects()
	c.remove(stored, policies, "deleted-meanwhile")
	c.start()
	c.await(policies, "deleted-meanwhile", missing)
	for name, state := range map[string]string{"plain": missing, "client-side": ordinary, "server-side": ordinary} {
		c.awaitLink(policies, name)
		c.remove(stored, policies, name)
		c.await(policies, name, state)
	}

	t.Log("A backup of that release is a dump of the copy.")
	c.awaitLink(policies, "restored")
	c.remove(stored, policies, "restored")
	c.await(policies, "restored", missing)

	t.Log("A file can change a label of which the old copier was the manager.")
	c.awaitLink(policies, "labelled")
	wait.Succeeds(t, func() error {
		return c.kubectl(policy(own, "labelled, labels: {helm.sh/chart: app-2}", denyAll), "apply", "--server-side", "-f", "-")
	})
	c.remove(stored, policies, "labelled")
	if label := c.await(policies, "labelled", ordinary).GetLabels()["helm.sh/chart"]; label != "app-2" {
		t.Errorf("the label is %q", label)
	}
}

// loadOldObjects creates the objects of the fixture, in which the originals precede their copies. It replaces the UIDs.
func (c *cluster) loadOldObjects() {
	text, err := os.ReadFile("testdata/ef5fdc6.yaml")
	must(c.t, err)
	crd, err := c.Metadata.Resource(calicov1.CRDs).Get(c.t.Context(), policies+"."+stored.Group, metav1.GetOptions{})
	must(c.t, err)
	pairs := []string{"UID-OF-THE-CRD", string(crd.UID), "NAMESPACE", c.namespace}
	for _, document := range strings.Split(string(text), "\n---\n")[1:] {
		o := &unstructured.Unstructured{}
		must(c.t, yaml.Unmarshal([]byte(strings.NewReplacer(pairs...).Replace(document)), o))
		must(c.t, c.restore(policies, o))
		pairs = append(pairs, string(o.GetUID()), string(c.get(o.GroupVersionKind().GroupVersion(), policies, o.GetName()).GetUID()))
	}
}

// testBothFiles defines objects in both groups.
func testBothFiles(t *testing.T) {
	c := newCluster(t)
	t.Log("A move drops the rule and the label that the new file lacks.")
	for _, method := range []string{"false", "true"} {
		name := "server-side-" + method
		c.apply(policy(stored, name+", labels: {team: a}", allowAll))
		c.await(policies, name, copied)
		c.apply(policy(own, name, denyAll), "--server-side="+method)
		c.remove(stored, policies, name)
		if o := c.await(policies, name, ordinary); hasRules(o) || len(o.GetLabels()) > 0 {
			t.Errorf("the original's parts have stayed: %v", o)
		}
	}

	t.Log("A server-side apply merges the items of nets, so the move drops those too.")
	c.apply(manifest(stored, v3.KindNetworkSet, "vendors", "nets: [192.0.2.0/24, 198.51.100.0/24]"))
	c.await("networksets", "vendors", copied)
	c.apply(manifest(own, v3.KindNetworkSet, "vendors", "nets: [192.0.2.0/24]"), "--server-side")
	c.remove(stored, "networksets", "vendors")
	if spec := c.await("networksets", "vendors", ordinary).Object["spec"]; fmt.Sprint(spec) != "map[nets:[192.0.2.0/24]]" {
		t.Errorf("the set has %v", spec)
	}

	t.Log("An original has replaced the spec of a file. Each remedy ends the doubt.")
	for name, state := range map[string]string{"apply": ordinary, "delete": missing, "annotate": ordinary} {
		c.apply(policy(own, name, denyAll+", order: 1"), "--server-side")
		c.apply(policy(stored, name, allowAll))
		c.await(policies, name, copied)
		c.remove(stored, policies, name)
		problem := c.awaitDoubt(name, "also written in projectcalico.org/v3")
		if name == "apply" {
			c.apply(policy(own, name, denyAll+", order: 1"), "--server-side")
		} else {
			c.remedy(problem, name)
		}
		if o := c.await(policies, name, state); name == "apply" && hasRules(o) {
			t.Errorf("the original's rule has stayed: %v", o)
		}
	}

	t.Log("Deleting the file of projectcalico.org/v3 returns the object to its original.")
	c.apply(policy(own, "back", denyAll) + policy(stored, "back", denyAll))
	c.await(policies, "back", copied)
	out, err := c.run(policy(own, "back", denyAll), apiserver.Program("kubectl"), "delete", "-f", "-")
	if err != nil || !strings.Contains(out, "this object is a copy") {
		t.Errorf("got %q and %v, want a warning", out, err)
	}
	c.await(policies, "back", copied)
	c.remove(stored, policies, "back")
	c.await(policies, "back", missing)
}

func testRestore(t *testing.T) {
	c := newCluster(t)
	c.apply(policy(stored, "web", denyAll))
	c.await(policies, "web", copied)

	t.Log("A copy that is created before its original stays.")
	original, saving := c.lose(policies, "web")
	c.start()
	must(t, c.kubectl(encode(t, saved(saving)), "create", "-f", "-"))
	c.awaitDoubt("web", "restored without that original")
	must(t, c.restore(policies, original))
	c.awaitLink(policies, "web")

	t.Log("Without its first annotation a copy can be changed while the copier is stopped.")
	c.stop()
	must(t, c.kubectl("", "annotate", policies+"."+own.Group, "web", "causeway-net.github.io/calico-v1-"))
	_, err := c.api(own, policies).Patch(t.Context(), "web", types.MergePatchType, []byte(`{"spec":{"order":1}}`), metav1.PatchOptions{})
	must(t, err)
	c.start()
	wait.Until(t, "the original wins again", func() bool { return detect.Field(c.get(own, policies, "web"), "spec", "order") == "" })
	c.awaitLink(policies, "web")

	t.Log("The backup of `uninstall` is no file of projectcalico.org/v3.")
	_, saving = c.lose(policies, "web")
	c.start()
	c.apply(policy(stored, "web", denyAll))
	c.awaitLink(policies, "web")
	c.apply(backupOf(t, saving))
	c.awaitLink(policies, "web")
	c.remove(stored, policies, "web")
	c.await(policies, "web", missing)
}

// testFlux repeats the steps of Flux's kustomize-controller. It applies a file only if a dry run changes the object.
func testFlux(t *testing.T) {
	c := newCluster(t)
	const metadata = "web, labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}"
	c.apply(policy(stored, metadata, denyAll), "--server-side")
	before := c.await(policies, "web", copied)
	after, err := c.api(own, policies).Patch(t.Context(), "web", types.ApplyPatchType, []byte(policy(own, metadata, denyAll)),
		metav1.PatchOptions{FieldManager: "kustomize-controller", Force: new(true), DryRun: []string{metav1.DryRunAll}})
	must(t, err)
	if calicov1.Equal(before.GetLabels(), after.GetLabels()) {
		t.Error("Flux would skip the file, and then prune the original")
	}
}

// testFinalizers deletes and applies a pool and a tier that the controller's finalizers keep.
func testFinalizers(t *testing.T) {
	c := newCluster(t)
	reapply := func(resource, kind, finalizer, before, after string) {
		c.apply(manifest(stored, kind, c.namespace, before))
		c.await(resource, c.namespace, copied)
		_, err := c.api(own, resource).Patch(t.Context(), c.namespace, types.MergePatchType, []byte(`{"metadata":{"finalizers":["`+finalizer+`"]}}`), metav1.PatchOptions{})
		must(t, err)
		c.remove(stored, resource, c.namespace)
		if c.await(resource, c.namespace, ordinary).GetDeletionTimestamp() == nil {
			t.Fatalf("the %s is not being deleted", kind)
		}
		c.apply(manifest(stored, kind, c.namespace, after))
	}
	reapply("ippools", v3.KindIPPool, "projectcalico.org/ippool-finalizer", "cidr: 10.9.0.0/16", "cidr: 10.9.0.0/16, blockSize: 26")
	if pool := c.awaitLink("ippools", c.namespace); pool.GetDeletionTimestamp() != nil {
		t.Errorf("the pool gives no addresses: %v", pool)
	}
	// Without its tier a policy is not enforced, so the tier is not deleted for a moment.
	reapply("tiers", v3.KindTier, "projectcalico.org/tier-controller", "order: 1", "order: 2")
	if tier := c.awaitLink("tiers", c.namespace); detect.Field(tier, "spec", "order") != "2" || len(tier.GetFinalizers()) == 0 {
		t.Errorf("tier: %v", tier)
	}
}

// testNamespace empties a deleted namespace as its controller does, with the copies first.
func testNamespace(t *testing.T) {
	c := newCluster(t)
	c.apply(policy(stored, "web", denyAll))
	c.await(policies, "web", copied)
	must(t, c.Core.CoreV1().Namespaces().Delete(t.Context(), c.namespace, metav1.DeleteOptions{}))
	wait.Succeeds(t, func() error {
		return c.api(own, policies).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{})
	})
	must(t, c.api(stored, policies).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	c.await(policies, "web", missing)
}

// testHelmMoves moves one policy of a chart to projectcalico.org/v3, and drops another in the same upgrade.
func testHelmMoves(t *testing.T) {
	for _, tool := range []tool{helm3, helm4, helm4Apply} {
		t.Run(tool.name, func(t *testing.T) {
			r := newRelease(newCluster(t), tool)
			const moved = "moved, labels: {" + chartLabel + "}"
			must(t, r.upgrade(policy(stored, moved, denyAll)+policy(stored, "dropped", allowAll)+policy(stored, "changed", allowAll)))
			uid := r.await(policies, "moved", copied).GetUID()
			r.await(policies, "dropped", copied)
			r.await(policies, "changed", copied)
			must(t, r.upgrade(policy(own, moved, denyAll)+policy(own, "changed", denyAll), "--take-ownership"))
			r.await(policies, "dropped", missing)
			if r.await(policies, "moved", ordinary).GetUID() != uid {
				t.Error("the policy was deleted while it moved")
			}
			if !tool.serverSide {
				r.awaitDoubt("changed", "Helm has not written its other .spec.ingress")
				r.applyManifest()
			}
			if o := r.await(policies, "changed", ordinary); hasRules(o) {
				t.Errorf("the original's rule has stayed: %v", o)
			}
			must(t, r.command("uninstall", "app"))
			r.await(policies, "moved", missing)
			r.await(policies, "changed", missing)
		})
	}
}

// rollbackErrors has the error of each tool whose rollback cannot adopt a copy.
var rollbackErrors = map[tool]string{helm3: `" found`, helm4: "must be specified for an update"}

// testHelmRollback moves a policy back, and tries to undo that.
func testHelmRollback(t *testing.T) {
	for tool, refusal := range rollbackErrors {
		t.Run(tool.name, func(t *testing.T) {
			r := newRelease(newCluster(t), tool)
			text := func(group schema.GroupVersion) string { return policy(group, "web, labels: {"+chartLabel+"}", denyAll) }
			must(t, r.upgrade(text(own)))
			must(t, r.upgrade(text(stored)))
			uid := r.await(policies, "web", copied).GetUID()
			if err := r.command("rollback", "app", "1"); err == nil || !strings.Contains(err.Error(), refusal) {
				t.Errorf("rollback: %v", err)
			}
			// The failed revision lacks the original, and defines the copy. An upgrade would change the chart's label in the copy.
			r.remove(stored, policies, "web")
			r.await(policies, "web", ordinary)
			must(t, r.upgrade(text(own)))
			if r.await(policies, "web", ordinary).GetUID() != uid {
				t.Error("the policy was deleted while it moved")
			}
		})
	}
}

// testHelmWithoutCopier upgrades a chart again after a move, which the stopped copier has not completed.
func testHelmWithoutCopier(t *testing.T) {
	r := newRelease(newCluster(t), helm3)
	text := func(group schema.GroupVersion) string { return policy(group, "web, labels: {"+chartLabel+"}", denyAll) }
	must(t, r.upgrade(text(stored)))
	uid := r.await(policies, "web", copied).GetUID()
	r.stop()
	must(t, r.upgrade(text(own)))
	if err := r.upgrade(text(own)); err == nil || !strings.Contains(err.Error(), "apply it there unchanged") {
		t.Errorf("upgrade: %v", err)
	}
	r.start()
	r.await(policies, "web", ordinary)
	must(t, r.upgrade(text(own)))
	if r.await(policies, "web", ordinary).GetUID() != uid {
		t.Error("the policy was deleted while it moved")
	}
}

// testHelmAdoption moves policies to projectcalico.org/v3 in another release. Helm's install writes them, and its upgrade does not.
func testHelmAdoption(t *testing.T) {
	first := newRelease(newCluster(t), helm3)
	second := new(*first)
	second.release = "second"
	must(t, first.upgrade(policy(stored, "installed", denyAll)))
	first.apply(policy(stored, "upgraded", denyAll))
	first.await(policies, "installed", copied)
	first.await(policies, "upgraded", copied)
	must(t, second.upgrade(policy(own, "installed", denyAll), "--take-ownership"))
	wait.Until(t, "the adoption is recorded", func() bool { return calicov1.RecordOf(first.get(own, policies, "installed")).Shared })
	must(t, first.command("uninstall", "app"))
	first.awaitDoubt("installed", "also written")

	must(t, second.upgrade(policy(own, "installed", denyAll)+policy(own, "upgraded", denyAll), "--take-ownership"))
	second.applyManifest()
	first.remove(stored, policies, "upgraded")
	first.await(policies, "installed", ordinary)
	first.await(policies, "upgraded", ordinary)
}

// applyManifest is the remedy for the changes that Helm has not written.
func (r *helmRelease) applyManifest() {
	text, err := r.run("", r.program, "get", "manifest", r.release)
	must(r.t, err)
	r.apply(text)
}

// testHelmStorage deletes originals whose release is not in the Secrets of its namespace, or cannot be read.
func testHelmStorage(t *testing.T) {
	install := func(t *testing.T, metadata string, env ...string) *helmRelease {
		r := newRelease(newCluster(t), helm4)
		r.env = env
		must(t, r.upgrade(policy(stored, metadata, denyAll)))
		r.await(policies, "web", copied)
		return r
	}
	t.Run("configmap", func(t *testing.T) {
		r := install(t, "web", "HELM_DRIVER=configmap")
		must(t, r.upgrade(policy(own, "web", denyAll)))
		r.remedy(r.awaitDoubt("web", "its Secrets were not found"), "annotate")
		r.await(policies, "web", ordinary)
	})
	t.Run("namespace of a HelmRelease", func(t *testing.T) {
		r := install(t, "web, labels: {helm.toolkit.fluxcd.io/namespace: kube-public}")
		r.grantSecrets("kube-public")
		r.stop()
		must(t, r.upgrade(policy(own, "web", denyAll)))
		secrets := r.Core.CoreV1().Secrets
		secret, err := secrets(r.namespace).Get(t.Context(), "sh.helm.release.v1.app.v2", metav1.GetOptions{})
		must(t, err)
		must(t, secrets(r.namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
		secret.ObjectMeta = metav1.ObjectMeta{Name: secret.Name, Labels: secret.Labels}
		_, err = secrets("kube-public").Create(t.Context(), secret, metav1.CreateOptions{})
		must(t, err)
		r.start()
		r.await(policies, "web", ordinary)
		must(t, secrets("kube-public").Delete(t.Context(), secret.Name, metav1.DeleteOptions{}))
	})
	t.Run("damaged", func(t *testing.T) {
		r := install(t, "web")
		must(t, r.kubectl("", "patch", "secret", "sh.helm.release.v1.app.v1", "-p", `{"stringData":{"release":"damaged"}}`))
		r.remove(stored, policies, "web")
		r.awaitDoubt("web", "can be read")
		r.remove(own, policies, "web")
		r.await(policies, "web", missing)
	})
	t.Run("no rights", func(t *testing.T) {
		r := install(t, "web")
		r.withdrawSecrets(r.namespace)
		must(t, r.command("uninstall", "app"))
		r.remedy(r.awaitDoubt("web", "no right to read Secrets"), "delete")
		r.await(policies, "web", missing)
	})
	t.Run("no rights in the namespace of a HelmRelease", func(t *testing.T) {
		r := install(t, "web, labels: {helm.toolkit.fluxcd.io/namespace: kube-node-lease}")
		must(t, r.upgrade(""))
		r.remedy(r.awaitDoubt("web", "no right to read Secrets"), "delete")
		r.await(policies, "web", missing)
	})
}

// grantSecrets runs the command of docs/reference/calico-v1.md.
func (c *cluster) grantSecrets(namespace string) {
	must(c.t, c.kubectl("", "-n", namespace, "create", "rolebinding", calicov1.HelmRole, "--clusterrole", calicov1.HelmRole, "--serviceaccount", "kube-system:"+calicov1.Name))
	c.awaitSecrets(namespace, true)
}

func (c *cluster) withdrawSecrets(namespace string) {
	must(c.t, c.Core.RbacV1().RoleBindings(namespace).Delete(c.t.Context(), calicov1.HelmRole, metav1.DeleteOptions{}))
	c.awaitSecrets(namespace, false)
}

func (c *cluster) awaitSecrets(namespace string, readable bool) {
	wait.Until(c.t, "the copier's rights have changed", func() bool {
		_, err := c.asCopier().Core.CoreV1().Secrets(namespace).List(c.t.Context(), metav1.ListOptions{})
		return apierrors.IsForbidden(err) != readable
	})
}

// testLease checks that the API server dates each renewal of the Lease. calicov1.ReadReport depends on that.
func testLease(t *testing.T) {
	c := newCluster(t)
	c.stop()
	renew := func(at time.Time) *metav1.Time {
		lease, err := c.Core.CoordinationV1().Leases("kube-system").Patch(t.Context(), calicov1.Name, types.ApplyPatchType, fmt.Appendf(nil,
			`{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {annotations: {%s: '[]'}}, spec: {renewTime: '%s'}}`,
			calicov1.ProblemsAnnotation, at.UTC().Format(metav1.RFC3339Micro)), metav1.PatchOptions{FieldManager: calicov1.Name})
		must(t, err)
		return lease.ManagedFields[0].Time
	}
	first := renew(time.Now().Add(-time.Hour))
	wait.Until(t, "a renewal has a later time", func() bool { return first.Before(renew(time.Now().Add(-time.Hour))) })
	if report, err := calicov1.ReadReport(t.Context(), c.Core, "kube-system"); err != nil || !report.Running {
		t.Errorf("a copier whose clock is late: %+v, %v", report, err)
	}
}
