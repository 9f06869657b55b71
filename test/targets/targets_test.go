package targets

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// builtByConformance are the modules whose tests `make conformance` builds and runs as programs.
var builtByConformance = []string{"test/cluster/kubernetes/e2e", "test/cluster/kubernetes/policyapi"}

// manualSwitches are the boolean flags of tests that no target sets, with the reason.
var manualSwitches = map[string]string{
	"cmd/causeway -update":               "writes the list of faults",
	"test/cluster/bench/compare -update": "writes the figures of README",
	"test/docs -update":                  "writes the generated parts of the reference",
	"test/calicodiff/routes -remedies":   "records Calico's results again",
	"test/calicodiff/routes -verdicts":   "checks the test data with Calico",
	"test/cluster/api -calico":           "records Calico's results again",
	"test/cluster/takeover -keep":        "leaves the cluster up for debugging",
	"test/cluster/takeover -baseline":    "measures Calico alone",
	"test/cluster/takeover -abort":       "selects a variant that test/cluster/README.md describes",
	"test/cluster/takeover -host-local":  "selects a variant that test/cluster/README.md describes",
	"test/topology/machines -every-case": "repeats the cases on each fabric",
}

var (
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)
	constraint   = regexp.MustCompile(`(?m)^//go:build (.*)$`)
	switchFlag   = regexp.MustCompile(`flag\.Bool\("([\w.-]+)", false`)
)

// declared returns the first group of each match in the test files, by package.
func declared(t *testing.T, pattern *regexp.Regexp) map[string][]string {
	found := map[string][]string{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		name := strings.TrimPrefix(path, root+"/")
		pkg := filepath.Dir(name)
		for _, m := range pattern.FindAllStringSubmatch(readFile(t, name), -1) {
			found[pkg] = append(found[pkg], m[1])
		}
		return nil
	})
	if err != nil || len(found) == 0 {
		t.Fatalf("found %s in %d packages: %v", pattern, len(found), err)
	}
	return found
}

func TestTargets(t *testing.T) {
	commands := allCommands(t)
	tests := declared(t, testFunction)

	t.Run("every test runs", func(t *testing.T) {
		for pkg, names := range tests {
			for _, name := range names {
				runs := func(c command) bool { return c.runs(pkg, name) }
				if !slices.ContainsFunc(commands, runs) && !slices.Contains(builtByConformance, pkg) {
					t.Errorf("%s: neither CI nor a tier runs %s; rename it, or add a step to test/tiers.txt", pkg, name)
				}
			}
		}
	})

	t.Run("no build constraint hides a test", func(t *testing.T) {
		for pkg, constraints := range declared(t, constraint) {
			for _, c := range constraints {
				if c != "race" && c != "!race" {
					t.Errorf("%s: no target builds a test file with the constraint %q; select its tests by name", pkg, c)
				}
			}
		}
	})

	t.Run("every fuzz target is fuzzed", func(t *testing.T) {
		for pkg, names := range tests {
			for _, name := range names {
				fuzzes := func(c command) bool { return slices.Contains(c.packages, pkg) && c.fuzz == "^"+name+"$" }
				if strings.HasPrefix(name, "Fuzz") && !slices.ContainsFunc(commands, fuzzes) {
					t.Errorf("%s: add %s to the class fuzz of deploy/scripts/test", pkg, name)
				}
			}
		}
	})

	t.Run("every pattern selects a test", func(t *testing.T) {
		for _, c := range commands {
			var names []string
			for _, pkg := range c.packages {
				names = append(names, tests[pkg]...)
			}
			for _, alternative := range alternatives(c.run) {
				matches := func(name string) bool { return matchesTopLevel(alternative, name) }
				if c.fuzz == "" && !slices.ContainsFunc(names, matches) {
					t.Errorf("%s: -run %s matches no test of %s", c.step, alternative, c.packages)
				}
			}
		}
	})

	t.Run("every switch is set", func(t *testing.T) {
		for pkg, flags := range declared(t, switchFlag) {
			for _, flag := range flags {
				sets := func(c command) bool {
					return slices.Contains(c.packages, pkg) && slices.Contains(c.arguments, "-"+flag)
				}
				if !slices.ContainsFunc(commands, sets) && manualSwitches[pkg+" -"+flag] == "" {
					t.Errorf("%s: neither CI nor a tier sets -%s", pkg, flag)
				}
			}
		}
	})
}

func TestSelection(t *testing.T) {
	for _, c := range []struct {
		run, skip string
		want      bool
	}{
		{"", "", true},
		{"Other|_Slow$", "", true},
		{"^Test(Other|Routes_Slow)$", "", true},
		{"Other", "", false},
		{"Routes/ipv6", "", false},
		{"", "_(Slow|API)$|^TestLong", false},
		{"", "Routes/ipv6", false},
		{"", "^TestLong", true},
	} {
		cmd := command{packages: []string{"bgp"}, run: c.run, skip: c.skip}
		if got := cmd.runs("bgp", "TestRoutes_Slow"); got != c.want || cmd.runs("ipam", "TestRoutes_Slow") {
			t.Errorf("-run %q -skip %q: got %t, want %t, and only in its package", c.run, c.skip, got, c.want)
		}
	}
}
