package crdschema

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/deploy"
)

func TestValidate(t *testing.T) {
	ports := func(n int) string {
		end := "{ports: [" + strings.Repeat("80,", n) + "]}"
		return "{ingress: [{action: Allow, protocol: TCP, source: " + end + ", destination: " + end + "}]}"
	}
	for _, tc := range []struct{ kind, spec, want string }{
		{"GlobalNetworkPolicy", ports(256), ""},
		{"GlobalNetworkPolicy", ports(257), ".spec.ingress[0].source.ports: has 257 items; the CRD allows at most 256"},
		{"HostEndpoint", "{node: " + strings.Repeat("é", 253) + "}", ""},
		{"HostEndpoint", "{node: " + strings.Repeat("a", 254) + "}", ".spec.node: has 254 characters; the CRD allows at most 253"},
		{"NetworkPolicy", "{ingress: [{action: Allow, source: {ports: [web]}}]}", ""},
		{"NetworkPolicy", "{ingress: [{action: Allow, source: {ports: [web, 80]}}]}", ".spec.ingress[0].protocol: is missing"},
		{"NetworkPolicy", "{ingress: [{action: Allow, source: {selector: '!global()'}}]}", `.source.selector: is "!global()"; the CRD forbids this value`},
		{"NetworkPolicy", "{ingress: [{}]}", ".spec.ingress[0].action: is missing"},
		{"NetworkPolicy", "{ingress: [{action: Allow, source: {ports: [a b]}}]}", `.spec.ingress[0].source.ports[0]: is "a b"; the CRD requires the pattern`},
		{"NetworkPolicy", "{ingress: [{action: Allow, ipVersion: 4}], egress: null}", ""},
		{"NetworkSet", "{nets: [10.0.0.0/8, 10.0.0.0/8]}", ".spec.nets[1]: repeats item 0"},
		{"IPPool", "{cidr: 10.0.0.0/8, ipipMode: always}", `.spec.ipipMode: is "always"; the CRD allows only `},
		{"BGPPeer", "{asNumber: 4294967296}", ".spec.asNumber: is 4294967296; the CRD allows at most 4294967295"},
		{"BGPPeer", "{asNumber: -1}", ".spec.asNumber: is -1; the CRD requires at least "},
		{"Node", "{any: 1}", ""},
	} {
		var object map[string]any
		if err := yaml.Unmarshal([]byte("spec: "+tc.spec), &object, func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d }); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, p := range Validate(tc.kind, object) {
			got += fmt.Sprintf("%s: %s\n", p.Field, p.Message)
		}
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s %.80s: got %q, want %q", tc.kind, tc.spec, got, tc.want)
		}
	}
}

// TestKeywords fails if a CRD uses a keyword that Validate neither checks nor skips on purpose.
func TestKeywords(t *testing.T) {
	known := map[string]bool{
		"description": true, "type": true, "format": true, "nullable": true,
		"x-kubernetes-int-or-string": true, "x-kubernetes-map-type": true, "x-kubernetes-validations": true,
		"x-kubernetes-preserve-unknown-fields": true,
	}
	for field := range reflect.TypeFor[schema]().Fields() {
		known[field.Tag.Get("json")] = true
	}
	var walk func(file string, node any)
	walk = func(file string, node any) {
		s, _ := node.(map[string]any)
		for keyword, value := range s {
			if !known[keyword] {
				t.Errorf("%s: keyword %s is not checked", file, keyword)
			}
			switch keyword {
			case "items", "additionalProperties":
				walk(file, value)
			case "properties":
				for _, property := range value.(map[string]any) {
					walk(file, property)
				}
			}
		}
	}
	files, err := fs.Glob(deploy.CRDs, "crds/*")
	if err != nil || len(files) < 20 || len(schemas()) != len(files) {
		t.Fatalf("%d files, %d schemas: %v", len(files), len(schemas()), err)
	}
	for _, file := range files {
		var crd struct {
			Spec struct {
				Versions []struct{ Schema struct{ OpenAPIV3Schema any } }
			}
		}
		text, err := deploy.CRDs.ReadFile(file)
		if err != nil || yaml.Unmarshal(text, &crd) != nil {
			t.Fatalf("%s: %v", file, err)
		}
		walk(file, crd.Spec.Versions[0].Schema.OpenAPIV3Schema)
	}
}
