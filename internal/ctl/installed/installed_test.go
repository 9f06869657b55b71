package installed

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

// TestProblems has the objects that the controllers in test/cluster/gitops write.
func TestProblems(t *testing.T) {
	const (
		byKustomization = "labels: {kustomize.toolkit.fluxcd.io/name: root, kustomize.toolkit.fluxcd.io/namespace: flux-system}"
		byRelease       = "labels: {helm.toolkit.fluxcd.io/name: net, helm.toolkit.fluxcd.io/namespace: flux-system}"
		byApplication   = `annotations: {argocd.argoproj.io/tracking-id: "team_net:apps/DaemonSet:kube-system/causeway-agent"}`
		release         = "kind: HelmRelease, metadata: {name: net, namespace: flux-system, " + byKustomization + "}"
		listed          = "inventory: {entries: [{id: flux-system_net_helm.toolkit.fluxcd.io_HelmRelease}]}"
		refused         = `, conditions: [{message: "ValidatingAdmissionPolicy 'causeway-helmrelease' denied request"}]`
	)
	for name, c := range map[string]struct {
		marks, status, want string
		tier                string // more metadata
		code                int    // of the requests for the tools' objects
	}{
		"a terminating tier":      {tier: `deletionTimestamp: "2027-01-01T00:00:00Z"`, want: "Tier security: is being deleted"},
		"no tool":                 {},
		"a release in Git":        {marks: byRelease, status: listed},
		"before the first apply":  {marks: byRelease},
		"a pruned release":        {marks: byRelease, status: "inventory: {entries: []}", want: "HelmRelease flux-system/net: the Kustomization"},
		"a refused deletion":      {marks: byRelease, status: listed + refused, want: "HelmRelease flux-system/net: the Kustomization"},
		"a pruned manifest":       {marks: byKustomization, status: listed, want: "DaemonSet kube-system/causeway-agent: the Kustomization"},
		"an Application":          {marks: byApplication, status: "resources: [{kind: DaemonSet, name: causeway-agent}]"},
		"an emptied Application":  {marks: byApplication, status: "resources: [{kind: DaemonSet, name: causeway-agent, requiresPruning: true}]", want: "the Application argocd/net"},
		"the rights of 0.6.0":     {marks: byRelease, code: http.StatusForbidden},
		"a failing API server":    {marks: byRelease, code: http.StatusInternalServerError, want: "cannot check the installation"},
		"a deleted Kustomization": {marks: byKustomization, code: http.StatusNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			status := ", status: {" + c.status + "}"
			objects := map[string]string{
				"causeway-agent": "apiVersion: apps/v1, kind: DaemonSet, metadata: {name: causeway-agent, namespace: kube-system, " + c.marks + "}",
				"default":        "apiVersion: projectcalico.org/v3, kind: ClusterInformation",
				"net":            "apiVersion: helm.toolkit.fluxcd.io/v2, " + release,
				"root":           "apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: root, namespace: flux-system}" + status,
				"tiers":          "apiVersion: projectcalico.org/v3, kind: TierList, items: [{metadata: {name: security, " + c.tier + "}}]",
				"applications":   "apiVersion: argoproj.io/v1alpha1, kind: ApplicationList, items: [{metadata: {name: net, namespace: argocd}" + status + "}]",
			}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if c.code != 0 && strings.Contains(r.URL.Path, "fluxcd") {
					w.WriteHeader(c.code)
					return
				}
				body, err := yaml.YAMLToJSON([]byte("{" + objects[path.Base(r.URL.Path)] + "}"))
				if err != nil {
					t.Error(err)
				}
				w.Header().Set("Content-Type", "application/json")
				_, _ = w.Write(body)
			}))
			defer server.Close()
			problems := Problems(t.Context(), &rest.Config{Host: server.URL}, "kube-system")
			if (len(problems) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(problems), c.want) {
				t.Errorf("got %v, want %q", problems, c.want)
			}
		})
	}
}
