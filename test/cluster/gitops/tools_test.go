package gitops

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// tool is Flux or Argo CD.
type tool interface {
	// start runs the controllers, and hands the installation over to them as the guide does.
	start(t *testing.T)
	// notify does what a webhook of the Git server does.
	notify(t *testing.T)
	// synced returns nil if the tool reports that it has applied a commit.
	synced(ctx context.Context, commit string) error
	// failure is a script that prints the tool's last errors.
	failure() string
}

const guide = "guides/gitops.md"

func (s *site) annotate(t *testing.T, resource schema.GroupVersionResource, namespace, name, key, value string) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: %q}}}`, key, value)
	_, err := s.client.Resource(resource).Namespace(namespace).Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
	must(t, err)
}

func field(o unstructured.Unstructured, path ...string) string {
	text, _, _ := unstructured.NestedString(o.Object, path...)
	return text
}

// useTestServer puts the test's Git server into an example.
func (s *site) useTestServer(t *testing.T, file string) {
	s.sh(t, "sed -i 's#%s#http://%s/fleet.git#' deploy/examples/gitops/%s", exampleURL, gitAddress, file)
}

type flux struct{ *site }

var (
	gitRepositories = schema.GroupVersionResource{Group: "source.toolkit.fluxcd.io", Version: "v1", Resource: "gitrepositories"}
	kustomizations  = schema.GroupVersionResource{Group: "kustomize.toolkit.fluxcd.io", Version: "v1", Resource: "kustomizations"}
	helmReleases    = schema.GroupVersionResource{Group: "helm.toolkit.fluxcd.io", Version: "v2", Resource: "helmreleases"}
)

// bootstrap has the objects of `flux bootstrap`.
const bootstrap = `apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {url: "http://` + gitAddress + `/fleet.git", ref: {branch: main}, interval: 10s}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: flux-system, namespace: flux-system}
spec: {sourceRef: {kind: GitRepository, name: flux-system}, path: clusters/production, prune: true, interval: 10m}
`

func (f flux) run(t *testing.T) {
	f.sh(t, `kubectl apply --server-side -f %q/flux-crds && kubectl wait --for condition=Established crd --all
		kubectl create namespace flux-system
		mkdir -p artifacts fleet/clusters/production && touch fleet/clusters/production/.keep`, f.programs)
	for name, args := range map[string][]string{
		"source-controller":    {"--storage-path=artifacts", "--storage-addr=127.0.0.1:8071", "--storage-adv-addr=127.0.0.1:8071"},
		"kustomize-controller": nil,
		"helm-controller":      nil,
	} {
		f.daemon(t, name, name, []string{"RUNTIME_NAMESPACE=flux-system"}, append(args, "--metrics-addr=0", "--health-addr=127.0.0.1:0")...)
	}
	must(t, f.Apply(t.Context(), bootstrap))
}

func (f flux) start(t *testing.T) {
	f.run(t)
	f.useTestServer(t, "flux.yaml")
	f.follow(t, guide, "Hand over to Flux")
}

func (f flux) notify(t *testing.T) {
	t.Helper()
	list, err := f.client.Resource(gitRepositories).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	for _, o := range list.Items {
		f.annotate(t, gitRepositories, o.GetNamespace(), o.GetName(), "reconcile.fluxcd.io/requestedAt", time.Now().Format(time.RFC3339Nano))
	}
}

func (f flux) synced(ctx context.Context, commit string) error {
	for _, resource := range []schema.GroupVersionResource{kustomizations, helmReleases} {
		list, err := f.client.Resource(resource).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, o := range list.Items {
			conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
			ready := false
			for _, c := range conditions {
				c := c.(map[string]any)
				ready = ready || c["type"] == "Ready" && c["status"] == "True" && strings.Contains(fmt.Sprint(c["message"]), commit[:12])
			}
			if !ready {
				return fmt.Errorf("%s %s is not ready at %s: %v", o.GetKind(), o.GetName(), commit, conditions)
			}
		}
	}
	return nil
}

func (flux) failure() string {
	return "kubectl get helmreleases,kustomizations -A -o 'jsonpath={..conditions[*].message}'"
}

type argo struct{ *site }

var applications = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"}

// argoSettings has the objects that Argo CD's manifest and its API server create.
const argoSettings = `apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: test}
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default, namespace: argocd}
spec:
  sourceRepos: ["*"]
  destinations: [{server: "*", namespace: "*"}]
  clusterResourceWhitelist: [{group: "*", kind: "*"}]
`

func (a argo) start(t *testing.T) {
	if _, err := os.Stat("/usr/bin/git-verify-wrapper.sh"); err != nil {
		t.Fatalf("install this script of Argo CD (test/cluster/README.md): %v", err)
	}
	a.sh(t, `kubectl apply --server-side -f %q/argocd-crds && kubectl wait --for condition=Established crd --all
		kubectl create namespace argocd`, a.programs)
	must(t, a.Apply(t.Context(), argoSettings))
	a.daemon(t, "redis", "redis-server", nil, "--bind", "127.0.0.1", "--save", "")
	component := func(name string, args ...string) {
		// Outside a pod, the cluster "in-cluster" is that of KUBECONFIG.
		env := []string{
			"ARGOCD_BINARY_NAME=" + name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false",
			"ARGOCD_ASK_PASS_SOCK=" + a.dir + "/ask.sock", "ARGOCD_PLUGINSOCKFILEPATH=" + a.dir + "/tmp",
		}
		a.daemon(t, name, "argocd", env, append(args, "--redis=127.0.0.1:6379")...)
	}
	component("argocd-repo-server", "--address=127.0.0.1", "--metrics-address=127.0.0.1")
	component("argocd-application-controller", "--namespace=argocd", "--repo-server=127.0.0.1:8081")
	a.useTestServer(t, "argocd.yaml")
	a.follow(t, guide, "Hand over to Argo CD")
}

func (a argo) notify(t *testing.T) {
	t.Helper()
	for _, name := range []string{"causeway", "causeway-policies"} {
		a.annotate(t, applications, "argocd", name, "argocd.argoproj.io/refresh", "normal")
	}
}

func (a argo) synced(ctx context.Context, commit string) error {
	list, err := a.client.Resource(applications).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, o := range list.Items {
		state := field(o, "status", "sync", "status") + " at " + field(o, "status", "sync", "revision")
		if state != "Synced at "+commit || o.Object["operation"] != nil {
			return fmt.Errorf("the Application %s is %s; operation: %s", o.GetName(), state, field(o, "status", "operationState", "message"))
		}
	}
	return nil
}

func (argo) failure() string {
	return "kubectl -n argocd get application causeway -o 'jsonpath={..operationState.message} {..conditions[*].message} " +
		"{..syncResult.revision} {..operationState.phase} {.status.sync.status}'"
}
