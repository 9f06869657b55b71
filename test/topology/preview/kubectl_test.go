package preview

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

var export = flag.String("export", "", "file for the application's flows, as a fixture of flows/policycmd")

func (b *bed) kubectl(t *testing.T, verb, manifests string) {
	t.Helper()
	config := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(config, kubelab.Kubeconfig(b.kube.Server.Config.BearerToken), 0o600))
	cmd := exec.CommandContext(t.Context(), apiserver.Program("kubectl"), "--kubeconfig", config, "--cache-dir", filepath.Dir(config), verb, "-f", "-")
	cmd.Stdin = strings.NewReader("---\n" + manifests) // kubectl takes a leading brace for JSON
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("kubectl %s: %v\n%s", verb, err, out)
	}
}

// suggestion records an application, a ping and a scan. The suggested policies must pass only the application.
func (b *bed) suggestion(t *testing.T) {
	application := func(p probe) bool {
		return slices.Contains([]string{
			"client web tcp/80", "client api tcp/8081", "web api tcp/8080", "api api tcp/8080", "api db tcp/81", "api cache tcp/80",
			"api partner tcp/80", "metrics api tcp/81", "api metrics udp/82", "backup db tcp/81",
		}, fmt.Sprint(p.from.name, " ", p.to.name, " ", p.port))
	}
	use := func() {
		for _, p := range b.probes {
			if application(p) && p.port == udp(82) {
				b.send(t, []probe{p})
			} else if application(p) {
				connect(t, p)
			}
		}
	}
	const existing = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: metrics, namespace: ops, annotations: {token: confidential}},
  spec: {podSelector: {matchLabels: {app: metrics}}, ingress: [{ports: [{port: 82, protocol: UDP}]}, {ports: [{port: 9090}]}]}}`
	b.kubectl(t, "apply", existing)
	use()
	noise := []probe{{from: b.byName["web"], to: b.byName["db"], port: echo[0]}}
	for port := range uint16(12) {
		noise = append(noise, probe{from: b.byName["tool"], to: b.byName["web"], port: tcp(75 + port)})
	}
	b.send(t, noise)
	connect(t, probe{from: b.byName["tool"], to: b.byName["web"], port: tcp(80)})

	e := policycmd.Export{Report: b.report(t), Cluster: b.cluster(t)}
	if strings.Contains(fmt.Sprint(e.Cluster), "confidential") {
		t.Error("the export has a foreign annotation")
	}
	if *export != "" {
		f, err := os.Create(*export)
		must(t, err)
		defer f.Close()
		must(t, e.Write(f))
	}
	s, err := analysis.Suggest(e.Report, e.Cluster, "shop", analysis.ExactDomains)
	must(t, err)
	policies := string(analysis.YAML(s.Policies...)) +
		"---\n{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny, namespace: shop}, spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}"
	if t.Logf("omitted: %v", s.Omitted); len(s.Broken) > 0 {
		t.Errorf("broken: %v\n%s", s.Broken, policies)
	}
	b.kubectl(t, "delete", existing)
	b.kubectl(t, "apply", policies)
	// Flows within dev and ops stay without an allowed record until record has denied some of them.
	all := b.probes
	b.probes = slices.DeleteFunc(slices.Clone(all), func(p probe) bool { return p.from.namespace != "shop" && p.to.namespace != "shop" })
	b.expect(t, func(i int) bool {
		p := b.probes[i]
		return application(p) || p.from.name == p.to.node || p.to.name == "api" && p.port == tcp(8081) // SNAT hides the client
	})
	use()
	b.probes = all
	b.kubectl(t, "delete", policies)
}

// suggestedNames checks that the API server admits suggested policies with DNS names.
func (b *bed) suggestedNames(t *testing.T) {
	f, err := os.Open("../../../flows/policycmd/testdata/export-v2.gz")
	must(t, err)
	defer f.Close()
	e, err := policycmd.ReadExport(f)
	must(t, err)
	s, err := analysis.Suggest(e.Report, e.Cluster, "shop", analysis.ExactDomains)
	must(t, err)
	if b.kubectl(t, "create", string(analysis.YAML(s.Policies...))); !strings.Contains(fmt.Sprint(b.cluster(t)), "domains:[api.example.org") {
		t.Error("the stored policies lack the names")
	}
}

// kubectlApply checks the fields that kubectl keeps: defaulted policyTypes, and labels from other tools.
func (b *bed) kubectlApply(t *testing.T, report *flows.Report, passing []bool) []bool {
	const policy = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: applied, namespace: shop}, spec: {podSelector: {}, " +
		"ingress: [{from: [{namespaceSelector: {matchLabels: {team: t1, trusted: full}}}]}]%s}}"
	for _, text := range []string{
		fmt.Sprintf(policy, ", egress: [{}]"),
		fmt.Sprintf(policy, ""),
		"{apiVersion: v1, kind: Namespace, metadata: {name: ops, labels: {trusted: full}}}",
		"{apiVersion: v1, kind: Namespace, metadata: {name: ops, labels: {other: x}}}",
	} {
		o, err := analysis.Preview(report, b.cluster(t), analysis.Change{Apply: parse(t, text)})
		must(t, err)
		want, denied, allowed := b.predict(t, o, passing)
		if denied+allowed == 0 {
			t.Errorf("no effect: %s", text)
		}
		b.kubectl(t, "apply", text)
		passing, _ = b.expect(t, func(i int) bool { return want[i] })
	}
	o, err := analysis.Preview(report, b.cluster(t), analysis.Change{Delete: parse(t, fmt.Sprintf(policy, ""))})
	must(t, err)
	want, _, _ := b.predict(t, o, passing)
	b.kubectl(t, "delete", fmt.Sprintf(policy, ""))
	passing, _ = b.expect(t, func(i int) bool { return want[i] })
	return passing
}
