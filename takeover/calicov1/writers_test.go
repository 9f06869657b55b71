package calicov1

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestWriter(t *testing.T) {
	const library = "Go-http-client"
	for _, c := range []struct{ kind, name, manager, annotations, want string }{
		{"GlobalNetworkPolicy", "a", "Terraform", "", "Terraform"},
		{"GlobalNetworkPolicy", "a", library, "", "an unknown client"},
		{"GlobalNetworkPolicy", "a", library, `projectcalico.org/metadata: '{"generation":1}'`, "calicoctl"},
		{"GlobalNetworkPolicy", "a", library, `projectcalico.org/metadata: '{"managedFields":[{"manager":"helm"}]}'`, ""},
		{"HostEndpoint", "a", library, `projectcalico.org/metadata: '{"labels":{"projectcalico.org/created-by":"calico-kube-controllers"}}'`, ""},
		{"IPPool", "default-ipv4-ippool", library, "projectcalico.org/metadata: '{}'", ""},
		{"FelixConfiguration", "default", "operator", "", ""},
		{"FelixConfiguration", "default", "kubectl-patch", "", ""},
		{"FelixConfiguration", "default", "helm", "meta.helm.sh/release-name: rke2-calico", "helm"},
		{"FelixConfiguration", "default", library,
			`projectcalico.org/metadata: '{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"crd.projectcalico.org/v1"}}'`, "kubectl"},
	} {
		var o unstructured.Unstructured
		text := fmt.Appendf(nil, `{apiVersion: crd.projectcalico.org/v1, kind: %s, metadata: {name: %s, managedFields: [{manager: %s, fieldsV1: {"f:spec": {}}}], annotations: {%s}}}`,
			c.kind, c.name, c.manager, c.annotations)
		if err := yaml.Unmarshal(text, &o); err != nil {
			t.Fatal(err)
		}
		if got := writer(&o); got != c.want {
			t.Errorf("%s: got %q, want %q", text, got, c.want)
		}
	}
}
