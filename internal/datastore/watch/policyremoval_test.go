package watch

import (
	"fmt"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/model"
)

// TestDeletedPolicyInputs checks that the deletion of each kind of object reaches the policy engine.
func TestDeletedPolicyInputs(t *testing.T) {
	j := join(t, policyOptions)
	before := len(j.sync())
	objects := []*Object{
		Check(policyObject(t, "tier", "t", "{order: 1}"), policyOptions),
		Check(policyObject(t, "ns", "prod/s", "{nets: [10.0.0.0/8]}"), policyOptions),
		Check(policyObject(t, "gns", "s", "{nets: [10.0.0.0/8]}"), policyOptions),
	}
	for _, o := range objects {
		j.Set(o)
	}
	j.SetNamespace(model.Namespace{Name: "prod"})
	j.SetServiceAccount(model.ServiceAccount{Namespace: "prod", Name: "sa"})
	if w := j.sync(); len(w) != before+5 {
		t.Fatalf("the engine has %v, want five more objects than %d", w, before)
	}
	for _, o := range objects {
		j.Remove(o.Key)
	}
	j.RemoveNamespace("prod")
	j.RemoveServiceAccount("prod", "sa")
	if w := j.sync(); len(w) != before {
		t.Errorf("after the deletions the engine has %v", w)
	}
}

func TestPortsOfSlice(t *testing.T) {
	for ports, want := range map[string]string{
		"":                            "[0/0]",
		"{name: all}":                 "[0/0]",
		"{port: 80}":                  "[6/80]",
		"{port: 9, protocol: SCTP}":   "[132/9]",
		"{port: 1, protocol: UDP},{}": "[17/1 0/0]",
	} {
		var s discoveryv1.EndpointSlice
		text := "{metadata: {labels: {kubernetes.io/service-name: web}}, endpoints: [{addresses: [10.0.0.1]}], ports: [" + ports + "]}"
		if err := yaml.UnmarshalStrict([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		_, endpoints := ReadSlice(&s)
		var got []string
		for _, e := range endpoints {
			got = append(got, fmt.Sprintf("%d/%d", e.Protocol, e.Port))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("the ports [%s] give %v, want %s", ports, got, want)
		}
	}
}
