// Package servicemap_test checks the service map's lookups with a real API server and the roles of deploy/operator.yaml.
package servicemap_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/servicemap"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config = c }) }

const objects = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-operator-nodes}
subjects: [{kind: User, name: operator}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: default}
spec: {podSelector: {}, ingress: [{ports: [{port: 1}]}, {ports: [{port: 2}]}]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: db, namespace: default}
spec: {ingress: [{action: Pass}], egress: [{action: Deny}]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: db}
spec: {selector: has(db)}
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: db}
spec: {tier: Admin, priority: 1, subject: {namespaces: {}}, ingress: [{name: first, action: Deny, from: [{namespaces: {}}]}]}
`

func TestLookups(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must(os.WriteFile(kubeconfig, fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: it, contexts: [{name: it, context: {cluster: it, user: it}}],
clusters: [{name: it, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: it, user: {token: %q, as: operator}}]}`, config.Host, config.BearerToken), 0o600))
	f, err := fleet.Open(fleet.Config{Kubeconfig: kubeconfig, Namespace: "kube-system", Each: time.Minute}, "test")
	must(err)
	get := func(route string, q any) string {
		text, err := json.Marshal(q)
		must(err)
		w := httptest.NewRecorder()
		servicemap.New(f).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/flows/"+route+"?q="+url.QueryEscape(string(text)), nil))
		return w.Body.String()
	}
	wait := sandbox.Wait{Interval: 100 * time.Millisecond}
	want := func(route string, q any, text string) {
		t.Helper()
		if !wait.Reached(func() bool { return strings.Contains(get(route, q), text) }) {
			t.Fatalf("%s %v: %s, want %s", route, q, get(route, q), text)
		}
	}
	apply := func(text string) {
		_, err := apiserver.ApplyYAML(t.Context(), config, []byte(text))
		must(err)
	}
	web := flows.Identity{Type: flows.Workload, Namespace: "default", Name: "web", Labels: map[string]string{"track": "canary"}}
	want("pods", web, "deploy/operator.yaml grants")

	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/network-policy-api").Output()
	must(err)
	must(apiserver.Apply(t.Context(), config, "../../../deploy/crds", "../../../deploy/operator.yaml",
		filepath.Join(strings.TrimSpace(string(dir)), "config/crd/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml")))
	apply(objects)
	kube := model.PolicyID{Kind: model.PolicyKubernetes, Namespace: "default", Name: "db"}
	for text, d := range map[string]flows.Decision{
		`"ports:\n- port: 2\n`:    {Reason: flows.ByRule, Policy: kube, Rule: 1},
		"no longer has this rule": {Reason: flows.ByRule, Policy: kube, Rule: 2},
		`"action: Deny\n"`:        {Reason: flows.ByRule, Policy: model.PolicyID{Kind: model.PolicyNamespaced, Namespace: "default", Name: "db"}, Egress: true},
		"name: first":             {Reason: flows.ByRule, Policy: model.PolicyID{Kind: model.PolicyCluster, Name: "db"}},
		"selector: has(db)":       {Reason: flows.ByTier, Policy: model.PolicyID{Kind: model.PolicyGlobal, Name: "db"}},
		"no longer exists":        {Reason: flows.ByRule, Policy: model.PolicyID{Kind: model.PolicyGlobal, Name: "gone"}},
		"not a kind":              {Reason: flows.ByDefault},
	} {
		want("rule", d, text)
	}

	changed := func() time.Time {
		var r struct{ Changed time.Time }
		must(json.Unmarshal([]byte(get("rule", flows.Decision{Policy: kube})), &r))
		return r.Changed
	}
	created, port := changed(), 2
	if !wait.Reached(func() bool { // the times have whole seconds
		port++
		apply(strings.Replace(objects, "port: 2", fmt.Sprint("port: ", port), 1))
		return changed().After(created)
	}) {
		t.Error("an edit does not advance the time of the last change")
	}

	admin, err := kubeapi.New(config)
	must(err)
	pods := admin.Core.CoreV1().Pods("default")
	for _, x := range []struct {
		name, track, address string
		phase                corev1.PodPhase
	}{
		{"web-bbbbb", "stable", "10.244.0.1", corev1.PodRunning},
		{"web-ccccc", "canary", "10.244.0.2", corev1.PodFailed},
		{"web-ddddd", "canary", "", corev1.PodPending},
		{"web-fffff", "canary", "10.244.0.3", corev1.PodRunning},
		{"web-admin-bbbbb", "canary", "10.244.0.2", corev1.PodRunning},
	} {
		p, err := pods.Create(t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: x.name, Labels: map[string]string{"track": x.track}},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}, metav1.CreateOptions{})
		must(err)
		p.Status.Phase, p.Status.PodIP = x.phase, x.address
		_, err = pods.UpdateStatus(t.Context(), p, metav1.UpdateOptions{})
		must(err)
	}
	want("pods", web, `["default/web-fffff","default/web-bbbbb"]`)
}
