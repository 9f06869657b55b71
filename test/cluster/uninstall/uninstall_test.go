package uninstall_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

const allKinds = "daemonsets,deployments,jobs,pods,configmaps,secrets,leases,poddisruptionbudgets,serviceaccounts,roles,rolebindings," +
	"flowschemas,prioritylevelconfigurations,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings,customresourcedefinitions"

// left returns the objects with one of Causeway's or Calico's names.
func left(t *testing.T) string {
	t.Helper()
	return strings.Join(slices.DeleteFunc(strings.Fields(kubectl(t, "get", "-A", "-o", "name", allKinds)), func(name string) bool {
		return !strings.Contains(name, "causeway") && !strings.Contains(name, "calico") && !strings.Contains(name, "helm")
	}), " ")
}

var errInterrupted = errors.New("interrupted")

// interrupter loses the response to the first write of each method and resource, and then calls lost. Deletions count by
// API group.
type interrupter struct {
	next http.RoundTripper
	seen map[string]bool
	lost func()
}

func (i interrupter) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := i.next.RoundTrip(r)
	write := r.Method + " " + r.URL.Path
	if r.Method != http.MethodPost {
		write = path.Dir(write)
	}
	if group, ok := strings.CutPrefix(write, "DELETE /apis/"); ok {
		write, _, _ = strings.Cut(group, "/")
	}
	if err != nil || r.Method == http.MethodGet || strings.HasSuffix(write, "reviews") || i.seen[write] {
		return resp, err
	}
	i.seen[write] = true
	resp.Body.Close()
	i.lost()
	return nil, errInterrupted
}

// withPromptJobs returns a configuration whose Jobs have finished when their creation returns. A short NodeTimeout then
// applies only to the node "hung", also on a busy machine.
func (c *cluster) withPromptJobs() *rest.Config {
	api := rest.CopyConfig(config)
	api.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/jobs") {
				c.step(r.Context())
			}
			return response, err
		})
	})
	return api
}

// tenantsDaemonSet has the agents' name and labels in another namespace.
const tenantsDaemonSet = `{apiVersion: apps/v1, kind: DaemonSet,
metadata: {name: causeway-agent, namespace: default, labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}},
spec: {selector: {matchLabels: {app: tenant}}, template: {metadata: {labels: {app: tenant}}, spec: {containers: [{name: agent, image: tenant}]}}}}`

