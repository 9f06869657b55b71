package analysis

import (
	"fmt"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxKept limits the labels and fields in one warning.
const maxKept = 20

// CompareMethod warns if flows depend on the choice between `kubectl apply` and `kubectl replace`. o is the outcome of
// change, and other is that change with the opposite Replace.
func (o *Outcome) CompareMethod(report *flows.Report, c *Cluster, change, other Change) {
	applied, replaced := change, other
	effect := "`kubectl replace` would also remove"
	if change.Replace {
		applied, replaced = other, change
		effect = "`kubectl apply` would keep"
	}
	kept := c.keptByApply(applied, replaced)
	if len(kept) == 0 {
		return
	}
	alternative, err := Preview(report, c, other)
	if err != nil || maps.Equal(o.verdicts(), alternative.verdicts()) { // an invalid result has no flows
		return
	}
	o.warn("%s %s, and newly deny %s; preview that with --replace=%t",
		effect, plural.List(kept, maxKept), plural.Count(len(alternative.Denied), "flow", "flows"), other.Replace)
}

// keptByApply names the labels, and then the fields, that only a replacement removes.
func (c *Cluster) keptByApply(applied, replaced Change) []string {
	with, err := c.edit(applied)
	without, otherErr := c.edit(replaced)
	if err != nil || otherErr != nil {
		return nil
	}
	var labels, fields []string
	for _, m := range applied.Apply {
		lostLabels, lostFields := release.Lost(with.objects[m.Key].Content, without.objects[m.Key].Content)
		for _, name := range lostLabels {
			labels = append(labels, fmt.Sprintf("the label %s of %s", name, m.Key))
		}
		for _, path := range lostFields {
			fields = append(fields, fmt.Sprintf("%s of %s", path, m.Key))
		}
	}
	return slices.Concat(labels, fields)
}

// verdicts returns the flows that an outcome lists.
func (o *Outcome) verdicts() map[findingKey]bool {
	out := map[findingKey]bool{}
	for _, f := range slices.Concat(o.Denied, o.Allowed, o.Uncertain) {
		out[findingKey{source: nameOf(f.Source.Identity), dest: nameOf(f.Dest.Identity), port: f.Port, doubt: f.Doubt}] = true
	}
	return out
}
