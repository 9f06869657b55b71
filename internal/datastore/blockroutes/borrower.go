package blockroutes

import (
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// BorrowerPrefix is the prefix of the label that a node sets on another node's IPAMBlock while it has an address
// there or waits for one. An admission policy allows each agent to write only its own label.
const BorrowerPrefix = "causeway-net.github.io/borrower-"

// BorrowerLabel returns the key of a node's borrower label.
func BorrowerLabel(node string) string { return BorrowerPrefix + model.NodeMark(node) }

// BorrowerValue returns the value of a node's borrower label: its name, cut to the length of a label value.
func BorrowerValue(node string) string {
	if len(node) <= 63 {
		return node
	}
	return node[:62] + "0" // the last character must be a letter or a digit
}

// WaitSuffix ends the second label of a node that waits in a block that it owns or already has an address in. The
// borrower label alone cannot show that wait. Older agents read the second label as that of a deleted node.
const WaitSuffix = ".waits"

// CutMark returns the model.NodeMark in a borrower label, with or without WaitSuffix.
func CutMark(label string) (mark string, ok bool) {
	return strings.CutPrefix(strings.TrimSuffix(label, WaitSuffix), BorrowerPrefix)
}

// Waiting returns the nodes that wait for an address in b, as sorted model.NodeMark values. A node is waiting if it
// has a label with WaitSuffix. It also is if it has a borrower label, does not own b, and has no address in b.
func Waiting(labels map[string]string, b model.Block) []string {
	var out, explicit []string
	for label := range labels {
		mark, ok := CutMark(label)
		switch {
		case ok && strings.HasSuffix(label, WaitSuffix):
			explicit = append(explicit, mark)
		case ok:
			out = append(out, mark)
		}
	}
	if len(out) == 0 && len(explicit) == 0 {
		return nil
	}
	holds := map[string]bool{model.NodeMark(b.Node): true}
	for _, l := range b.Lent {
		holds[model.NodeMark(l.Node)] = true
	}
	for _, s := range b.Shared {
		holds[model.NodeMark(s.Alternate.Node)] = true
	}
	out = slices.DeleteFunc(out, func(mark string) bool { return holds[mark] })
	out = append(out, explicit...)
	if len(out) == 0 {
		return nil
	}
	slices.Sort(out)
	return slices.Compact(out)
}
