package causeway_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestEveryTierIsListed checks that no test target and no test of the virtual machine is in neither CI nor test/tiers.txt.
func TestEveryTierIsListed(t *testing.T) {
	lists := readText(t, ".ci/run") + readText(t, "test/tiers.txt")
	targets := regexp.MustCompile(`(?m)^(test[\w-]*|lint[\w-]*|race|campaign|conformance):`).FindAllStringSubmatch(readText(t, "Makefile"), -1)
	packages := regexp.MustCompile(`\{Package: "([^"]+)"(, OnDemand)?`).FindAllStringSubmatch(readText(t, "test/vm/suite/list.go"), -1)
	if len(targets) < 10 || len(packages) < 10 {
		t.Fatalf("found only %d targets and %d packages", len(targets), len(packages))
	}
	for _, target := range targets {
		if !regexp.MustCompile(`(?m)^(step|[^#].*\|) make (\S+ )*` + target[1] + `( |$)`).MatchString(lists) {
			t.Errorf("neither .ci/run nor test/tiers.txt runs `make %s`", target[1])
		}
	}
	for _, p := range packages {
		if p[2] == "" && !regexp.MustCompile(`make test-vm ARGS='-only (\S+,)?`+p[1]+`[,']`).MatchString(lists) {
			t.Errorf("test/tiers.txt does not run %s in the virtual machine", p[1])
		}
	}
	if !strings.Contains(readText(t, ".github/workflows/ci.yaml"), "bash .ci/run\n") {
		t.Error("the GitHub workflow does not run .ci/run")
	}
}

// TestTierRecord runs deploy/scripts/tier in a repository of its own. Each case starts with the tier "one" current.
func TestTierRecord(t *testing.T) {
	script, err := filepath.Abs("deploy/scripts/tier")
	if err != nil {
		t.Fatal(err)
	}
	const setUp = `git init -q; git config user.name test; git config user.email test@localhost
commit() { git add -A; git commit -qm change; }
mkdir test a b; echo > a/x; echo > b/x
echo 'one | none | a test | test -z "${ARGS-}" && test ! -e b/fail && { test ! -e b/edit || echo >> a/x; }' > test/tiers.txt
commit; $T run one > /dev/null; commit
`
	for _, c := range []struct {
		script, want string
		fails        bool
	}{
		{"$T check; $T list", "current   one", false},
		{"echo >> b/x; echo > a/README.md; commit; $T check; $T list", "current   one", false},
		{"echo >> a/x; commit; $T list", "outdated  one", false},
		{"echo > a/new; $T list", "outdated  one", false},
		{"sed -i 's/$/; true/' test/tiers.txt; commit; $T list", "outdated  one", false},
		{"echo >> a/x; commit; $T check", "outdated: one;", true},
		{"echo >> a/x; commit; ARGS=part $T run one; $T check", "one passed", false},
		{"echo >> a/x; touch b/fail; commit; $T run one || $T check", "outdated: one;", true},
		{"touch b/edit; $T run one", "changed meanwhile", true},
		{"echo >> a/x; $T run one", "commit these changes first:\n M a/x", true},
		{"git mv a c; commit; $T list", "one lists a, which is not in HEAD", true},
		{"$T run two", "NAME=two: use one of one", true},
		{"echo 'two | none' >> test/tiers.txt; $T list", "the line of two is not", true},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", setUp+c.script)
		cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "T="+script, "GIT_CONFIG_GLOBAL=/dev/null", "ARGS=")
		out, err := cmd.CombinedOutput()
		if (err != nil) != c.fails || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: error %v, output %q; want failure=%t and %q", c.script, err, out, c.fails, c.want)
		}
	}
}
