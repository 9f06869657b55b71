package docs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// section returns the text between a heading and the next one, or "" if the page has no such heading.
func section(page, heading string) string {
	_, after, _ := strings.Cut(page, "\n"+heading+"\n")
	text, _, _ := strings.Cut(after, "\n#")
	return text
}

// compare fails the test for each key that is in only one of the maps or has different values.
func compare(t *testing.T, what string, documented, actual map[string]string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(actual)) {
		have, ok := documented[name]
		switch {
		case !ok:
			t.Errorf("%s: %s is missing in docs/reference", what, name)
		case have != actual[name]:
			t.Errorf("%s: docs/reference has %q for %s, want %q", what, have, name, actual[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(documented)) {
		if _, ok := actual[name]; !ok {
			t.Errorf("%s: docs/reference has %s, which does not exist", what, name)
		}
	}
}

var (
	flagRow     = regexp.MustCompile("(?m)^\\| `--([a-z0-9-]+)` \\|([^|]*)\\|")
	flagLine    = regexp.MustCompile(`(?m)^ +(?:-\w, )?--([a-z0-9-]+)[ [].*$`)
	flagDefault = regexp.MustCompile(`\(default ("[^"]*"|[^" ]+)\)$`)
	subcommand  = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) `)
	commandRow  = regexp.MustCompile("(?m)^\\| `([a-z][a-z -]*)` \\|")
)

// TestFlags compares each command's flags and defaults in reference/commands.md with its --help output. Each command
// of causewayctl must also have a row in the page's overview.
func TestFlags(t *testing.T) {
	const bin = "../bin"
	text, err := os.ReadFile("reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	listed, leaves := map[string]string{}, map[string]string{}
	for _, m := range commandRow.FindAllStringSubmatch(section(page, "## causewayctl"), -1) {
		listed[m[1]] = ""
	}
	var visit func(command ...string)
	visit = func(command ...string) {
		name := strings.Join(command, " ")
		out, err := exec.Command(filepath.Join(bin, command[0]), append(command[1:], "--help")...).Output()
		if err != nil {
			t.Fatalf("%s --help: %v; `make build` builds the programs", name, err)
		}
		_, help, _ := strings.Cut(string(out), "\nUsage:\n")
		_, commands, _ := strings.Cut(help, "\nAvailable Commands:\n")
		commands, _, _ = strings.Cut(commands, "\n\n")
		groupOnly := strings.HasPrefix(help, "  "+name+" [command]")
		if leaf, ok := strings.CutPrefix(name, "causewayctl "); ok && !groupOnly {
			leaves[leaf] = ""
		}
		for _, m := range subcommand.FindAllStringSubmatch(commands, -1) {
			if m[1] != "completion" && m[1] != "help" { // added by cobra
				visit(append(slices.Clone(command), m[1])...)
			}
		}
		_, flags, _ := strings.Cut(help, "\nFlags:\n")
		flags, _, _ = strings.Cut(flags, "\n\n")
		actual, documented := map[string]string{}, map[string]string{}
		for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
			value := ""
			if d := flagDefault.FindStringSubmatch(m[0]); d != nil {
				value = strings.Trim(d[1], `"`)
			}
			switch m[1] {
			case "help", "version":
				continue
			case "node-name":
				value = "the host's name"
			}
			actual[m[1]] = value
		}
		for _, m := range flagRow.FindAllStringSubmatch(section(page, "## "+name), -1) {
			documented[m[1]] = strings.Trim(m[2], "` ")
		}
		compare(t, name, documented, actual)
	}
	visit("causeway")
	visit("causewayctl")
	compare(t, "commands of causewayctl", listed, leaves)
}

// metrics returns the name and labels of each metric in the source code. It finds calls of desc and of
// controller.NewDesc and the Name field of Prometheus option structs, and rejects direct calls of prometheus.NewDesc.
func metrics(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	add := func(name string, labels []ast.Expr) {
		var of []string
		for _, l := range labels {
			of = append(of, literal(l))
		}
		out[name] = strings.Join(of, ",")
	}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != ".." && (path == "../test" || strings.HasPrefix(d.Name(), ".")):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), `"github.com/prometheus/client_golang/prometheus"`) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if len(n.Args) < 2 || literal(n.Args[0]) == "" {
					break
				}
				switch name := literal(n.Args[0]); fmt.Sprint(n.Fun) {
				case "desc", "NewDesc", "&{controller NewDesc}":
					add("causeway_"+name, n.Args[2:])
				case "&{prometheus NewDesc}":
					t.Errorf("%s: %s: use the package's desc function, so that this test can find the labels", path, name)
				}
			case *ast.KeyValueExpr:
				if name := literal(n.Value); fmt.Sprint(n.Key) == "Name" && strings.HasPrefix(name, "causeway_") {
					add(name, nil)
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// literal returns the value of a string literal, or "" for any other expression.
func literal(e ast.Expr) string {
	l, ok := e.(*ast.BasicLit)
	if !ok || l.Kind != token.STRING {
		return ""
	}
	s, _ := strconv.Unquote(l.Value)
	return s
}

var metricRow = regexp.MustCompile("(?m)^\\| `(causeway_[a-z0-9_]+)(?:{([a-z,]+)})?` \\|")

// TestMetrics compares the metrics and labels in reference/metrics.md with the source code.
func TestMetrics(t *testing.T) {
	text, err := os.ReadFile("reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]string{}
	for _, m := range metricRow.FindAllStringSubmatch(string(text), -1) {
		documented[m[1]] = m[2]
	}
	compare(t, "metrics", documented, metrics(t))
}

var (
	citedTest = regexp.MustCompile("`([a-z0-9/-]+)\\.(Test[A-Za-z0-9_]+)`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.*)$`)
	noAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestCitedTests checks that architecture.md names a test for each invariant, and that each named test exists.
func TestCitedTests(t *testing.T) {
	text, err := os.ReadFile("internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 8 {
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^\| I%d \|.*$`, i+1)).FindString(string(text))
		if !citedTest.MatchString(row) {
			t.Errorf("architecture.md names no test for I%d", i+1)
		}
	}
	for _, m := range citedTest.FindAllStringSubmatch(string(text), -1) {
		files, err := filepath.Glob(filepath.Join("..", m[1], "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(files, func(path string) bool {
			text, _ := os.ReadFile(path)
			return strings.Contains(string(text), "\nfunc "+m[2]+"(")
		}) {
			t.Errorf("architecture.md names %s of %s, which does not exist", m[2], m[1])
		}
	}
}

// anchors returns the anchors that GitHub generates for a page's headings.
func anchors(page string) map[string]bool {
	out := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		out[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return out
}

// sourceFiles returns the paths of the repository's files that end in suffix.
func sourceFiles(t *testing.T, suffix string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != ".." && (path == "../bin" || path == "../dist" || strings.HasPrefix(d.Name(), ".")):
			return filepath.SkipDir
		case strings.HasSuffix(path, suffix):
			paths = append(paths, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// TestLinks checks that each relative link in the repository's Markdown files points to an existing file and heading.
func TestLinks(t *testing.T) {
	for _, page := range sourceFiles(t, ".md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			to := page
			if path != "" {
				to = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
				continue
			}
			if anchor == "" {
				continue
			}
			target, err := os.ReadFile(to)
			if err != nil {
				t.Error(err)
			} else if !anchors(string(target))[anchor] {
				t.Errorf("%s links to %s: there is no such heading", page, m[1])
			}
		}
	}
}