// TestInterrupted uninstalls a Helm release with k3s's paths from its own namespace, and is interrupted in every step.
func TestInterrupted(t *testing.T) {
	c := newCluster(t)
	install := []string{"install", "net", root + "/deploy/helm/causeway", "-n", "net", "--create-namespace",
		"--set", "bfd.enabled=true,image.tag=v9,imagePullSecrets={pull},agent.cniBinDir=/k3s/bin,agent.cniConfDir=/k3s/net.d"}
	helm(t, install...)
	c.setNode(t, "up", corev1.ConditionTrue)
	c.setNode(t, "unready", corev1.ConditionFalse)
	c.setNode(t, "down", corev1.ConditionUnknown)
	apply(t,
		`{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods, finalizers: [projectcalico.org/ippool-finalizer]}, spec: {cidr: 10.244.0.0/16}}`,
		`{apiVersion: projectcalico.org/v3, kind: Tier, metadata: {name: security, finalizers: [projectcalico.org/tier-controller]}, spec: {order: 1}}`,
		`{apiVersion: projectcalico.org/v3, kind: Tier, metadata: {name: default}, spec: {order: 1000000}}`,
		`{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: deny, namespace: default}, spec: {tier: security}}`,
		`{apiVersion: projectcalico.org/v3, kind: IPAMBlock, metadata: {name: 10-244-0-0-30}, spec: {cidr: 10.244.0.0/30, strictAffinity: false, unallocated: [],
allocations: [0, 0, 0, 1], attributes: [{handle_id: pods}, {handle_id: lb-1, secondary: {namespace: default, service: ours}}]}}`,
		`{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: red, namespace: default}, spec: {ipPools: [{name: egress}]}}`,
		`{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: causeway-controller, namespace: net}}`,
		`{apiVersion: v1, kind: Secret, metadata: {name: causeway-announce, namespace: net, labels: {app.kubernetes.io/name: causeway}}}`,
		`{apiVersion: v1, kind: Secret, metadata: {name: bgp-secrets, namespace: net, labels: {app.kubernetes.io/name: causeway}}}`,
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: causeway-team}}`,
		`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ippools.crd.projectcalico.org}, spec: {group: crd.projectcalico.org,
scope: Cluster, names: {kind: IPPool, plural: ippools}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`)
	apply(t, `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: samples.causeway-net.github.io}, spec: {group: causeway-net.github.io,
scope: Cluster, names: {kind: Sample, plural: samples}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`)
	copierCRD := filepath.Join(t.TempDir(), "crd.yaml")
	must(t, os.WriteFile(copierCRD, []byte(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: bgppeers.crd.projectcalico.org},
spec: {group: crd.projectcalico.org, scope: Cluster, names: {kind: BGPPeer, plural: bgppeers},
versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`), 0o600))
	kubectl(t, "create", "--field-manager=causeway-controller-v1", "-f", copierCRD)
	kubectl(t, "patch", "egressgateway", "red", "--as=system:serviceaccount:net:causeway-controller", "--as-group=system:masters", "--subresource=status", "--type=merge", "-p",
		`{"status":{"addresses":[{"address":"198.51.100.7"}],"conditions":[{"type":"Ready","status":"True","reason":"Assigned","message":"",
"observedGeneration":1,"lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`)
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "web"}, "up", "10.244.0.0")
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "stuck"}, "unready", "10.244.0.1")
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "away"}, "down", "10.244.0.2")
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "other-network"}, "up", "10.9.0.1")
	agent := map[string]string{"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "agent"}
	c.addPod(t, metav1.ObjectMeta{Namespace: "net", Name: "causeway-agent-1", Labels: agent}, "up", "192.0.2.1")
	c.addPod(t, metav1.ObjectMeta{Namespace: "net", Name: "causeway-agent-2", Labels: agent}, "down", "192.0.2.2")
	c.addService(t, "ours", "10.244.0.3")
	c.addService(t, "metallb", "203.0.113.1")

	cfg := uninstall.Config{BackupDir: t.TempDir(), NodeTimeout: 400 * time.Millisecond}
	api := c.withPromptJobs()
	apply(t, tenantsDaemonSet)
	plan, out := inspect(t, api, cfg)
	kubectl(t, "delete", "-n", "default", "daemonset/causeway-agent")
	contains(t, out.String(), "namespace net", "2 pods", "Node down is skipped", "sh.helm.release.v1.net.v1", "No controller recreates these pods: default/stuck, default/web")
	contains(t, fmt.Sprint(plan.Run(t.Context())), "--delete-pods")
	cfg.DeletePods = true
	unwritable := cfg
	unwritable.BackupDir = filepath.Join(cfg.BackupDir, "missing")
	plan, _ = inspect(t, api, unwritable)
	contains(t, fmt.Sprint(plan.Run(t.Context())), "--backup-dir")
	if _, err := uninstall.Inspect(t.Context(), config, uninstall.Config{Namespace: "kube-system"}); err == nil {
		t.Error("a wrong namespace is accepted")
	}

	flaky, seen := rest.CopyConfig(api), map[string]bool{}
	var interrupt context.CancelCauseFunc // a lost response alone is retried
	flaky.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return interrupter{next, seen, func() { interrupt(errInterrupted) }}
	})
	err := errInterrupted
	for errors.Is(err, errInterrupted) {
		ctx, cancel := context.WithCancelCause(t.Context())
		interrupt = cancel
		plan, out = inspect(t, flaky, cfg)
		err = plan.Run(ctx)
		cancel(nil)
	}
	contains(t, out.String(), "Not cleaned: down: it is down")
	if !errors.Is(err, uninstall.ErrNodesLeft) || len(seen) < 15 {
		t.Fatalf("after %d interruptions: %v\n%s", len(seen), err, out)
	}
	if got, want := left(t), "configmap/causeway-uninstall clusterrole.rbac.authorization.k8s.io/causeway-team "+
		"customresourcedefinition.apiextensions.k8s.io/ippools.crd.projectcalico.org"; got != want {
		t.Errorf("left: %s\nwant: %s", got, want)
	}
	if got, want := kubectl(t, "get", "pods,services,secrets", "-A", "-o", "jsonpath={range .items[*]}{.metadata.name}={.status.loadBalancer.ingress[*].ip} {end}"),
		"away= other-network= kubernetes= metallb=203.0.113.1 ours= bgp-secrets="; got != want {
		t.Errorf("the users' objects: %s\nwant: %s", got, want)
	}
	if nodes := kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].spec}{.items[*].metadata.annotations}"); strings.Contains(nodes, "causeway") ||
		strings.Contains(nodes, "calico") || strings.Count(nodes, `"unschedulable":true`) != 3 {
		t.Errorf("the Nodes must stay cordoned, without Causeway's taint and annotations: %s", nodes)
	}

	// The node returns. Its Job needs nothing that the first run deleted.
	c.setNode(t, "down", corev1.ConditionFalse)
	plan, _ = inspect(t, api, cfg)
	must(t, plan.Run(t.Context()))
	for node, account := range map[string]string{"up": "causeway-agent", "unready": "causeway-agent", "down": ""} {
		stored, _ := c.cleaned.Load(node)
		spec, _ := stored.(corev1.PodSpec)
		text, err := yaml.Marshal(spec)
		must(t, err)
		contains(t, string(text), "causeway:v9", "path: /k3s/bin", "path: /k3s/net.d", "name: pull")
		if spec.ServiceAccountName != account {
			t.Errorf("%s: ServiceAccount %q, want %q", node, spec.ServiceAccountName, account)
		}
	}
	if plan, out = inspect(t, api, cfg); !plan.Empty() {
		t.Errorf("something is left:\n%s", out)
	}

	// The first backup restores the configuration, with the pool enabled.
	helm(t, install...)
	files, err := filepath.Glob(filepath.Join(cfg.BackupDir, "*"))
	must(t, err)
	state, err := os.ReadFile(files[0])
	must(t, err)
	contains(t, string(state), "kind: IPAMBlock", "kind: DaemonSet", "name: web", "ip: 10.244.0.3", "cniBinDir: /k3s/bin")
	contains(t, kubectl(t, "apply", "-f", files[1]), "ippool.projectcalico.org/pods created", "tier.projectcalico.org/security created", "networkpolicy.projectcalico.org/deny created")
	if got := kubectl(t, "get", "ippools.projectcalico.org", "-o", "jsonpath={.items[*].spec.disabled}"); got != "" {
		t.Errorf("the restored pool has disabled: %s", got)
	}
	if got := kubectl(t, "get", "egressgateway", "red", "-o", "jsonpath={.spec.addresses[*]}"); got != "198.51.100.7" {
		t.Errorf("the restored gateway requests the addresses %q", got)
	}

	// A Job that never starts does not block the uninstall. A deleted node needs no cleanup.
	c.setNode(t, "hung", corev1.ConditionTrue)
	plan, out = inspect(t, api, cfg)
	if err := plan.Run(t.Context()); !errors.Is(err, uninstall.ErrNodesLeft) {
		t.Fatal(err)
	}
	contains(t, out.String(), "Not cleaned: hung: its cleanup Job did not finish")
	must(t, c.CoreV1().Nodes().Delete(t.Context(), "hung", metav1.DeleteOptions{}))
	cfg.NodeTimeout = time.Minute
	plan, _ = inspect(t, api, cfg)
	must(t, plan.Run(t.Context()))
	kubectl(t, "delete", "crd/ippools.crd.projectcalico.org", "clusterrole/causeway-team", "node/up", "node/unready", "node/down")
}

