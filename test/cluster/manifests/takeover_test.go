package manifests_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/deploy"
	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/cluster/rights"
)

// TestTakeoverSettings checks that causewayctl installs the same objects as the chart with the values that it prints.
func TestTakeoverSettings(t *testing.T) {
	for _, takeover := range []bool{true, false} {
		c := rollout.InstallConfig{
			Namespace: "net", Takeover: takeover, Image: "example.net/causeway:v9", PullSecrets: []string{"registry"}, CNIBinDir: "/srv/bin", CNIConfDir: "/srv/conf",
			IPAutodetection: `interface=eth\d`, IP6Autodetection: "none", IPForwarding: true, APIHost: "192.0.2.1", APIPort: "6443", BGPSecrets: []string{"a", "b"}, PodAnnotations: true,
			CalicoCNIFile: "10-calico.conflist",
		}
		values := filepath.Join(t.TempDir(), "values.yaml")
		must(t, os.WriteFile(values, []byte(c.HelmValues()), 0o600))
		want, err := template(t, "--namespace", "net", "--values", values, "--set", "image.repository=example.net/causeway,image.tag=v9,imagePullSecrets={registry}")
		must(t, err)
		rendered, err := rollout.Render(c)
		must(t, err)
		var got []byte
		for _, o := range rendered {
			if o.GetKind() == "CustomResourceDefinition" {
				if takeover && strings.HasSuffix(o.GetName(), "projectcalico.org") {
					t.Errorf("a takeover installs the CRD %s", o.GetName())
				}
				continue
			}
			text, err := yaml.Marshal(o.Object)
			must(t, err)
			got = slices.Concat(got, []byte("---\n"), []byte(strings.ReplaceAll(string(text), "        resources: {}\n", "")))
		}
		same(t, "causewayctl's manifest", objects(t, got), objects(t, want))
	}
}

// TestTakeoverIsOptional checks that only the takeover's manifest has its rights, and that it avoids Calico's ports.
func TestTakeoverIsOptional(t *testing.T) {
	for _, text := range []string{"--takeover", "causeway-takeover", "takeover-status", "[crd.projectcalico.org]", "pods/status], verbs"} {
		if strings.Contains(deploy.Manifest, text) || !strings.Contains(deploy.TakeoverManifest, text) {
			t.Errorf("%s must be in takeover.yaml and not in causeway.yaml", text)
		}
	}
	for _, text := range []string{"9099", "9098", "causeway-tiered-policies", "validationActions: [Warn]"} {
		if !strings.Contains(deploy.Manifest, text) || strings.Contains(deploy.TakeoverManifest, text) {
			t.Errorf("%s must be in causeway.yaml and not in takeover.yaml", text)
		}
	}
}

// TestTakeoverControllerRights checks that the controller gets only the documented rights on Calico's objects.
// test/cluster/controller runs it with those.
func TestTakeoverControllerRights(t *testing.T) {
	doc, err := os.ReadFile(filepath.Join(root, "takeover/controller/controller.go"))
	must(t, err)
	var got, want []string
	for _, m := range regexp.MustCompile(`(?m)^//\s+crd\.projectcalico\.org +(\w+) +(.+)$`).FindAllStringSubmatch(string(doc), -1) {
		for verb := range strings.SplitSeq(m[2], ", ") {
			want = append(want, verb+" "+m[1])
		}
	}
	grants, err := rights.Grants([]byte(deploy.TakeoverManifest))
	must(t, err)
	for _, g := range grants {
		if g.User == "kube-system/causeway-controller" && g.Group == "crd.projectcalico.org" {
			got = append(got, g.Verb+" "+g.Resource)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("granted    %q\ndocumented %q", got, want)
	}
}
