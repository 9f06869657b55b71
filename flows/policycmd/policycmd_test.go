package policycmd

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/query"
)

// fixture has real agents' records from test/topology/preview. Never rewrite it: users keep such files.
const fixture = "testdata/export-v1.gz"

// namedFixture has records with DNS names, from test/topology/dnspolicy.
const namedFixture = "testdata/export-v2.gz"

func run(stdin, line string) (stdout, stderr string, code int) {
	root := &cobra.Command{SilenceUsage: true, SilenceErrors: true}
	open := func(*cobra.Command) (query.Source, error) { return query.Source{}, errors.New("no cluster") }
	root.AddCommand(Commands(open, root.PersistentFlags().Bool("json", false, ""))...)
	var out, log bytes.Buffer
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&out)
	root.SetErr(&log)
	if !strings.Contains(line, "--from") {
		line += " --from " + fixture
	}
	root.SetArgs(strings.Fields(line))
	if err := root.Execute(); err != nil {
		exit := exitError{code: 1}
		errors.As(err, &exit)
		return out.String(), log.String() + err.Error(), exit.ExitCode()
	}
	return out.String(), log.String(), 0
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func write(t *testing.T, path, text string) string {
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestExitCodes(t *testing.T) {
	const deny = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: metrics}, spec: {podSelector: {}}}"
	dir := t.TempDir()
	write(t, dir+"/a.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
	write(t, dir+"/notes.txt", "not: [yaml")
	write(t, dir+"/sub/b.yml", deny)
	empty := must(ReadExport(bytes.NewReader(must(os.ReadFile(fixture)))))
	empty.Report.Records = nil
	var saved strings.Builder
	must(0, empty.Write(&saved))
	none := " --from " + write(t, dir+"/empty.gz", saved.String())
	for _, c := range []struct {
		stdin, line string
		code        int
		want        string
	}{
		{"", "preview -f testdata/db.yaml", 3, "ops/backup"},
		{deny, "preview -f -", 0, "default/metrics selects no pod"},
		{deny, "preview -f - --fail-on-gaps", 4, "Gap: n1"},
		{deny, "preview -f - -n shop --fail-on-gaps", 3, "10.10.0.13"},
		{deny, "preview --delete - -n ops", 0, "ops/metrics deleted"},
		{"{apiVersion: v1, kind: List, items: [" + deny + ", {apiVersion: v1, kind: Secret, metadata: {name: s, namespace: shop}}]}", "preview -f - -n shop", 3, "1 object does not affect traffic"},
		{deny + "\n---\n{apiVersion: x.example/v1, kind: Job, metadata: {name: j}}\n---\n{apiVersion: v1, kind: Pod, metadata: {name: p}}", "preview -f -", 0, "2 objects do not affect traffic"},
		{deny + "\n---\n{apiVersion: cert-manager.io/v1, kind: Timer, metadata: {name: j}}", "preview --json -f -", 0, `"ignored"`},
		{"", "preview -n shop -f " + dir, 0, "only with --recursive"},
		{"", "preview -n shop -R -f " + dir, 3, "1 object is unchanged"},
		{"", "preview -f -", 1, "has no objects"},
		{deny + "\n---\nkind: [", "preview -f -", 1, "document 2: is not valid YAML"},
		{strings.Replace(deny, "NetworkPolicy", "Networkpolicy", 1), "preview -f - -f testdata/db.yaml", 1, "did you mean"},
		{"", "preview -f testdata/db.yaml -n ops", 1, "is not in the namespace ops"},
		{"", "preview", 1, "at least one of the flags"},
		{"", "preview --staged", 1, "nothing to preview"},
		{"", "unused --since 1h", 1, "--since does not apply"},
		{"", "unused --from=", 1, "--from"},
		{"", "unused -n shop", 0, "0 of 0 rules"},
		{"", "suggest -n shop --domains all", 1, "must be exact, wildcard or none"},
		{"", "suggest -n shop --from " + namedFixture, 0, "- api.example.org\n          - auto.example.org\n        ports: [443]"},
		{"", "suggest -n shop --json --from " + namedFixture, 0, `"domains": [`},
		{"", "suggest -n shop --domains none --from " + namedFixture, 0, "198.18.0.1/32"},
		{"", "unused -n shop --from " + namedFixture, 0, "0 of 3 rules"},
		{"", "suggest -n typo", 1, "no flow records"},
		{"", "preview -f testdata/db.yaml" + none, 1, "no flow records"},
		{"", "unused" + none, 1, "no flow records"},
	} {
		if out, log, code := run(c.stdin, c.line); code != c.code || !strings.Contains(out+log, c.want) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", c.line, code, c.code, c.want, out, log)
		}
	}
}

