package api_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var briefly = sandbox.Wait{Timeout: deadline, Interval: 50 * time.Millisecond}

func domainSet(names string) string {
	return object("GlobalNetworkSet", "names", "spec: {allowedEgressDomains: ["+names+"]}")
}

func egressTo(destination string) string {
	return object("GlobalNetworkPolicy", "names", "spec: {egress: [{action: Allow, protocol: TCP, destination: {"+destination+"}}]}")
}

// dryRun returns the API server's error for a new object.
func dryRun(t *testing.T, manifest string) error {
	t.Helper()
	var o unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(manifest), &o.Object); err != nil {
		t.Fatal(err)
	}
	_, err := resource(t, &o).Create(t.Context(), &o, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

func applyFile(t *testing.T, path string) {
	t.Helper()
	if err := apiserver.Apply(t.Context(), config, path); err != nil {
		t.Fatal(err)
	}
}

func domainsReady(t *testing.T) {
	t.Helper()
	ready(t)
	applyFile(t, "../../../deploy/policies/warnings-domains.yaml")
	briefly.Until(t, "the admission policy applies", func() bool { return dryRun(t, domainSet("a..test")) != nil })
}

func manifestFile(t *testing.T, manifest string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "object.yaml")
	if err := os.WriteFile(path, []byte("---\n"+manifest+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestRandomDomainNames compares admission with domain.Parse. In Cilium the two differed in underscores (cilium/cilium#15801).
func TestRandomDomainNames(t *testing.T) {
	domainsReady(t)
	label := strings.Repeat("a", 63)
	longest := strings.Repeat(label+".", 3) + label[:61]
	names := []string{
		"", ".", "*", "*.", "_a.test", "API.Example.org.", "a.*.test", "*.*.test", "*a.test", "a*.test", "a.test..", "a.test\n", "https://a.test", "bücher.test",
		"192.0.2.1", "192.0.2.1.", "192.0.2.01", "192.0.2.256", "192.0.2.0/24", "2001:db8::1", label, label + "a", longest, longest + ".", longest + "a", longest + "a.",
	}
	seed := sandbox.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	parts := []string{"a", "Z", "1", "1.", "a.", ".a", ".", "*.", "*", "-", "_", label, label + "."}
	for range 200 {
		name := ""
		for range 1 + random.IntN(6) {
			name += parts[random.IntN(len(parts))]
		}
		names = append(names, name)
	}
	for c := range 128 {
		names = append(names, fmt.Sprintf("a%cb.test", c))
	}
	for _, name := range names {
		_, want := domain.Parse(name)
		for _, manifest := range []string{domainSet(fmt.Sprintf("a.test, %q", name)), egressTo(fmt.Sprintf("domains: [a.test, %q]", name))} {
			if got := dryRun(t, manifest); (got == nil) != (want == nil) || got != nil && !strings.Contains(got.Error(), `" must `) {
				t.Fatalf("%s\nthe API server: %v\ndomain.Parse: %v", manifest, got, want)
			}
		}
	}
}

// TestDomainRules checks that the API server and `causewayctl check` refuse the same objects, with the same remedy.
func TestDomainRules(t *testing.T) {
	domainsReady(t)
	const names = "domains: [a.test]"
	staged := func(spec string) string { return object("StagedGlobalNetworkPolicy", "names", "spec: {"+spec+"}") }
	many := func(n int) string { return strings.Repeat(strings.Repeat("a", 60)+".example.org, ", n) }
	cases := map[string]string{
		egressTo(names + `, ports: [443, "80:90", "22"], notNets: [10.0.0.0/8]`): "",
		domainSet(""):          "",
		domainSet(many(10000)): "",
		staged("egress: [" + strings.Repeat("{action: Allow, destination: {domains: ["+many(10)+"]}}, ", 1024) + "]"): "",
		egressTo("domains: [" + many(256) + "]"): "",

		domainSet(many(10001)):                   "at most 10000",
		egressTo("domains: [" + many(257) + "]"): "at most 256",
		egressTo("domains: [192.0.2.1]"):         "list addresses as networks",
		egressTo("domains: []"):                  "list a name or remove the rule",
		egressTo("domains: null"):                "list a name or remove the rule",
		egressTo(names + ", ports: [https]"):     "use port numbers",
		egressTo(names + ", notPorts: [https]"):  "use port numbers",

		staged("egress: [{action: Allow, source: {" + names + "}}]"):       "only in the destination of an egress rule",
		staged("ingress: [{action: Allow, source: {" + names + "}}]"):      "only in the destination of an egress rule",
		staged("ingress: [{action: Allow, destination: {" + names + "}}]"): "only in the destination of an egress rule",
		staged("ingress: [{action: Allow, source: {domains: null}}]"):      "domains",

		staged("doNotTrack: true, applyOnForward: true, egress: [{action: Allow, destination: {" + names + "}}]"): "without doNotTrack",
	}
	for _, action := range []string{"Deny", "Pass", "Log"} {
		cases[strings.Replace(egressTo(names), "Allow", action, 1)] = "use Allow"
	}
	for _, other := range []string{"nets: [10.0.0.0/8]", "selector: all()", "notSelector: all()", "namespaceSelector: all()", "serviceAccounts: {}", "services: {name: a, namespace: b}"} {
		cases[egressTo(names+", "+other)] = "use a separate rule"
	}
	for servers, remedy := range map[string]string{
		`192.0.2.1, "192.0.2.1:54", "2001:db8::1", "[2001:db8::1]:54", "k8s-service:a", "k8s-service:a/b:54"`: "",
		"kube-dns": "must be a server such as", "192.0.2.0/24": "must be a server such as",
	} {
		cases[object("FelixConfiguration", "node.names", "spec: {dnsTrustedServers: ["+servers+"]}")] = remedy
	}
	for manifest, remedy := range cases {
		if err := dryRun(t, manifest); (err == nil) != (remedy == "") || !strings.Contains(fmt.Sprint(err), remedy) {
			t.Errorf("%.250s\nthe API server: %.500v\nwant %q", manifest, err, remedy)
		}
		result, err := file.Check([]string{manifestFile(t, manifest)}, watch.Options{Policy: true})
		if err != nil || (len(result.Accepted) == 1) != (remedy == "") || !strings.Contains(fmt.Sprint(result.Problems), remedy) {
			t.Errorf("%.250s\ncheck: %d accepted, %v, %v\nwant %q", manifest, len(result.Accepted), result.Problems, err, remedy)
		}
	}
}

// awaitApply repeats `kubectl apply` until it prints want. A changed CRD takes a moment to apply.
func awaitApply(t *testing.T, manifest, want string, flags ...string) {
	t.Helper()
	args := append([]string{"apply", "-f", manifestFile(t, manifest)}, flags...)
	briefly.Succeeds(t, func() error {
		if out, _ := kubectl(t, args...); !strings.Contains(out, want) {
			return fmt.Errorf("%s %v: got %q, want %q", manifest, flags, out, want)
		}
		return nil
	})
}

// TestDroppedDomains checks that kubectl cannot store a rule without its names, which would allow every address.
func TestDroppedDomains(t *testing.T) {
	domainsReady(t)
	const dry = "--dry-run=server"
	valid := egressTo("domains: [a.test]")
	for _, result := range []string{"created", "unchanged"} {
		awaitApply(t, egressTo("domains: null"), "list a name")
		awaitApply(t, egressTo("domains: null"), "list a name", "--server-side")
		awaitApply(t, valid, result)
	}
	for _, args := range [][]string{{"patch", "gnp", "names", "--type=merge", "-p", `{"spec":{"egress":[]}}`}, {"delete", "gnp", "names"}} {
		if out, err := kubectl(t, args...); err != nil {
			t.Fatal(out, err)
		}
	}

	const path = crds + "/projectcalico.org_globalnetworkpolicies.yaml"
	crd, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	applyFile(t, manifestFile(t, strings.ReplaceAll(string(crd), "domains", "other")))
	awaitApply(t, valid, "unknown field", dry)
	awaitApply(t, valid, "not declared in schema", dry, "--server-side", "--validate=false")
	awaitApply(t, valid, "was dropped", dry, "--validate=false")
	applyFile(t, path)
	awaitApply(t, valid, "created", dry)
}

func TestClusterDomainNames(t *testing.T) {
	domainsReady(t)
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/network-policy-api").Output()
	if err != nil {
		t.Fatal(err)
	}
	install := func(channel string) {
		applyFile(t, filepath.Join(strings.TrimSpace(string(dir)), "config/crd", channel, "policy.networking.k8s.io_clusternetworkpolicies.yaml"))
	}
	check := func(action, name, want string) {
		awaitApply(t, fmt.Sprintf(`{apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: names},
  spec: {tier: Admin, priority: 1, subject: {namespaces: {}}, egress: [{action: %s, to: [{namespaces: {}}, {domainNames: [b.test, %q]}]}]}}`, action, name),
			want, "--dry-run=server", "--validate=false")
	}
	install("standard")
	check("Accept", "a.test", "at least 1 properties")
	install("experimental")
	check("Accept", "*.Example.org.", "created")
	check("Accept", strings.Repeat("a", 64)+".test", "must consist of labels with 1 to 63 characters")
	check("Accept", "192.0.2.1", "list addresses as networks")
	check("Deny", "a.test", "only in Accept rules")
}
