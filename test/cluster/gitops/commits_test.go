package gitops

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/sandbox"
)

var commits = flag.Int("commits", 100, "number of random commits and reverts")

const (
	v3API = "projectcalico.org/v3"
	v1API = "crd.projectcalico.org/v1"
)

func (s *site) path(file string) string { return filepath.Join(s.dir, "fleet/causeway", file) }

// edit changes a YAML file of the clone.
func (s *site) edit(t *testing.T, file string, change func(map[string]any)) {
	t.Helper()
	text, err := os.ReadFile(s.path(file))
	must(t, err)
	var content map[string]any
	must(t, yaml.Unmarshal(text, &content))
	change(content)
	text, err = yaml.Marshal(content)
	must(t, err)
	must(t, os.WriteFile(s.path(file), text, 0o644))
}

// toggleValue removes a value of the chart, or sets it if it is missing. path is separated by dots.
func (s *site) toggleValue(t *testing.T, path, value string) {
	t.Helper()
	s.edit(t, "values.yaml", func(values map[string]any) {
		keys := strings.Split(path, ".")
		if _, found, _ := unstructured.NestedFieldNoCopy(values, keys...); found {
			unstructured.RemoveNestedField(values, keys...)
			return
		}
		var parsed any
		must(t, yaml.Unmarshal([]byte(value), &parsed))
		must(t, unstructured.SetNestedField(values, parsed, keys...))
	})
}

// object is a file in the directory "policies".
type object struct{ kind, name, spec string }

func (o object) file() string { return "policies/" + o.name + ".yaml" }

func (s *site) write(t *testing.T, apiVersion string, o object) {
	t.Helper()
	metadata := "name: " + o.name
	if o.kind == "NetworkPolicy" {
		metadata += ", namespace: default"
	}
	text := fmt.Sprintf("apiVersion: %s\nkind: %s\nmetadata: {%s}\nspec: {%s}\n", apiVersion, o.kind, metadata, o.spec)
	must(t, os.WriteFile(s.path(o.file()), []byte(text), 0o644))
}

// toggleFile removes an object's file, or writes it if it is missing.
func (s *site) toggleFile(t *testing.T, apiVersion string, o object) {
	t.Helper()
	if os.Remove(s.path(o.file())) != nil {
		s.write(t, apiVersion, o)
	}
}

var shopPool = object{"IPPool", "shop", "cidr: 10.245.0.0/24, blockSize: 28, assignmentMode: Manual"}

// randomValues are the chart's values that commits set and remove. The pods use the first two pools.
var randomValues = [][2]string{
	{"ipPools.pods-ipv4", "{cidr: 10.244.0.0/16, natOutgoing: true}"},
	{"ipPools.pods-ipv6", `{cidr: "fd44::/48"}`},
	{"ipPools.spare", "{cidr: 10.246.0.0/24, assignmentMode: Manual}"},
	{"bgpPeers.spare", `{peerIP: 192.0.2.9, asNumber: 65009, nodeSelector: "rack == 'none'"}`},
	{"bgpConfiguration.serviceLoadBalancerIPs", "[{cidr: 203.0.113.0/24}]"},
	{"felixConfiguration", "{flowLogsLocalReporter: Enabled}"},
	{"felixConfiguration.logSeverityScreen", "Warning"},
	{"ipamConfiguration", "{maxBlocksPerHost: 30}"},
	{"kubeControllersConfiguration", "{controllers: {loadBalancer: {assignIPs: RequestedServicesOnly}}}"},
	{"policies.tenants", "true"},
	{"flowControl.enabled", "false"},
	{"controller.nodeGrace", "7m"},
	{"agent.bgpSecrets", "[one, two]"},
}

// change makes a random change in the clone, and returns its description.
func (s *site) change(t *testing.T, random *rand.Rand) string {
	apiVersion := []string{v3API, v1API}[random.IntN(2)]
	number := 1 + random.IntN(9)
	files := []object{
		shopPool,
		{"IPPool", "lab", "cidr: 10.247.0.0/24, assignmentMode: Manual"},
		{"BGPPeer", "monitor", fmt.Sprintf(`peerIP: 192.0.2.10, asNumber: 6500%d, nodeSelector: "rack == 'none'"`, number)},
		{"GlobalNetworkPolicy", "quarantine", fmt.Sprintf(`order: %d, selector: "has(quarantine)", types: [Ingress, Egress]`, number)},
		{"NetworkPolicy", "orders", fmt.Sprintf(`order: %d, selector: "has(orders)", types: [Ingress]`, number)},
	}
	file := files[random.IntN(len(files))]
	const deny = "policies/default-deny.yaml"
	switch n := random.IntN(20); {
	case n < 8:
		value := randomValues[random.IntN(len(randomValues))]
		s.toggleValue(t, value[0], value[1])
		return "toggle " + value[0]
	case n < 9:
		s.toggleValue(t, "ipPools.pods-ipv4.natOutgoing", "true")
		s.edit(t, "values.yaml", func(values map[string]any) {
			must(t, unstructured.SetNestedField(values, "10.244.0.0/16", "ipPools", "pods-ipv4", "cidr"))
		})
		return "toggle natOutgoing"
	case n < 13:
		s.toggleFile(t, apiVersion, file)
		return fmt.Sprintf("toggle %s in %s", file.name, apiVersion)
	case n < 15:
		if text, err := os.ReadFile(s.path(file.file())); err == nil {
			apiVersion = strings.Fields(string(text))[1]
		}
		s.write(t, apiVersion, file)
		return fmt.Sprintf("write %s in %s", file.name, apiVersion)
	case n < 17:
		name := fmt.Sprintf("default-deny-%d", random.IntN(1000))
		s.edit(t, deny, func(o map[string]any) {
			o["apiVersion"] = apiVersion
			o["metadata"] = map[string]any{"name": name}
		})
		return fmt.Sprintf("rename the default-deny policy to %s in %s", name, apiVersion)
	}
	if _, err := os.Stat(s.path(file.file())); err != nil || random.IntN(3) > 0 {
		file.name = "default-deny"
	}
	s.edit(t, file.file(), func(o map[string]any) {
		o["apiVersion"] = map[any]string{v3API: v1API, v1API: v3API}[o["apiVersion"]]
		apiVersion = o["apiVersion"].(string)
	})
	return fmt.Sprintf("move %s to %s", file.name, apiVersion)
}

// randomCommits makes commits and reverts. After each, the cluster must equal a fresh installation.
func (r *run) randomCommits(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("CAUSEWAY_TEST_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range *commits {
		if i > 0 && random.IntN(3) == 0 {
			r.revert(t)
		} else {
			r.commit(t, r.change(t, random))
		}
	}
	t.Logf("%d commits; %d allowed and %d forbidden packets", *commits, r.probes.sent, r.probes.forbidden)
}
