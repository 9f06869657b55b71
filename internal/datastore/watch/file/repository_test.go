package file_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

func TestCheckRepository(t *testing.T) {
	const (
		pool       = "{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.244.0.0/16}}\n"
		policy     = "{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: deny}, spec: {types: [Ingress]}}\n"
		deployment = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {}}\n"
		node       = "{apiVersion: projectcalico.org/v3, kind: Node, metadata: {name: a}, spec: {bgp: {ipv4Address: 192.0.2.1/24}}}\n"
	)
	kustomization := func(fields string) string {
		return "{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization, " + fields + "}\n"
	}
	for name, c := range map[string]struct {
		files   map[string]string
		stdin   string
		want    string // the accepted objects and the skipped kinds
		problem string // a part of a problem or of the error
	}{
		"subdirectories": {
			files: map[string]string{"a/b/pool.yaml": pool, "apps/web.yaml": deployment, ".github/ci.yaml": "on: [", "values.yaml": "ipPools: {}\n"},
			want:  "IPPool pods; map[Deployment:1 other file:1]",
		},
		"a chart": {
			files: map[string]string{"pool.yaml": pool, "chart/Chart.yaml": "name: x\n", "chart/templates/a.yaml": "{{ .Values }}"},
			want:  "IPPool pods; map[Helm chart:1]",
		},
		"an overlay": {
			files: map[string]string{
				"base/pool.yaml": pool, "prod/kustomization.yaml": kustomization("patches: [{path: nat.yaml}]"),
				"prod/nat.yaml": strings.Replace(pool, "cidr: 10.244.0.0/16", "natOutgoing: true", 1),
			},
			want: "IPPool pods; map[Kustomization:1 Kustomize patch:1]",
		},
		"one name in two namespaces": {
			files: map[string]string{
				"a/deny.yaml": policy, "a/kustomization.yaml": kustomization("namespace: a"),
				"b/deny.yaml": policy, "b/kustomization.yaml": kustomization("namespace: b"),
			},
			want: "NetworkPolicy a/deny; NetworkPolicy b/deny; map[Kustomization:2]",
		},
		"another program's IPPool": {
			files: map[string]string{"pool.yaml": pool + "---\n" + strings.Replace(pool, "projectcalico.org/v3", "whereabouts.cni.cncf.io/v1alpha1", 1)},
			want:  "IPPool pods; map[IPPool:1]",
		},
		"a ClusterNetworkPolicy of v1beta1": {
			stdin: "{apiVersion: policy.networking.k8s.io/v1beta1, kind: ClusterNetworkPolicy, metadata: {name: a}," +
				" spec: {tier: Admin, priority: 1, subject: {namespaces: {}}}}\n",
			want: "ClusterNetworkPolicy a; map[]",
		},
		"a pool that needs Kubernetes": {
			stdin: strings.Replace(pool, "/16", "/16, allowedUses: [LoadBalancer]", 1),
			want:  "IPPool pods; map[]",
		},
		"a rendered chart":     {stdin: deployment + "---\n" + pool, want: "IPPool pods; map[Deployment:1]"},
		"a failed renderer":    {stdin: "\n", problem: "standard input is empty"},
		"a wrong value":        {files: map[string]string{"a/pool.yaml": strings.Replace(pool, "/16", "/99", 1)}, problem: ".spec.cidr"},
		"a mistyped kind":      {files: map[string]string{"a/pool.yaml": strings.Replace(pool, "IPPool", "IPPoool", 1)}, problem: "IPPoool"},
		"a mistyped group":     {files: map[string]string{"a/pool.yaml": strings.Replace(pool, ".org", ".io", 1)}, problem: "projectcalico.io"},
		"an agent's directory": {files: map[string]string{"node.yaml": node, "sub/pool.yaml": pool}, problem: "sub"},
		"no manifests":         {files: map[string]string{"README.md": "text"}, problem: "contains no manifest"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for path, text := range c.files {
				path = filepath.Join(dir, path)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if c.stdin != "" {
				dir = "-"
			}
			result, err := file.CheckRepository([]string{dir}, strings.NewReader(c.stdin), watch.Options{Policy: true})
			if c.problem != "" {
				if got := fmt.Sprint(result.Problems, err); !strings.Contains(got, c.problem) {
					t.Errorf("no %q in %s", c.problem, got)
				}
				return
			}
			var got strings.Builder
			for _, o := range result.Accepted {
				fmt.Fprintf(&got, "%s; ", o.Key)
			}
			fmt.Fprint(&got, map[string]int(result.Skipped))
			if got.String() != c.want || err != nil || len(result.Problems) > 0 {
				t.Errorf("got %q, want %q; %v, %v", &got, c.want, result.Problems, err)
			}
		})
	}
}
