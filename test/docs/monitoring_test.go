package docs_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

var (
	quotedText = regexp.MustCompile(`"[^"]*"`)
	matchers   = regexp.MustCompile(`([a-z_:][a-z0-9_:]*)?\{([^}]*)\}`)
	grouping   = regexp.MustCompile(`\b(by|without|on|ignoring|group_left|group_right)\s*\(([^)]*)\)`)
	ranges     = regexp.MustCompile(`\[[^\]]*\]|\boffset\s+\w+`)
	identifier = regexp.MustCompile(`[a-zA-Z_:][a-zA-Z0-9_:]*\s*\(?`)
	labelName  = regexp.MustCompile(`[a-z_]+`)
)

// processMetrics come from Prometheus' process collector, which the agent and the controller register.
var processMetrics = []string{"process_cpu_seconds_total", "process_resident_memory_bytes"}

// queried checks the metric and label names in a PromQL query and returns the metric names. It uses regular
// expressions, because importing the PromQL parser would add all of Prometheus to go.mod.
func queried(t *testing.T, known map[string]string, query string) (found []string) {
	t.Helper()
	if strings.Count(query, "(") != strings.Count(query, ")") || strings.Count(query, "{") != strings.Count(query, "}") {
		t.Errorf("%s: brackets do not match", query)
	}
	rest := quotedText.ReplaceAllString(query, "")
	labels := map[string]bool{} // labels that the query groups by; true if one of its metrics has the label
	for _, m := range grouping.FindAllStringSubmatch(rest, -1) {
		for _, l := range labelName.FindAllString(m[2], -1) {
			labels[l] = l == "instance" // Prometheus adds this label
		}
	}
	for _, m := range matchers.FindAllStringSubmatch(rest, -1) {
		for _, l := range labelName.FindAllString(m[2], -1) {
			if l != "instance" && !slices.Contains(strings.Split(known[m[1]], ","), l) {
				t.Errorf("%s: %s has no label %s", query, m[1], l)
			}
		}
	}
	rest = matchers.ReplaceAllString(ranges.ReplaceAllString(grouping.ReplaceAllString(rest, ""), ""), "$1 ")
	for _, word := range identifier.FindAllString(rest, -1) {
		name := strings.TrimSpace(word)
		if strings.HasSuffix(name, "(") || slices.Contains([]string{"and", "or", "unless", "bool"}, name) {
			continue
		}
		for _, part := range []string{"_sum", "_count"} { // suffixes of a summary
			if base, is := strings.CutSuffix(name, part); is && known[name] == "" {
				name = base
			}
		}
		of, ok := known[name]
		if !ok && !slices.Contains(processMetrics, name) {
			t.Errorf("%s: there is no metric %s", query, name)
		}
		found = append(found, name)
		for _, l := range strings.Split(of, ",") {
			if _, grouped := labels[l]; grouped {
				labels[l] = true
			}
		}
	}
	for l, there := range labels {
		if !there {
			t.Errorf("%s: no metric in it has the label %s", query, l)
		}
	}
	return found
}

// alertRule is a rule of alerts.yaml.
type alertRule struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

func alertRules(t *testing.T) (rules []alertRule) {
	t.Helper()
	var file struct {
		Groups []struct {
			Name  string
			Rules []alertRule
		}
	}
	if err := yaml.UnmarshalStrict([]byte(readText(t, "../deploy/monitoring/alerts.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules
}

// TestAlerts checks that the alert rules are complete, and use existing metrics.
func TestAlerts(t *testing.T) {
	known, names := metrics(t), map[string]bool{}
	for _, r := range alertRules(t) {
		queried(t, known, r.Expr)
		if _, err := time.ParseDuration("0" + r.For + "0s"); r.For != "" && err != nil {
			t.Errorf("%s: for: %v", r.Alert, err)
		}
		if names[r.Alert] || r.Alert == "" || r.Annotations["summary"] == "" || !slices.Contains([]string{"critical", "warning", "info"}, r.Labels["severity"]) {
			t.Errorf("alert %q is a duplicate, or lacks a name, summary or severity: %+v", r.Alert, r)
		}
		names[r.Alert] = true
	}
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		t.Fatal("promtool not found; run `make deps` to install Debian's package prometheus")
	}
	if err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, out)
	}
}

// TestAlertsFire_Slow runs alerts_test.yaml with promtool, and checks that the file has a firing case for each alert.
func TestAlertsFire_Slow(t *testing.T) {
	const dir = "../deploy/monitoring/"
	promtool(t, "test", "rules", dir+"alerts_test.yaml")
	rules, err := os.ReadFile(dir + "alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile(dir + "alerts_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if !strings.Contains(string(tests), `alertname="`+m[1]+`"`) {
			t.Errorf("alerts_test.yaml does not expect %s", m[1])
		}
	}
}

// TestDashboard checks that each panel has valid PromQL over existing metrics, and that no panels overlap.
func TestDashboard(t *testing.T) {
	text, err := os.ReadFile("../deploy/monitoring/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	type place struct{ X, Y, W, H int }
	var board struct {
		Panels []struct {
			ID          int
			Type, Title string
			GridPos     place
			Targets     []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	known, taken := metrics(t), map[place]string{}
	rules := "groups:\n- name: dashboard\n  rules:\n" // promtool checks only rule files, not bare queries
	for _, p := range board.Panels {
		for x := range p.GridPos.W {
			for y := range p.GridPos.H {
				at := place{X: p.GridPos.X + x, Y: p.GridPos.Y + y}
				if other := taken[at]; other != "" || at.X >= 24 {
					t.Fatalf("panel %s overlaps %q or is outside the grid", p.Title, other)
				}
				taken[at] = p.Title
			}
		}
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("panel %s has no query", p.Title)
		}
		for i, q := range p.Targets {
			queried(t, known, q.Expr)
			rules += fmt.Sprintf("  - {record: 'panel:%d:%d', expr: %q}\n", p.ID, i, q.Expr)
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(file, []byte(rules), 0o644); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
