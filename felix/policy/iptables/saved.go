package iptables

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
)

// SavedChain is a chain that Causeway does not own, as parsed from iptables-save.
type SavedChain struct {
	Default string // policy of a built-in chain, such as ACCEPT; empty for other chains
	Rules   []SavedRule
}

// SavedRule is a rule of a SavedChain.
type SavedRule struct {
	Args []string // iptables arguments, with the target last
	Ours bool     // the rule is one of Causeway's hook rules
}

// Saved returns the chains of a table that Causeway does not own. The result is empty if the table does not exist or
// the backend's binaries are not installed. It creates no table and loads no module.
func Saved(ctx context.Context, family Family, b Backend, t Table) (map[string]SavedChain, error) {
	text, err := savedText(ctx, family, b, t)
	if err != nil || text == nil {
		return nil, err
	}
	out := map[string]SavedChain{}
	for l := range bytes.Lines(text) {
		line := strings.TrimSpace(string(l))
		if rest, ok := strings.CutPrefix(line, ":"); ok {
			name, rest, _ := strings.Cut(rest, " ")
			if end, _, _ := strings.Cut(rest, " "); !ours(name) {
				out[name] = SavedChain{Default: strings.Trim(end, "-")}
			}
		}
		if rest, ok := strings.CutPrefix(line, "-A "); ok {
			name, rest, _ := strings.Cut(rest, " ")
			if c, ok := out[name]; ok {
				digest, args := cutMark(split(rest))
				c.Rules = append(c.Rules, SavedRule{Args: args, Ours: digest != ""})
				out[name] = c
			}
		}
	}
	return out, nil
}

// savedText returns the output of iptables-save for one table, or nil if the backend or the table does not exist.
// The empty Table selects all tables.
func savedText(ctx context.Context, family Family, b Backend, t Table) ([]byte, error) {
	p, err := find(ctx, family, b)
	if err != nil {
		return nil, nil
	}
	if b == Legacy { // iptables-legacy-save would create a missing table
		names, err := os.ReadFile("/proc/thread-self/net/" + map[Family]string{IPv4: "ip", IPv6: "ip6"}[family] + "_tables_names")
		if err != nil || len(names) == 0 || t != "" && !slices.Contains(strings.Fields(string(names)), string(t)) {
			return nil, nil
		}
	}
	text, err := save(ctx, p, t)
	if err != nil && strings.Contains(err.Error(), "Could not fetch rule set generation id: Invalid argument") {
		return nil, nil // the kernel has no nf_tables
	}
	return text, err
}
