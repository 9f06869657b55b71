package finish_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/calicov1/copier"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

const policies = "globalnetworkpolicies"

var (
	stored, own = convert.Stored, v3.SchemeGroupVersion
	wait        = sandbox.Wait{Interval: 50 * time.Millisecond}
)

func as(user string) *rest.Config {
	api := rest.CopyConfig(config)
	api.Impersonate.UserName = user
	return api
}

// startCopier runs the copier with the rights of its ServiceAccount.
func (c *cluster) startCopier() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := copier.Run(ctx, slog.New(slog.NewTextHandler(c.t.Output(), nil)), as("system:serviceaccount:kube-system:"+calicov1.Name), "kube-system"); err != nil {
			c.t.Error(err)
		}
	})
	c.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

// apply applies an object as a user. An empty user is the administrator.
func (c *cluster) apply(user string, group schema.GroupVersion, kind, metadata, spec string) error {
	_, err := apiserver.ApplyYAML(c.t.Context(), as(user), fmt.Appendf(nil, "apiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}", group, kind, metadata, spec))
	return err
}

func (c *cluster) policy(group schema.GroupVersion, name, spec string) error {
	return c.apply("", group, v3.KindGlobalNetworkPolicy, name, "types: [Ingress], "+spec)
}

func (c *cluster) remove(resource schema.GroupVersionResource, name string) error {
	return c.Dynamic.Resource(resource).Delete(c.t.Context(), name, metav1.DeleteOptions{})
}