func TestJSON(t *testing.T) {
	out, _, code := run("", "preview --json -f testdata/db.yaml")
	var got struct {
		NewlyDenied []struct {
			Source      struct{ Namespace, Name string }
			Connections int
		}
		NewlyAllowed, Uncertain, Warnings []any
	}
	must(0, json.Unmarshal([]byte(out), &got))
	if code != ExitDenied || fmt.Sprint(got) != "{[{{ops backup} 2} {{shop web} 1}] [] [] []}" || strings.Contains(out, "null") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

// TestManual checks that the examples of the manual are real output.
func TestManual(t *testing.T) {
	examples := regexp.MustCompile("(?s)\\$ kubectl causeway policy ([^\n]*)\n(.*?)```").FindAllStringSubmatch(string(must(os.ReadFile("../../docs/reference/policy-preview.md"))), -1)
	if len(examples) != 3 {
		t.Fatalf("found %d examples", len(examples))
	}
	for _, e := range examples {
		out, log, _ := run("", strings.Replace(e[1], "-f ", "-f testdata/", 1))
		for part := range strings.SplitSeq(e[2], "…\n") {
			if !strings.Contains(log+out, part) {
				t.Errorf("%s does not print\n%s\nbut\n%s%s", e[1], part, log, out)
			}
		}
	}
}

func TestExportFile(t *testing.T) {
	data := must(os.ReadFile(fixture))
	e := must(ReadExport(bytes.NewReader(data)))
	fields := string(must(json.Marshal(e.Report.Records)))
	for _, want := range []string{`"snat":true`, `"ipv6":true`, `"answered":true`, `"address":"10.96.0.10:80"`, `"reporter":"Fwd"`, `"established":1`, `"completed":1`} {
		if !strings.Contains(fields, want) {
			t.Errorf("no record has %s; was its field renamed?", want)
		}
	}
	var again bytes.Buffer
	must(0, e.Write(&again))
	if !reflect.DeepEqual(e, must(ReadExport(&again))) {
		t.Error("writing and reading changes the export")
	}
	for _, size := range []int{0, 5, len(data) / 2, len(data) - 1} {
		if _, err := ReadExport(bytes.NewReader(data[:size])); err == nil {
			t.Errorf("%d of %d bytes are accepted", size, len(data))
		}
	}
	text := string(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(data))))))
	for want, edited := range map[string]string{
		"version 3":         strings.Replace(text, `"version":1`, `"version":3`, 1),
		"invalid reference": strings.Replace(text, `"identities":`, `"other":`, 1),
		"is null":           strings.Replace(text, `"identities":[`, `"identities":[null,`, 1),
		"incomplete":        strings.Replace(text, `},"records":`, `},"records":1`, 1),
	} {
		var file bytes.Buffer
		zip := gzip.NewWriter(&file)
		must(io.WriteString(zip, edited))
		zip.Close()
		if _, err := ReadExport(&file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/a.yaml", `{apiVersion: v1, kind: Secret, metadata: {name: bgp}, stringData: {password: hunter2}}
---
{apiVersion: projectcalico.org/v3, kind: Node, metadata: {name: n3}, spec: {bgp: {ipv4Address: 10.0.0.3/24, asNumber: 65001}}}
---
{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: bad}, spec: {selector: "=="}}`)
	c := must(ReadDirectory(dir))
	u := must(analysis.Unused(must(ReadExport(bytes.NewReader(must(os.ReadFile(fixture))))).Report, c, ""))
	if strings.Contains(fmt.Sprint(c), "hunter2") || len(u.Warnings) != 1 || !strings.Contains(u.Warnings[0], "bad") || u.Gaps[len(u.Gaps)-1].Node != "n3" {
		t.Errorf("%+v\n%+v", c, u)
	}
}

func TestNodeLocalDNS(t *testing.T) {
	var c analysis.Cluster
	for _, args := range [][]string{{"-localip", "169.254.20.10,10.96.0.10", "-conf", "/etc/Corefile"}, {"--localip=169.254.20.10"}, {"-bind", "10.0.0.1"}} {
		addPod(&c, &corev1.Pod{Spec: corev1.PodSpec{HostNetwork: true, Containers: []corev1.Container{{Args: args}}}}, nil)
	}
	if fmt.Sprint(c.NodeLocalDNS, c.Pods) != "[169.254.20.10 10.96.0.10] []" {
		t.Errorf("%+v", c)
	}
}

// TestReplace previews a Namespace without the label that a policy needs. Only `kubectl replace` removes that label.
func TestReplace(t *testing.T) {
	const objects = `{apiVersion: v1, kind: Namespace, metadata: {name: ops%[1]s}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db, namespace: shop%[1]s}, spec: {podSelector: {matchLabels: {app: db}},
  policyTypes: [Ingress], ingress: [{from: [{namespaceSelector: {matchExpressions: [{key: %s, operator: Exists}]}}]}]}}`
	written, saved := fmt.Sprintf(objects, "", "team"), fmt.Sprintf(objects, ", resourceVersion: '7'", "team")
	for _, c := range []struct {
		stdin, flags string
		code         int
		warning      string
	}{
		{written, "", 0, "`kubectl replace` would also remove the label team of Namespace ops"},
		{written, "--replace", ExitDenied, ""},
		{written, "--replace=false", 0, ""},
		{saved, "", ExitDenied, "`kubectl apply` would keep the label team of Namespace ops"},
		{saved, "--replace=false", 0, ""},
		{saved, "--field-manager gitops", 0, ""},
		{fmt.Sprintf(objects, "", "kubernetes.io/metadata.name"), "", 0, ""}, // no flow depends on the label
	} {
		out, log, code := run(c.stdin, "preview -f - "+c.flags)
		if code != c.code || !strings.Contains(out, c.warning) || strings.Contains(out, "--replace") != (c.warning != "") {
			t.Errorf("%q: exit code %d, want %d and the warning %q:\n%s%s", c.flags, code, c.code, c.warning, out, log)
		}
	}
}
