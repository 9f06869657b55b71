package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecord checks that a new result replaces only its own row and exceptions, and that passed specs are only counted.
func TestRecord(t *testing.T) {
	path := filepath.Join(t.TempDir(), "conformance.md")
	put := func(suite string, on combination, commit string, specs ...spec) {
		t.Helper()
		s, err := chosen(suite)
		if err != nil {
			t.Fatal(err)
		}
		facts := map[string]string{factCommit: commit, factKubernetes: "v1"}
		if err := record(path, &s[0], on, summarize(&outcome{specs: specs}, facts)); err != nil {
			t.Fatal(err)
		}
	}
	a, b := combination{policy: "iptables", proxy: "nftables"}, combination{policy: "nftables", proxy: "nftables"}
	put("netpol", a, "c1", spec{name: "repaired", outcome: "failed"})
	put("netpol", b, "c2", spec{name: "one | two", outcome: "failed"}, spec{name: "sctp", outcome: notRun, why: "no SCTP\nhere"})
	put("network", a, "c1", spec{name: "unlisted", outcome: "passed"})
	put("netpol", a, "c3", spec{name: "repaired", outcome: "passed"})
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| policy iptables, kube-proxy nftables | 1 of 1 passed | c1 | v1 |\n\nExceptions: none.\n",
		"| policy iptables, kube-proxy nftables | 1 of 1 passed | c3 | v1 |\n",
		`| policy nftables, kube-proxy nftables | one \| two | failed |`,
		"| policy nftables, kube-proxy nftables | sctp | not run: no SCTP here |\n",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	for _, unwanted := range []string{"repaired", "unlisted"} {
		if strings.Contains(string(text), unwanted) {
			t.Errorf("the passed spec %q is listed:\n%s", unwanted, text)
		}
	}
}

// TestPageIsGenerated checks that the next run keeps everything in docs/reference/conformance.md that it does not measure.
func TestPageIsGenerated(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/reference/conformance.md")
	if err != nil {
		t.Fatal(err)
	}
	if again := writeRecord(readRecord(string(text))); again != string(text) {
		t.Errorf("docs/reference/conformance.md differs from the generator's output:\n%s", again)
	}
}
