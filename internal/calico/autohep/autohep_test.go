package autohep

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestName(t *testing.T) {
	for want, parts := range map[string][]string{
		"n1-auto-hep":                                          {"n1"},
		"n1-up-eth0.100-auto-hep":                              {"n1", "up", "eth0.100"},
		strings.Repeat("n", 244) + "-auto-hep":                 {strings.Repeat("n", 244)},
		"fsetawr4cyeogg79xle7sas6qytoq8j2wa55iiu0owe-auto-hep": {strings.Repeat("n", 250)},
	} {
		if got := Name(parts...); got != want {
			t.Errorf("%v: %s, want %s", parts, got, want)
		}
	}
}

func TestInvalidTemplates(t *testing.T) {
	for template, field := range map[string]string{
		`{generateName: b}`: "interfaceCIDRs",
		`{generateName: b, interfaceCIDRs: [192.0.2.1]}`:                  "interfaceCIDRs",
		`{generateName: b, interfacePattern: "("}`:                        "interfacePattern",
		`{generateName: a, interfacePattern: e}`:                          "generateName",
		`{generateName: B, interfacePattern: e}`:                          "generateName",
		`{interfacePattern: e}`:                                           "generateName",
		`{generateName: b, interfacePattern: e, nodeSelector: "a ="}`:     "nodeSelector",
		`{generateName: b, interfacePattern: e, labels: {a: "b c"}}`:      "labels",
		`{generateName: b, interfacePattern: e, annotations: {"a b": c}}`: "annotations",
	} {
		var in []v3.HostEndpointTemplate
		if err := yaml.UnmarshalStrict([]byte(`[{generateName: a, interfacePattern: e}, `+template+`]`), &in); err != nil {
			t.Fatal(err)
		}
		valid, invalid := ParseTemplates(in)
		if len(valid) != 1 || len(invalid) != 1 || invalid[0].Field != TemplatesField+"[1]."+field {
			t.Errorf("%s: %d valid, errors %v", template, len(valid), invalid)
		}
	}
}