// TestOutage checks that one run completes although the first write of each kind loses its response.
func TestOutage(t *testing.T) {
	c := newCluster(t)
	must(t, apiserver.Apply(t.Context(), config, root+"/deploy/causeway.yaml"))
	c.setNode(t, "n1", corev1.ConditionTrue)
	kubectl(t, "patch", "node", "n1", "--subresource=status", "-p", `{"status":{"conditions":[{"type":"NetworkUnavailable","status":"False","reason":"CausewayIsUp"}]}}`)
	apply(t, `{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods, finalizers: [projectcalico.org/ippool-finalizer]}, spec: {cidr: 10.244.0.0/16}}`)
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "client"}, "n1", "10.244.0.1")

	checkHostAddress(t)

	flaky, seen, lost := rest.CopyConfig(config), map[string]bool{}, 0
	flaky.Wrap(func(next http.RoundTripper) http.RoundTripper { return interrupter{next, seen, func() { lost++ }} })
	plan, out := inspect(t, flaky, uninstall.Config{BackupDir: t.TempDir(), NodeTimeout: time.Minute, DeletePods: true})
	if err := plan.Run(t.Context()); err != nil || lost < 10 {
		t.Fatalf("after %d lost responses: %v\n%s", lost, err, out)
	}
	contains(t, out.String(), "retrying for up to", "Deleting 1 pod", "Causeway is uninstalled")
	if _, cleaned := c.cleaned.Load("n1"); !cleaned {
		t.Error("the node was not cleaned")
	}
	if plan, out = inspect(t, config, uninstall.Config{}); !plan.Empty() {
		t.Errorf("something is left:\n%s", out)
	}
	kubectl(t, "delete", "node/n1")
}

