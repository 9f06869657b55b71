package docs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// metric is the definition of a metric in the source code.
type metric struct {
	name, help string
	labels     []string
	ofAgent    bool // otherwise the controller serves it
}

// readMetrics returns the metrics in the source code, sorted by name.
func readMetrics(t *testing.T) (all []metric) {
	t.Helper()
	for _, path := range sourceFiles(t, ".go") {
		if strings.HasPrefix(path, "../test/") || strings.HasSuffix(path, "_test.go") {
			continue
		}
		text := readText(t, path)
		if !strings.Contains(text, `"github.com/prometheus/client_golang/prometheus"`) && !strings.HasPrefix(path, agentMetrics) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			m := parseMetric(t, n)
			if m.name == "" {
				continue
			}
			if m.help == "" {
				t.Errorf("%s: the help of %s must be one string literal", path, m.name)
			}
			m.ofAgent = strings.HasPrefix(path, agentMetrics)
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b metric) int { return strings.Compare(a.name, b.name) })
	return all
}

// agentMetrics is the directory that defines all metrics of the agent.
const agentMetrics = "../internal/status/"

// parseMetric returns the metric that n defines: by a call of desc or controller.NewDesc, or as an option struct of
// Prometheus. For any other node it returns the zero value.
func parseMetric(t *testing.T, n ast.Node) (m metric) {
	t.Helper()
	switch n := n.(type) {
	case *ast.CallExpr:
		if len(n.Args) < 2 || literal(n.Args[0]) == "" {
			break
		}
		switch fmt.Sprint(n.Fun) {
		case "desc", "NewDesc", "&{controller NewDesc}":
			m.name = "causeway_" + literal(n.Args[0])
			m.help = literal(n.Args[1])
			for _, label := range n.Args[2:] {
				m.labels = append(m.labels, literal(label))
			}
		case "&{prometheus NewDesc}":
			t.Errorf("%s: use the package's desc function, so that this test can find the labels", literal(n.Args[0]))
		}
	case *ast.CompositeLit:
		fields := map[string]string{}
		for _, element := range n.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok {
				fields[fmt.Sprint(field.Key)] = literal(field.Value)
			}
		}
		if strings.HasPrefix(fields["Name"], "causeway_") {
			m = metric{name: fields["Name"], help: fields["Help"]}
		}
	}
	return m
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

// metrics returns the labels of each metric, separated by commas.
func metrics(t *testing.T) map[string]string {
	t.Helper()
	labels := map[string]string{}
	for _, m := range readMetrics(t) {
		labels[m.name] = strings.Join(m.labels, ",")
	}
	return labels
}

var (
	comparison = regexp.MustCompile(`^causeway_\w+ ([=>]+ \d+)$`)
	increase   = regexp.MustCompile(`^increase\(causeway_\w+\[(\w+)\]\) > (\d+)$`)
)

// describe returns the rule's name. It adds the condition if that compares one metric, or its increase, with a number.
func (r alertRule) describe() string {
	condition := ""
	if m := comparison.FindStringSubmatch(r.Expr); m != nil {
		condition = inlineCode(m[1])
	}
	if m := increase.FindStringSubmatch(r.Expr); m != nil {
		condition = fmt.Sprintf("increase `> %s` in %s", m[2], m[1])
	}
	switch {
	case condition == "":
		return r.Alert
	case r.For == "":
		return r.Alert + ": " + condition
	}
	return r.Alert + ": " + condition + " for " + r.For
}

// TestGeneratedMetrics generates the tables of reference/metrics.md from the source code and the alert rules.
func TestGeneratedMetrics(t *testing.T) {
	known := metrics(t)
	alerts := map[string][]string{}
	for _, r := range alertRules(t) {
		for _, name := range queried(t, known, r.Expr) {
			alerts[name] = append(alerts[name], r.describe())
		}
	}
	agent := tableHead("metric", "meaning", "alerts")
	controller := agent
	for _, m := range readMetrics(t) {
		series := m.name
		if len(m.labels) > 0 {
			series += "{" + known[m.name] + "}"
		}
		// A rule can name a metric several times.
		row := tableRow(inlineCode(series), m.help, strings.Join(slices.Compact(alerts[m.name]), "; "))
		if m.ofAgent {
			agent += row
		} else {
			controller += row
		}
	}
	syncPage(t, "reference/metrics.md", updateCommand, agent, controller)
}
