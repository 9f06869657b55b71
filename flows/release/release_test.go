package release

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

func object(t *testing.T, text string) (out map[string]any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &out); err != nil {
		t.Fatal(err)
	}
	return clone(out)
}

// TestRemovedLabels has a Namespace with the labels a, b and other. The manifest has only a.
func TestRemovedLabels(t *testing.T) {
	owns := func(manager, operation, labels string) string {
		return "{manager: " + manager + ", operation: " + operation + ", fieldsV1: {'f:metadata': {'f:labels': {" + labels + "}}}}"
	}
	const last = `annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"metadata":{"labels":{"a":"1","b":"1"}}}'}, `
	both, operator := "'f:a': {}, 'f:b': {}", owns("operator", "Apply", "'f:other': {}")
	for name, c := range map[string]struct{ metadata, manager, want string }{
		"server side":     {"managedFields: [" + operator + ", " + owns("gitops", "Apply", both) + "]", "", "a other"},
		"shared label":    {"managedFields: [" + owns("operator", "Apply", "'f:b': {}") + ", " + owns("gitops", "Apply", both) + "]", "", "a b other"},
		"client side":     {last + "managedFields: [" + operator + ", " + owns(clientSideManager, "Update", both) + "]", "", "a other"},
		"Helm 3":          {"managedFields: [" + owns("helm", "Update", both) + "]", "", "a other"},
		"kubectl create":  {"managedFields: [" + owns("kubectl-create", "Update", both) + "]", "", "a b other"},
		"another manager": {"managedFields: [" + owns("gitops", "Apply", both) + "]", "new", "a b other"},
	} {
		key := model.Object{Kind: Namespace, Name: "n"}
		live := Reduce(key, object(t, "{apiVersion: v1, kind: Namespace, metadata: {labels: {a: '1', b: '1', other: '1'}, "+c.metadata+"}}"))
		m := file.Manifest{Key: key, Content: object(t, "{apiVersion: v1, kind: Namespace, metadata: {labels: {a: '1'}}}")}
		result, err := NewUpdate(m, live.Content, nil, c.manager).Result()
		var got []string
		for _, name := range []string{"a", "b", "other"} {
			if label(result, name) != "" {
				got = append(got, name)
			}
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestReduceOmitsConfidentialFields(t *testing.T) {
	const template = `{"metadata": {"labels": {"app": "web"}, "annotations": {"x": "secret"}},
		"spec": {"containers": [{"name": "c", "env": [{"name": "A", "value": "secret"}], "ports": [{"containerPort": 80}]}]}}`
	for _, text := range []string{
		`{"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": ` + template + `}}`,
		`{"apiVersion": "batch/v1", "kind": "CronJob", "spec": {"jobTemplate": {"spec": {"template": ` + template + `}}}}`,
		`{"apiVersion": "v1", "kind": "Pod", ` + template[1:],
	} {
		live := object(t, text)
		set(live, strings.Join(strings.Fields(text), " "), "metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration")
		m := Reduce(KeyOf(live), live)
		w, err := WorkloadOf(m)
		if strings.Contains(string(Marshal(m.Content)), "secret") || err != nil || w.Labels["app"] != "web" || len(w.Declared) != 1 {
			t.Errorf("%s\n%+v, %v", Marshal(m.Content), w, err)
		}
	}
}

func TestLost(t *testing.T) {
	before := object(t, `{metadata: {labels: {a: '1', b: '', kubernetes.io/metadata.name: x}},
spec: {selector: {app: a, track: b}, ports: [{port: 1}, {port: 2}], rules: [{a: 1, b: 1}], order: 1}}`)
	after := object(t, "{metadata: {labels: {a: '2'}}, spec: {selector: {app: a}, ports: [{port: 1}], rules: [{a: 1}], order: 2}}")
	labels, fields := Lost(before, after)
	if got := strings.Join(append(labels, fields...), " "); got != "b .spec.ports .spec.rules[].b .spec.selector.track" {
		t.Errorf("got %s", got)
	}
}
