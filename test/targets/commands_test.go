package targets

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/vm/suite"
)

const root = "../.."

// command is one run of tests.
type command struct {
	step      string   // the line of .ci/run or test/tiers.txt that leads to it
	packages  []string // relative to the root
	run, skip string
	fuzz      string
	arguments []string
}

var (
	stepLine = regexp.MustCompile(`(?m)^(?:step| +) (make .*)$`)
	// testLine matches the lines of a recipe that call `go test`, and do nothing else of note.
	testLine = regexp.MustCompile(`(?m)^(go test|deploy/scripts/test|deploy/scripts/test-cluster) .*$`)
	vmLine   = regexp.MustCompile(`(?m)^deploy/scripts/test-vm -only (\S+)`)
)

// recorder replaces the go command. It writes one line for each `go test`: the directory and the arguments.
const recorder = `#!/bin/bash
[[ $1 != test ]] || (IFS=$'\t'; echo "$PWD$IFS${*:2}" >> "$RECORD")
`

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// allCommands returns the runs of tests of CI and of all tiers.
func allCommands(t *testing.T) (commands []command) {
	stubs := t.TempDir()
	for name, script := range map[string]string{"go": recorder, "helm": "#!/bin/sh\n"} {
		if err := os.WriteFile(filepath.Join(stubs, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range stepLine.FindAllStringSubmatch(readFile(t, ".ci/run")+readFile(t, "test/tiers.txt"), -1) {
		commands = append(commands, commandsOf(t, m[1], stubs)...)
	}
	return commands
}

// commandsOf reads the recipes of a step with `make -n`, and runs their test lines with the recorder.
func commandsOf(t *testing.T, step, stubs string) (commands []command) {
	record := filepath.Join(t.TempDir(), "record")
	shell := func(script string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
		cmd.Dir = root
		cmd.Env = []string{"PATH=" + stubs + ":/usr/bin:/bin", "RECORD=" + record, "HOME=" + stubs, "VERSION=0"}
		return cmd.CombinedOutput()
	}
	recipes, err := shell(step + " -n -o prepare-test")
	if err != nil {
		t.Fatalf("%s: %v\n%s", step, err, recipes)
	}
	for _, line := range testLine.FindAllString(string(recipes), -1) {
		_, _ = shell(line) // a script can fail without the output of the real go command
	}
	lines, _ := os.ReadFile(record) // a step without tests has no record
	for line := range strings.Lines(string(lines)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		commands = append(commands, parseCommand(t, step, fields[0], fields[1:]))
	}
	if m := vmLine.FindStringSubmatch(string(recipes)); m != nil {
		commands = append(commands, vmCommands(t, step, m[1])...)
	}
	if strings.Contains(string(recipes), "deploy/scripts/test-containerlab") {
		commands = append(commands, command{step: step, packages: []string{"test/containerlab"}})
	}
	return commands
}

func parseCommand(t *testing.T, step, dir string, arguments []string) command {
	top, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	c := command{step: step, arguments: arguments}
	for i, argument := range arguments {
		switch {
		case argument == "-run":
			c.run = arguments[i+1]
		case argument == "-skip":
			c.skip = arguments[i+1]
		case argument == "-test.fuzz":
			c.fuzz = arguments[i+1]
		case argument == "." || strings.HasPrefix(argument, "./"):
			c.packages = append(c.packages, filepath.Join(".", strings.TrimPrefix(dir, top), argument))
		}
	}
	return c
}

// vmCommands returns the entries of the virtual machine that -only selects.
func vmCommands(t *testing.T, step, only string) (commands []command) {
	for text := range strings.SplitSeq(only, ",") {
		before := len(commands)
		for _, entry := range suite.List {
			if strings.Contains(entry.Package+" "+entry.Run, text) {
				commands = append(commands, command{step: step, packages: []string{entry.Package}, run: entry.Run})
			}
		}
		if len(commands) == before {
			t.Errorf("%s: %s selects no entry of test/vm/suite/list.go", step, text)
		}
	}
	return commands
}

// alternatives splits a pattern of -run or -skip as package testing does: at each "|" outside parentheses.
func alternatives(pattern string) (parts []string) {
	depth, start := 0, 0
	for i, r := range pattern {
		switch {
		case r == '(':
			depth++
		case r == ')':
			depth--
		case r == '|' && depth == 0:
			parts = append(parts, pattern[start:i])
			start = i + 1
		}
	}
	return append(parts, pattern[start:])
}

// matchesTopLevel reports whether the part of an alternative before the first "/" matches a test.
func matchesTopLevel(alternative, test string) bool {
	top, _, _ := strings.Cut(alternative, "/")
	return regexp.MustCompile(top).MatchString(test)
}

// runs reports whether the command runs a test with all its subtests.
func (c command) runs(pkg, test string) bool {
	if !slices.Contains(c.packages, pkg) {
		return false
	}
	selects := func(alternative string) bool {
		return !strings.Contains(alternative, "/") && matchesTopLevel(alternative, test)
	}
	skips := func(alternative string) bool { return alternative != "" && matchesTopLevel(alternative, test) }
	return slices.ContainsFunc(alternatives(c.run), selects) && !slices.ContainsFunc(alternatives(c.skip), skips)
}
