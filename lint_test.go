package causeway_test

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// exemptRelease is the commit whose Go files golangci-lint does not check.
const exemptRelease = "3af8cfb"

// moved has the folders of exemptRelease that have another path now.
var moved = map[string]string{
	"docs/compat":          "tools/compat",
	"docs/genwarnings":     "tools/genwarnings",
	"docs":                 "test/docs",
	"internal/watch":       "internal/datastore/watch",
	"internal/announce":    "internal/datastore/announce",
	"internal/kubeapi":     "internal/datastore/kubeapi",
	"internal/blockroutes": "internal/datastore/blockroutes",
	"internal/node":        "internal/datastore/node",
	"internal/nodeaddr":    "internal/kernel/nodeaddr",
	"internal/task":        "internal/process/task",
	"internal/reconcile":   "internal/process/reconcile",
	"internal/heap":        "internal/process/heap",
	"internal/selector":    "internal/match/selector",
	"felix/route":          "felix/routing/route",
	"felix/link":           "felix/routing/link",
	"felix/tunnel":         "felix/routing/tunnel",
	"felix/overlay":        "felix/routing/overlay",
	"felix/encapguard":     "felix/routing/encapguard",
	"felix/dataplane":      "felix/routing/dataplane",
	"felix/enforce":        "felix/policy/enforce",
	"felix/iptables":       "felix/policy/iptables",
	"felix/ipset":          "felix/policy/ipset",
	"felix/nftables":       "felix/policy/nftables",
	"felix/conntrack":      "felix/policy/conntrack",
	"felix/trace":          "felix/policy/trace",
}

// presentPath returns the path that a file of exemptRelease has now.
func presentPath(file string) string {
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if now, found := moved[dir]; found {
			return now + strings.TrimPrefix(file, dir)
		}
	}
	return file
}

// exemption matches the only form of path exclusion that .golangci.yml may have: ^dir/(name|name)\.go$.
var exemption = regexp.MustCompile(`^\^([\w/-]*)\(((?:[\w|-]|\\\.)+)\)\\\.go\$$`)

// TestLintExemptions checks that .golangci.yml excludes exactly the Go files of exemptRelease. The list is in the file,
// instead of being computed from git, so that it also works in an editor and in a shallow clone.
func TestLintExemptions(t *testing.T) {
	text, err := os.ReadFile(".golangci.yml")
	if err != nil {
		t.Fatal(err)
	}
	var config struct {
		Linters struct{ Exclusions struct{ Paths []string } }
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		t.Fatal(err)
	}
	var excluded []string
	for _, pattern := range config.Linters.Exclusions.Paths {
		m := exemption.FindStringSubmatch(pattern)
		if m == nil {
			t.Fatalf(`exclusion %q does not have the form ^dir/(name|name)\.go$`, pattern)
		}
		for name := range strings.SplitSeq(m[2], "|") {
			excluded = append(excluded, m[1]+strings.ReplaceAll(name, `\.`, ".")+".go")
		}
	}

	out, err := exec.CommandContext(t.Context(), "git", "ls-tree", "-r", "--name-only", exemptRelease).CombinedOutput()
	if err != nil {
		t.Skipf("cannot list the files of %s (a shallow clone needs `git fetch --unshallow`): %v: %s", exemptRelease, err, out)
	}
	released := slices.DeleteFunc(strings.Fields(string(out)), func(file string) bool { return !strings.HasSuffix(file, ".go") })
	for i, file := range released {
		released[i] = presentPath(file)
	}
	for _, file := range excluded {
		if !slices.Contains(released, file) {
			t.Errorf(".golangci.yml excludes %s, which is not in %s", file, exemptRelease)
		}
	}
	for _, file := range released {
		if !slices.Contains(excluded, file) {
			t.Errorf(".golangci.yml does not exclude %s, which is in %s", file, exemptRelease)
		}
	}
}
