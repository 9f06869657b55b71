package causeway_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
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
		if !regexp.MustCompile(`(?m)^(step| +) make (\S+ )*` + target[1] + `( |$)`).MatchString(lists) {
			t.Errorf("neither .ci/run nor test/tiers.txt runs `make %s`", target[1])
		}
	}
	for _, p := range packages {
		if p[2] == "" && !regexp.MustCompile(` test-vm ARGS='-only (\S+,)?`+p[1]+`[,']`).MatchString(lists) {
			t.Errorf("test/tiers.txt does not run %s in the virtual machine", p[1])
		}
	}
	if !strings.Contains(readText(t, ".github/workflows/ci.yaml"), "bash .ci/run\n") {
		t.Error("the GitHub workflow does not run .ci/run")
	}
}

// TestTierInputs_Slow checks that the tiers of features depend on the shared code that they use.
func TestTierInputs_Slow(t *testing.T) {
	const owned = "felix/kernel/owned/"
	for tier, input := range map[string]string{
		"machines":   "ipam/persistent.go",
		"balancer":   owned,
		"egress":     owned,
		"links":      owned,
		"encryption": owned,
	} {
		t.Run(tier, func(t *testing.T) {
			t.Parallel()
			if inputs := sandbox.Run(t, "deploy/scripts/tier", "inputs", tier); !strings.Contains(inputs, "\n"+input) {
				t.Errorf("%s is no input of the tier", input)
			}
		})
	}
}

const tierFunctions = `commit() { git add -A; git commit -qm change; }
ran() { echo "ran:$(tr -d '\n' < b/ran)."; }
`

// tierRepository creates a repository with two current tiers. The files in b make steps fail, edit a or kill the runner.
const tierRepository = `git init -q; git config user.name test; git config user.email test@localhost
mkdir test a b direct indirect helper unused; echo > a/x; echo > b/x
echo 'module example.com/m
go 1.26' > go.mod
echo 'package a; import _ "example.com/m/direct"' > a/a.go
echo 'package a; import _ "example.com/m/helper"' > a/a_test.go
echo 'package direct; import _ "example.com/m/indirect"' > direct/direct.go
echo 'package direct; import _ "example.com/m/unused"' > direct/direct_test.go
echo 'package indirect; import _ "embed"
//go:embed data
var data string' > indirect/indirect.go
echo > indirect/data
echo 'package helper' > helper/helper.go
echo 'package unused' > unused/unused.go
cat > test/tiers.txt << 'END'
one | core | none | - | a test
  echo 1 >> b/ran; test -z "${ARGS-}"
  echo 2 >> b/ran; test ! -e b/fail; test ! -e b/edit || echo >> a/x; test ! -e b/kill || kill -$(cat b/kill) $PPID
two | full | none | - | a
  echo 3 >> b/ran
END
commit; $T run all > /dev/null; : > b/ran; commit
`

func TestTierRecord_Slow(t *testing.T) {
	script, err := filepath.Abs("deploy/scripts/tier")
	if err != nil {
		t.Fatal(err)
	}
	shell := func(dir, text string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", tierFunctions+text)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "T="+script, "GIT_CONFIG_GLOBAL=/dev/null", "ARGS=")
		return cmd.CombinedOutput()
	}
	template := t.TempDir()
	if out, err := shell(template, tierRepository); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const change = "echo >> a/x; commit; "
	for _, c := range []struct {
		script, want string // want is a regular expression for the output
		fails        bool
	}{
		{"$T check; $T list", `current +one +core +\d`, false},
		{"echo >> b/x; echo > a/README.md; commit; $T check; $T run all; ran", `ran:\.`, false},
		{"$T inputs two | xargs", "^a/a.go a/a_test.go a/x direct/direct.go go.mod helper/helper.go indirect/data indirect/indirect.go\n$", false},
		{"echo >> indirect/indirect.go; commit; $T check", "outdated: one two;", true},
		{"echo 'package direct' > direct/new.go; $T check", "outdated: one two;", true},
		{"echo >> direct/direct_test.go; echo >> unused/unused.go; commit; $T check", "^$", false},
		{"$T inputs three", "use one of one two", true},
		{"$T run two; ran", `passed +two.*ran:3\.`, false},
		{"echo > a/new; $T list", "outdated +one", false},
		{"echo '  true' >> test/tiers.txt; commit; $T list", "current +one.*outdated +two", false},
		{change + "$T check", "outdated: one two;", true},
		{change + "ARGS=part $T run all; $T check; ran", `passed +one.*passed +two.*ran:123\.`, false},
		{change + "$T run core; ran", `passed +one.*outdated +two.*ran:12\.`, false},
		{change + "touch b/fail; $T run all || $T check", `FAILED +one[^\n]*one.2.log.*passed +two.*outdated: one;`, true},
		{change + "touch b/fail; $T run all || rm b/fail; $T run all; $T check; ran", `ran:1232\.`, false},
		{change + "touch b/fail; $T run one || rm b/fail; " + change + "$T run one; ran", `ran:1212\.`, false},
		{change + "echo KILL > b/kill; $T run all || rm b/kill; $T run all; $T check; ran", `ran:1223\.`, false},
		{change + "echo TERM > b/kill; $T run all", "interrupted +one.*outdated +two", true},
		{"touch b/fail; $T run one || $T check", "outdated: one;", true},
		{"touch b/edit; $T run one", "changed meanwhile", true},
		{"flock .cache/tiers/lock $T run one", "another run", true},
		{"echo >> a/x; $T run one", "commit these changes first:\n M a/x", true},
		{"git mv a c; commit; $T list", "one lists a, which is not in HEAD", true},
		{"$T run three", "NAME=three: use all, core, or some of one two", true},
		{"$T run", "NAME=: use all", true},
		{"echo 'three | none' >> test/tiers.txt; $T list", "the line of three is not", true},
		{"echo 'three | full | none | - | a' >> test/tiers.txt; $T list", "three has no step", true},
	} {
		out, err := shell(t.TempDir(), "cp -a '"+template+"/.' .; "+c.script)
		if (err != nil) != c.fails || !regexp.MustCompile("(?s)"+c.want).Match(out) {
			t.Errorf("%s: error %v; want failure=%t and %q in:\n%s", c.script, err, c.fails, c.want, out)
		}
	}
}
