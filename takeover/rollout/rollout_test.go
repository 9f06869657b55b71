package rollout

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/yaml"
)

func TestExclusion(t *testing.T) {
	const exclusion = `{key: causeway-net.github.io/takeover, operator: DoesNotExist}`
	terms := func(text string) string {
		return `nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [` + text + `]}}`
	}
	parse := func(text string) (a *corev1.Affinity) {
		if err := yaml.UnmarshalStrict([]byte(text), &a); err != nil {
			t.Fatal(err)
		}
		return a
	}
	for before, after := range map[string]string{
		`null`:                terms(`{matchExpressions: [` + exclusion + `]}`),
		`podAntiAffinity: {}`: "podAntiAffinity: {}\n" + terms(`{matchExpressions: [`+exclusion+`]}`),
		// An empty term matches no node, and must not begin to.
		terms(`{}, {matchFields: [{key: metadata.name}]}, {matchExpressions: [{key: a}]}`): terms(
			`{}, {matchFields: [{key: metadata.name}], matchExpressions: [` + exclusion + `]}, {matchExpressions: [{key: a}, ` + exclusion + `]}`),
	} {
		a, b := parse(before), parse(after)
		if got := withExclusion(a); !equality.Semantic.DeepEqual(got, b) || hasExclusion(a) || !hasExclusion(b) {
			t.Errorf("%s with the exclusion: %v", before, got)
		}
		if got := withoutExclusion(b); !equality.Semantic.DeepEqual(got, a) {
			t.Errorf("%s without the exclusion: %v", after, got)
		}
	}
	if hasExclusion(parse(terms(`{matchExpressions: [` + exclusion + `]}, {matchExpressions: [{key: a}]}`))) {
		t.Error("one of two terms counts as an exclusion")
	}
}

func TestReleaseImage(t *testing.T) {
	for version, tagged := range map[string]bool{
		"v1.2.3": true, "v1.2.3-rc.1": true, "dev": false, "f25b93c": false, "v1.2.3-4-gf25b93c": false, "v0.0.0-20261227004152-f25b93c00000": false,
	} {
		want := ""
		if tagged {
			want = "ghcr.io/causeway-net/causeway:" + version
		}
		if got := releaseImage(version); got != want {
			t.Errorf("%s: %q, want %q", version, got, want)
		}
	}
}
