package tenant_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// podSecurity stands for Kubernetes' own admission with the level baseline.
const podSecurity = "PodSecurity"

// controllers has the rights of Kubernetes' controllers and of Causeway's, and a network administrator.
const controllers = `
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: network},
 rules: [{apiGroups: [projectcalico.org, networking.k8s.io], resources: ["*"], verbs: ["*"]}, {apiGroups: [""], resources: [namespaces, namespaces/status], verbs: [patch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: network},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: network}, subjects: [{kind: User, name: network}]}`

// TestAdmission checks deploy/policies/optional/tenants.yaml.
func TestAdmission(t *testing.T) {
	install(t)
	text, err := os.ReadFile(deploy + "/policies/optional/tenants.yaml")
	must(t, err)
	rules := parse(t, string(text))

	// The objects of an input exist before the rules do.
	old := parse(t, all(
		podOn("n2", "old", annotation("cni.projectcalico.org/ipAddrs", `["10.1.0.9"]`)+", "+labels(backup), "", ""),
		service("old", "", "externalIPs: [192.0.2.9]"), service("old-name", "", "type: ExternalName, externalName: example.org"),
		calico("NetworkPolicy", "old", "", "order: 1, performanceHints: [AssumeNeededOnEveryNode]"), calico("NetworkSet", "old", "", "nets: [192.0.2.0/24]"),
		object("v1", "Endpoints", "old", "", "subsets: [{addresses: [{ip: 192.0.2.9}]}]")))
	for _, o := range old {
		tenant.apply(t, o)
		defer tenant.undo(t, o)
	}

	admin.applyAll(t, controllers)
	for _, o := range rules {
		admin.apply(t, o)
	}
	defer removeRules(t, rules)
	labelGuest(t)
	for _, in := range inputs {
		t.Run(in.name, func(t *testing.T) { admit(t, in) })
	}
	t.Run("existing values", func(t *testing.T) { existingValues(t, old) })
	t.Run("controllers", otherWriters)
	t.Run("each rule has an input", func(t *testing.T) {
		security, err := os.ReadFile("../../../SECURITY.md")
		must(t, err)
		for _, o := range rules {
			rule := strings.TrimPrefix(o.GetName(), "causeway-tenant-")
			if !slices.ContainsFunc(inputs, func(in input) bool { return in.rule == rule }) || !strings.Contains(string(security), "| `"+rule+"`") {
				t.Errorf("the rule %s lacks an input, or a row in SECURITY.md", rule)
			}
		}
	})
}

func removeRules(t *testing.T, rules []*unstructured.Unstructured) {
	for _, o := range rules {
		admin.undo(t, o)
	}
	admin.applyAll(t, "%s", guestNamespace(""))
	patience.Succeeds(t, func() error {
		return tenant.dryRun(t, parse(t, policy("performanceHints: [AssumeNeededOnEveryNode]"))[0])
	})
}

// labelGuest turns Pod Security on for the namespace, and exempts it from the given rules.
func labelGuest(t *testing.T, exempt ...string) {
	t.Helper()
	pairs := []string{"pod-security.kubernetes.io/enforce: baseline"}
	for _, rule := range exempt {
		pairs = append(pairs, "tenant.causeway-net.github.io/"+rule+": allowed")
	}
	admin.applyAll(t, "%s", guestNamespace(labels(strings.Join(pairs, ", "))))
}

// refusedBy waits until the rule refuses a write. Rules and labels apply a moment after their own write.
func refusedBy(t *testing.T, rule string, write func() error) {
	t.Helper()
	want := fmt.Sprintf("ValidatingAdmissionPolicy 'causeway-tenant-%s'", rule)
	if rule == podSecurity {
		want = "violates PodSecurity"
	}
	patience.Eventually(t, func() string {
		if err := write(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "resulted in error") {
			return fmt.Sprintf("got %.1000v, want a refusal with %q", err, want)
		}
		return ""
	})
}

