package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/test/docs/generated"
)

// This program links every package that declares a fault.

var updateFaults = flag.Bool("update", false, "write docs/reference/faults.md")

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestFaultDeclarations(t *testing.T) {
	var follow func(path ...string)
	follow = func(path ...string) {
		k := fault.Lookup(path[len(path)-1])
		if k == nil || slices.Index(path, k.Code) < len(path)-1 {
			t.Fatalf("the causes %v have a cycle, or end in an undeclared code", path)
		}
		for _, cause := range k.Causes {
			follow(append(path, cause)...)
		}
	}
	for _, k := range fault.Kinds() {
		follow(k.Code)
		if !regexp.MustCompile(`^[a-z]+(-[a-z]+)+$`).MatchString(k.Code) || !strings.HasSuffix(k.Summary, ".") || !strings.HasSuffix(k.Remedy, ".") {
			t.Errorf("want a code of lower-case words, and whole sentences: %+v", k)
		}
	}
}

// TestFaultsOfUnreadDatastore checks that a fault that follows from an outage also follows from a rejected token. The
// agent reports only one of the two.
func TestFaultsOfUnreadDatastore(t *testing.T) {
	for _, k := range fault.Kinds() {
		if slices.Contains(k.Causes, "datastore-unavailable") && !slices.Contains(k.Causes, "credentials-rejected") {
			t.Errorf("%s is not folded under credentials-rejected", k.Code)
		}
	}
}

// TestFaultAlerts checks that each fault that needs an operator has one alert: its own, or that of its severity.
func TestFaultAlerts(t *testing.T) {
	alerts := readFile(t, "../../deploy/monitoring/alerts.yaml")
	own := map[fault.Severity][]string{}
	for _, k := range fault.Kinds() {
		if k.Alert == "" {
			continue
		}
		own[k.Severity] = append(own[k.Severity], k.Code)
		_, rule, found := strings.Cut(alerts, "- alert: "+k.Alert+"\n")
		if !found {
			t.Errorf("%s: alerts.yaml lacks %s", k.Code, k.Alert)
		}
		rule, _, _ = strings.Cut(rule, "- alert: ")
		if k.Severity == fault.Critical && !strings.Contains(rule, "severity: critical") {
			t.Errorf("%s is critical, but its alert %s is not", k.Code, k.Alert)
		}
	}
	for _, severity := range []fault.Severity{fault.Critical, fault.Warning} {
		if want := fmt.Sprintf(`causeway_faults{severity="%s",code!~"%s"}`, severity, strings.Join(own[severity], "|")); !strings.Contains(alerts, want) {
			t.Errorf("alerts.yaml lacks %s", want)
		}
	}
}

// TestFaultsManual compares the table of the page with the declarations. A code that the page has must stay declared.
func TestFaultsManual(t *testing.T) {
	page := generated.Page{Path: "../../docs/reference/faults.md", Command: "go test ./cmd/causeway -run TestFaultsManual -update"}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` ").FindAllStringSubmatch(readFile(t, page.Path), -1) {
		if fault.Lookup(row[1]) == nil {
			t.Fatalf("the code %s is not declared; released codes must stay", row[1])
		}
	}
	want := "| code | severity | meaning | remedy |\n|---|---|---|---|\n"
	for _, k := range fault.Kinds() {
		severity, meaning := string(k.Severity), k.Summary
		if k.Alert != "" {
			severity += " (" + k.Alert + ")"
		}
		if len(k.Causes) > 0 {
			meaning += " It can follow from `" + strings.Join(k.Causes, "` or `") + "`."
		}
		want += fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.Code, severity, meaning, k.Remedy)
	}
	if err := page.Sync(*updateFaults, want); err != nil {
		t.Error(err)
	}
}
