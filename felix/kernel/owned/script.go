package owned

import (
	"fmt"
	"strings"
)

// Change turns Old, which is in the kernel, into New. One of them may be the zero Object.
type Change struct{ Old, New Object }

// The steps of a transaction. Every reference is removed before its target, and added after it.
const (
	addTable = iota
	removeReferences
	removeSets
	removeChains
	addTargets
	addReferences
	steps
)

// setOptions adds the options that follow from a set's last flag. nft(8) needs auto-merge to add overlapping prefixes,
// which release 0.2.0 does after a downgrade.
var setOptions = strings.NewReplacer(Interval, Interval+" ; auto-merge")

// script returns the transaction that applies changes. A chain that keeps its hook is flushed and not replaced, so each
// packet meets the old rules or the new ones.
func (t Table) script(changes []Change) string {
	var lines [steps]strings.Builder
	line := func(step int, command, format string, args ...any) {
		fmt.Fprintf(&lines[step], "%s %s %s %s\n", command, t.Family, t.Name, fmt.Sprintf(format, args...))
	}
	for _, c := range changes {
		old, next := c.Old, c.New
		stays := old.Key == next.Key && old.definition == next.definition
		switch old.Kind {
		case KindSet:
			line(removeSets, "delete set", "%s", old.Name)
		case KindChain:
			if line(removeReferences, "flush chain", "%s", old.Name); !stays {
				line(removeChains, "delete chain", "%s", old.Name)
			}
		case KindElement:
			line(removeReferences, "delete element", "%s { %s }", old.Name, old.Member)
		}
		switch next.Kind {
		case KindTable:
			line(addTable, "add table", "%s", optional("{ comment %q ; }", t.comment))
		case KindSet:
			line(addTargets, "add set", "%s { type %s ; }", next.Name, setOptions.Replace(next.definition)+next.limits)
		case KindChain:
			if !stays {
				line(addTargets, "add chain", "%s%s", next.Name, optional(" { type %s ; }", next.definition))
			}
			for rule := range strings.Lines(next.rules) {
				line(addReferences, "add rule", "%s %s comment %q", next.Name, strings.TrimSpace(rule), next.digest)
			}
		case KindElement:
			line(addReferences, "add element", "%s { %s%s }", next.Name, next.Member, optional(" : %s", next.definition))
		}
	}
	var out strings.Builder
	for step := range lines {
		out.WriteString(lines[step].String())
	}
	return out.String()
}

// optional formats a value unless it is empty.
func optional(format, value string) string {
	if value == "" {
		return ""
	}
	return fmt.Sprintf(format, value)
}