// admit checks that the input's rule refuses it, and that the documented exemption permits it.
func admit(t *testing.T, in input) {
	if in.effect != "" && in.rule == "" {
		t.Fatalf("no rule prevents that %s", in.effect)
	}
	objects := parse(t, in.write)
	last := objects[len(objects)-1]
	if in.rule == "namespaces" {
		last = objects[0]
	} else {
		for _, o := range objects[:len(objects)-1] {
			admin.apply(t, o)
			defer admin.undo(t, o)
			if in.rule == "" {
				must(t, tenant.dryRun(t, o))
			}
		}
	}
	write := func() error { return tenant.dryRun(t, last) }
	switch in.rule {
	case "":
		patience.Succeeds(t, write)
	case podSecurity:
		refusedBy(t, in.rule, write)
	case "namespaces":
		refusedBy(t, in.rule, write)
		must(t, newUser(t, "network").dryRun(t, last))
	default:
		exempt := []string{in.rule}
		if last.GetKind() == "NetworkSet" && in.rule == "labels" { // two rules refuse it
			labelGuest(t, "network-sets")
			exempt = append(exempt, "network-sets")
		}
		refusedBy(t, in.rule, write)
		labelGuest(t, exempt...)
		defer labelGuest(t)
		patience.Succeeds(t, write)
	}
}

// existingValues checks that objects from before the rules can be changed otherwise, and that protected labels stay.
func existingValues(t *testing.T, old []*unstructured.Unstructured) {
	patch := func(o *unstructured.Unstructured, text string) error {
		_, err := tenant.resource(o).Patch(t.Context(), o.GetName(), "application/merge-patch+json", []byte(text), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	for _, o := range old {
		must(t, patch(o, `{"metadata": {"annotations": {"example.org/note": "x"}}}`))
	}
	refusedBy(t, "labels", func() error { return patch(old[0], `{"metadata": {"labels": null}}`) })
	refusedBy(t, "service-addresses", func() error { return patch(old[1], `{"spec": {"externalIPs": ["192.0.2.9", "192.0.2.10"]}}`) })
	refusedBy(t, "namespaces", func() error { return patch(parse(t, guestNamespace(""))[0], `{"metadata": {"labels": null}}`) })
}

// otherWriters checks that the rules permit the writes of Kubernetes, of Causeway and of a network administrator.
func otherWriters(t *testing.T) {
	account := func(name string) user {
		return newUser(t, "system:serviceaccount:kube-system:"+name, "system:serviceaccounts")
	}
	for _, o := range parse(t, all(podOn("n2", "x", "", "", ""), service("x", "", "type: LoadBalancer, loadBalancerClass: example.org/x"))) {
		tenant.apply(t, o)
		defer tenant.undo(t, o)
	}
	create := func(u user, manifest string) error {
		o := parse(t, manifest)[0]
		_, err := u.resource(o).Create(t.Context(), o, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	must(t, create(account("endpointslice-controller"), endpointSlice("x", "10.244.9.9", "n2")))
	must(t, create(account("endpoint-controller"), object("v1", "Endpoints", "x", "", "subsets: [{addresses: [{ip: 10.244.9.9}]}]")))
	must(t, create(newUser(t, "network"), policy("tier: kube-admin, order: 1, performanceHints: [AssumeNeededOnEveryNode]")))
	must(t, create(newUser(t, "network"), networkSet("", "nets: [0.0.0.0/0]")))
	refusedBy(t, "pod-addresses", func() error {
		return create(account("replicaset-controller"), podOn("n2", "y1", annotation("cni.projectcalico.org/ipv4pools", `["shop"]`), "", ""))
	})

	status := func(u user, kind, fields string) error {
		return u.dryRun(t, parse(t, object("v1", kind, "x", "", "status: {"+fields+"}"))[0])
	}
	must(t, status(newUser(t, "system:node:n2", "system:nodes"), "Pod", "phase: Running, podIP: 10.244.9.9, podIPs: [{ip: 10.244.9.9}]"))
	must(t, status(account("pod-garbage-collector"), "Pod", "phase: Failed"))
	must(t, status(account("causeway-controller"), "Service", "loadBalancer: {ingress: [{ip: 198.51.100.200}]}"))
	must(t, admin.dryRun(t, parse(t, object("v1", "Pod", "x", annotation("cni.projectcalico.org/podIPs", "10.244.9.9/32"), "status: {}"))[0]))
}
