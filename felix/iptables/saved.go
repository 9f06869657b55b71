package iptables

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
)

// SavedChain is a chain of others as iptables-save has it.
type SavedChain struct {
	Default string // of a built-in chain: what becomes of packets that no rule ends
	Rules   []SavedRule
}

// SavedRule is one of its rules.
type SavedRule struct {
	Args []string // as iptables takes them, the action last
	Ours bool     // one of our hook rules
}

// Saved reads others' chains of a table, as the backend has them. There are none where nobody has the table, or
// the backend has no programs. It makes no table, and loads no module.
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
func savedText(ctx context.Context, family Family, b Backend, t Table) ([]byte, error) {
	p, err := find(ctx, family, b)
	if err != nil {
		return nil, nil
	}
	if b == Legacy { // whose programs would make it
		names, err := os.ReadFile("/proc/thread-self/net/" + map[Family]string{IPv4: "ip", IPv6: "ip6"}[family] + "_tables_names")
		if err != nil || !slices.Contains(strings.Fields(string(names)), string(t)) {
			return nil, nil
		}
	}
	text, err := save(ctx, p, t)
	if err != nil && strings.Contains(err.Error(), "Could not fetch rule set generation id: Invalid argument") {
		return nil, nil // the kernel has no nf_tables
	}
	return text, err
}
