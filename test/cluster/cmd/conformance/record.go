package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// The keys of the facts about a run.
const (
	factCommit     = "commit"
	factKubernetes = "Kubernetes"
)

// result is the summary of one suite in one combination.
type result struct {
	specs, commit, kubernetes string
	exceptions                []exception
}

// exception is a spec that did not pass.
type exception struct{ spec, outcome string }

// results holds the page's content, by suite and then by combination.
type results map[string]map[string]*result

// preface is the text of the page before the results.
const preface = "# Conformance\n\n" +
	"These are the results of Kubernetes' own test suites for networking and network policy.\n" +
	"The test cluster has four dual-stack nodes in two racks, with eBGP to FRR routers. It runs real Kubernetes, containerd and kube-proxy.\n\n" +
	"A combination is Causeway's policy backend and kube-proxy's mode. The backend iptables is iptables-nft with ipsets.\n" +
	"The suites' connections are too short for [eBPF offload](offload.md#the-ebpf-path), so in that combination a busy connection runs beside them.\n" +
	"On a kernel without SCTP sockets, the SCTP specs send the same packets from raw sockets.\n\n" +
	"These commands run the suites and rewrite their rows. They record nothing if the checkout has modified code.\n\n" +
	"    make conformance    # 75 minutes\n" +
	"    make conformance ARGS='-ebpf -policy iptables -proxy-mode nftables'\n"

// summarize reduces an outcome to its counts and exceptions.
func summarize(o *outcome, facts map[string]string) *result {
	r := &result{specs: o.summary(), commit: facts[factCommit], kubernetes: facts[factKubernetes]}
	for _, sp := range o.specs {
		if sp.outcome == "passed" {
			continue
		}
		text := sp.outcome
		if sp.why != "" {
			text += ": " + strings.Join(strings.Fields(sp.why), " ")
		}
		r.exceptions = append(r.exceptions, exception{sp.name, text})
	}
	return r
}

// record replaces the result of one suite and combination in the page, and keeps all others.
func record(path string, s *suite, on combination, r *result) error {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	all := readRecord(string(text))
	if all[s.name] == nil {
		all[s.name] = map[string]*result{}
	}
	all[s.name][on.String()] = r
	return os.WriteFile(path, []byte(writeRecord(all)), 0o644)
}

func writeRecord(all results) string {
	var b strings.Builder
	b.WriteString(preface)
	for _, s := range suites {
		if len(all[s.name]) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", s.name, s.about)
		if s.focus != "" {
			fmt.Fprintf(&b, "Ginkgo focus: `%s`\n", s.focus)
		}
		b.WriteString("\n| combination | specs | commit | Kubernetes |\n|---|---|---|---|\n")
		exceptions := ""
		for _, on := range slices.Sorted(maps.Keys(all[s.name])) {
			r := all[s.name][on]
			b.WriteString(tableRow(on, r.specs, r.commit, r.kubernetes))
			for _, e := range r.exceptions {
				exceptions += tableRow(on, e.spec, e.outcome)
			}
		}
		if exceptions == "" {
			b.WriteString("\nExceptions: none.\n")
		} else {
			b.WriteString("\nExceptions:\n\n| combination | spec | outcome |\n|---|---|---|\n" + exceptions)
		}
	}
	return b.String()
}

func tableRow(cells ...string) string {
	line := "|"
	for _, cell := range cells {
		line += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return line + "\n"
}

// readRecord parses the output of writeRecord.
func readRecord(text string) results {
	all := results{}
	var section map[string]*result
	for line := range strings.SplitSeq(text, "\n") {
		if name, ok := strings.CutPrefix(line, "## "); ok {
			section = map[string]*result{}
			all[name] = section
		}
		switch c := cells(line); {
		case section == nil || len(c) == 0 || c[0] == "combination" || c[0] == "---":
		case len(c) == 4:
			section[c[0]] = &result{specs: c[1], commit: c[2], kubernetes: c[3]}
		case len(c) == 3 && section[c[0]] != nil:
			section[c[0]].exceptions = append(section[c[0]].exceptions, exception{c[1], c[2]})
		}
	}
	return all
}

// cells are those of a table's line, nil for any other line.
func cells(line string) []string {
	if !strings.HasPrefix(line, "|") || !strings.HasSuffix(line, "|") {
		return nil
	}
	const escaped = "\x00"
	inner := strings.ReplaceAll(line[1:len(line)-1], `\|`, escaped)
	var out []string
	for cell := range strings.SplitSeq(inner, "|") {
		out = append(out, strings.ReplaceAll(strings.TrimSpace(cell), escaped, "|"))
	}
	return out
}