func (c *cluster) patch(resource schema.GroupVersionResource, name, patch string) error {
	_, err := c.Dynamic.Resource(resource).Patch(c.t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	return err
}

func (c *cluster) refused(err error, text string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

// awaitField waits for a field of the spec in projectcalico.org/v3. A missing object has empty fields.
func (c *cluster) awaitField(resource, name, field, want string) {
	c.t.Helper()
	wait.Until(c.t, fmt.Sprintf("%s of %s is %q", field, name, want), func() bool {
		return detect.Field(c.get(own.WithResource(resource), name), "spec", field) == want
	})
}

func (c *cluster) awaitReleased(resource, name string) {
	c.t.Helper()
	wait.Until(c.t, name+" is an ordinary object", func() bool {
		o := c.get(own.WithResource(resource), name)
		return o.GetName() != "" && !calicov1.IsMarked(o)
	})
}

// awaitProblems waits for one problem for each text.
func (c *cluster) awaitProblems(texts ...string) {
	c.t.Helper()
	wait.Succeeds(c.t, func() error {
		problems := rollout.Problems(c.t.Context(), config, "kube-system")
		ok := len(problems) == len(texts)
		for _, text := range texts {
			ok = ok && strings.Contains(fmt.Sprint(problems), text)
		}
		if !ok {
			return fmt.Errorf("problems %v, want %q", problems, texts)
		}
		return nil
	})
}

// checkOriginals runs after a takeover that has kept crd.projectcalico.org/v1.
func (c *cluster) checkOriginals() {
	t, felix := c.t, "felixconfigurations"
	c.awaitProblems()
	if c.get(stored.WithResource("ippools"), "pods").GetName() != "" {
		t.Error("a pool from a file of projectcalico.org/v3 is an original")
	}
	if o := c.get(stored.WithResource("ippools"), "from-file"); o.GetName() == "" || len(o.GetFinalizers())+len(o.GetOwnerReferences()) > 0 {
		t.Errorf("pool: %v", o)
	}
	c.awaitField(policies, "security.by-name", "tier", "security")
	c.refused(c.policy(stored, "typo", "ingress: [{action: Deny, protocol: TCP, destination: {ports: [80-90]}}]"), "80:90")

	t.Log("The original wins, under its stored name.")
	must(t, c.policy(stored, "default.web", "order: 2"))
	c.awaitField(policies, "web", "order", "2")
	c.refused(c.policy(own, "web", "order: 3"), "globalnetworkpolicies.crd.projectcalico.org default.web; change")
	c.refused(c.remove(own.WithResource(policies), "web"), "delete that original")
	must(t, c.policy(stored, "web", "order: 4"))
	c.awaitProblems("both named web")
	must(t, c.remove(stored.WithResource(policies), "default.web"))
	c.awaitField(policies, "web", "order", "4")
	must(t, c.remove(stored.WithResource(policies), "web"))
	c.awaitField(policies, "web", "tier", "")

	t.Log("A file moves to projectcalico.org/v3 without a gap.")
	must(t, c.policy(stored, "moved", "order: 1"))
	c.awaitField(policies, "moved", "order", "1")
	must(t, c.policy(own, "moved", "order: 1"))
	must(t, c.remove(stored.WithResource(policies), "moved"))
	c.awaitReleased(policies, "moved")

	t.Log("A configuration keeps the other fields, and outlasts its original.")
	must(t, c.patch(own.WithResource(felix), "default", `{"spec":{"vxlanVNI":7}}`))
	c.refused(c.patch(own.WithResource(felix), "default", `{"spec":{"vxlanPort":1}}`), "change that original")
	must(t, c.apply("", stored, v3.KindFelixConfiguration, "default", "defaultEndpointToHostAction: Drop"))
	c.awaitField(felix, "default", "vxlanPort", "")
	must(t, c.remove(stored.WithResource(felix), "default"))
	c.awaitReleased(felix, "default")
	c.awaitField(felix, "default", "vxlanVNI", "7")
	c.awaitField(felix, "default", "defaultEndpointToHostAction", "Accept")
}

// checkBadOriginals checks that invalid objects are reported, and that a user stays within the permitted tier.
func (c *cluster) checkBadOriginals() {
	t := c.t
	must(t, c.policy(own, "guarded", "tier: security, order: 1"))
	c.refused(c.apply("developer", stored, v3.KindGlobalNetworkPolicy, "guarded", "tier: security"), `in tier "security"`)
	bad := map[string]string{
		"guarded": "order: 2", "security.unclear": "order: 2", "lower-case": "ingress: [{action: deny}]", "unknown": "ingress: [{action: Allow, newMatch: 1}]",
		`alias, annotations: {projectcalico.org/metadata: '{"name":"moved"}'}`: "order: 2",
	}
	for metadata, spec := range bad {
		must(t, c.apply("developer", stored, v3.KindGlobalNetworkPolicy, metadata, spec))
	}
	c.awaitProblems("in another tier (security)", "the name begins with a tier", "spec.ingress[0].action", "newMatch", "another policy's")
	for metadata := range bad {
		name, _, _ := strings.Cut(metadata, ",")
		must(t, c.remove(stored.WithResource(policies), name))
	}
	c.awaitProblems()
	c.awaitField(policies, "guarded", "order", "1")
	c.awaitField(policies, "moved", "order", "1")
}

// checkStoppedCopier deletes an original and a CRD while no copier runs. Only the first deletes a copy.
func (c *cluster) checkStoppedCopier() {
	t, crd := c.t, "ippools."+stored.Group
	c.awaitProblems("does not renew its Lease")
	must(t, c.remove(stored.WithResource(policies), "security.by-name"))
	c.refused(c.remove(calicov1.CRDs, crd), "--calico-v1=false")
	must(t, c.patch(calicov1.CRDs, crd, `{"metadata":{"annotations":{"causeway-net.github.io/allow-deletion":"true"}}}`))
	must(t, c.remove(calicov1.CRDs, crd))
	wait.Until(t, "the CRD is deleted", func() bool { return c.get(calicov1.CRDs, crd).GetName() == "" })
	defer c.startCopier()()
	c.awaitField(policies, "security.by-name", "tier", "")
	c.awaitProblems("the original's CRD was deleted", "the original's CRD was deleted", "the original's CRD was deleted")
	for _, name := range []string{"from-file", "four", "six"} {
		must(t, c.patch(own.WithResource("ippools"), name, fmt.Sprintf(`{"metadata":{"annotations":{%q:null}}}`, takeover.CopyRecordAnnotation)))
		c.awaitReleased("ippools", name)
	}
	c.awaitProblems()
}

// checkGuards runs after crd.projectcalico.org/v1 is switched off.
func (c *cluster) checkGuards() {
	t, name := c.t, "ipreservations."+own.Group
	c.awaitProblems()
	for group, text := range map[schema.GroupVersion]string{stored: "finish --calico-v1", own: "has its own CRDs"} {
		c.refused(c.apply("", calicov1.CRDs.GroupVersion(), "CustomResourceDefinition", "ipreservations."+group.Group, fmt.Sprintf(
			"group: %s, scope: Cluster, names: {kind: IPReservation, plural: ipreservations}, versions: [{name: %s, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]",
			group.Group, group.Version)), text)
	}
	c.refused(c.remove(calicov1.CRDs, name), "kubectl causeway uninstall")
	_, err := apiserver.ApplyYAML(t.Context(), config, []byte(`
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: any}
webhooks: [{name: a.example.net, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {name: calico-webhooks, namespace: any}}}]`))
	c.refused(err, "Causeway has replaced Calico")

	t.Log("A downgrade removes the category, and an upgrade restores it.")
	old := c.get(calicov1.CRDs, name)
	unstructured.RemoveNestedField(old.Object, "spec", "names", "categories")
	_, err = c.Dynamic.Resource(calicov1.CRDs).Update(t.Context(), old, metav1.UpdateOptions{})
	must(t, err)
	must(t, apiserver.Apply(t.Context(), config, "../../../deploy/crds/projectcalico.org_ipreservations.yaml"))

	must(t, c.Core.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Delete(t.Context(), "causeway-calico-own-crds", metav1.DeleteOptions{}))
	c.awaitProblems("takeover finish` again")
	must(t, c.finish("", false, false))
	c.awaitProblems()
}