// TestOthers uninstalls the manifest from a cluster with Calico, and with another controller's finalizer.
func TestOthers(t *testing.T) {
	c := newCluster(t)
	must(t, apiserver.Apply(t.Context(), config, root+"/deploy/causeway.yaml"))
	c.setNode(t, "n1", corev1.ConditionTrue)
	c.setNode(t, "n2", corev1.ConditionTrue)
	// Without the category, the description of IPPool is that of an earlier release, and the description of BGPPeer is not ours.
	const uncategorized = `[{"op":"remove","path":"/spec/names/categories"},{"op":"replace","path":"/spec/versions/0/schema/openAPIV3Schema/description","value":%q}]`
	kubectl(t, "patch", "crd", "ippools.projectcalico.org", "--type=json", "-p", fmt.Sprintf(uncategorized, "IPPool is a range of addresses for pods."))
	kubectl(t, "patch", "crd", "bgppeers.projectcalico.org", "--type=json", "-p", fmt.Sprintf(uncategorized, ""))
	apply(t, `{apiVersion: projectcalico.org/v3, kind: BGPPeer, metadata: {name: tor}, spec: {peerIP: 192.0.2.1, asNumber: 64600}}`,
		`{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: held, finalizers: [example.com/hold]}, spec: {cidr: 10.244.0.0/16}}`,
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader}, rules: [{apiGroups: ["*"], resources: ["*"], verbs: [get, list]}]}`,
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reader},
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader}, subjects: [{kind: User, name: reader}]}`)
	cfg := uninstall.Config{BackupDir: t.TempDir(), NodeTimeout: time.Minute, DeletePods: true}

	c.addPod(t, metav1.ObjectMeta{Namespace: "kube-system", Name: "calico-node", Labels: map[string]string{"k8s-app": "calico-node"}}, "n2", "192.0.2.2")
	// There are no blocks, so only the Node's condition shows that this pod uses Causeway.
	kubectl(t, "patch", "node", "n1", "--subresource=status", "-p", `{"status":{"conditions":[{"type":"NetworkUnavailable","status":"False","reason":"CausewayIsUp"}]}}`)
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "no-block"}, "n1", "10.244.0.1")
	c.addPod(t, metav1.ObjectMeta{Namespace: "default", Name: "migrated"}, "n2", "10.244.1.1")
	reader := rest.CopyConfig(config)
	reader.Impersonate.UserName = "reader"
	plan, out := inspect(t, reader, cfg)
	contains(t, fmt.Sprint(plan.Refusal()), "lack the permission")
	contains(t, out.String(), "budgets: default/no-block\n", "Node n2 is skipped: it runs Calico", "The CRDs and objects of projectcalico.org stay")
	plan, _ = inspect(t, config, cfg)
	if err := plan.Run(t.Context()); !errors.Is(err, uninstall.ErrNodesLeft) {
		t.Fatal(err)
	}
	if _, cleaned := c.cleaned.Load("n2"); cleaned {
		t.Error("Calico's node was cleaned")
	}
	contains(t, kubectl(t, "get", "node/n2", "ippool/held", "-o", "yaml"), "projectcalico.org/IPv4Address")
	compareWithManifest(t, c)

	must(t, c.CoreV1().Pods("kube-system").Delete(t.Context(), "calico-node", metav1.DeleteOptions{}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// The run is canceled while it waits for the pool.
	watched, lists := rest.CopyConfig(config), -1
	watched.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "/ippools.projectcalico.org") || lists >= 0 && strings.HasSuffix(r.URL.Path, "/ippools") {
				if lists++; lists == 5 {
					cancel()
				}
			}
			return next.RoundTrip(r)
		})
	})
	plan, out = inspect(t, watched, cfg)
	contains(t, out.String(), "delete 23 CRDs", "not Causeway's, and stay with their objects: bgppeers.projectcalico.org")
	contains(t, fmt.Sprint(plan.Run(ctx)), "the finalizer example.com/hold of IPPool held", "Run the command again")
	contains(t, kubectl(t, "get", "ippool/held", "-o", "yaml"), "example.com/hold")
	kubectl(t, "patch", "ippool/held", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	plan, _ = inspect(t, config, cfg)
	must(t, plan.Run(t.Context()))
	if got := left(t); got != "customresourcedefinition.apiextensions.k8s.io/bgppeers.projectcalico.org" {
		t.Errorf("left: %s", got)
	}
	kubectl(t, "delete", "bgppeer/tor", "crd/bgppeers.projectcalico.org", "node/n1", "node/n2")
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// compareWithManifest checks that the Job of node n1 equals deploy/cleanup.yaml, except for its access to the API.
func compareWithManifest(t *testing.T, c *cluster) {
	t.Helper()
	text, err := os.ReadFile(root + "/deploy/cleanup.yaml")
	must(t, err)
	var job batchv1.Job
	must(t, yaml.Unmarshal(text, &job))
	stored, _ := c.cleaned.Load("n1")
	got, want := stored.(corev1.PodSpec), job.Spec.Template.Spec
	summary := func(p corev1.PodSpec) []any {
		c := p.Containers[0]
		slices.SortFunc(c.VolumeMounts, func(a, b corev1.VolumeMount) int { return strings.Compare(a.Name, b.Name) })
		args := slices.DeleteFunc(c.Args, func(arg string) bool { return arg == "--datastore=kubernetes" })
		return []any{p.Volumes, p.SecurityContext, p.Tolerations, p.HostNetwork, c.Image, args, c.VolumeMounts, c.SecurityContext, c.Resources}
	}
	if got, want := summary(got), summary(want); !reflect.DeepEqual(got, want) {
		t.Errorf("the Job has\n%v\ndeploy/cleanup.yaml has\n%v", got, want)
	}
}
