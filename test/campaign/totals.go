package campaign

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Totals are the counts of a run.
type Totals struct {
	Faults  int
	Packets int // of all probes
	Share       // of Packets, under any excuse
	// Allowed and Forbidden divide Packets by the verdict of the policy.
	Allowed, Forbidden Coverage
	// ByRule divides Share by the kind of fault. A packet under several excuses counts for the earliest fault.
	ByRule map[string]Share
	// LongestOutage is the longest time for which a probe was wrong, also under an excuse.
	// LongestSilence is the longest part of such a time in which `problems` had nothing new.
	LongestOutage, LongestSilence time.Duration
}

// Share counts packets that were sent while an excuse applied to them.
type Share struct {
	Excused int
	Wrong   int // of Excused, lost or passed against the policy
}

func (s Share) plus(o Share) Share { return Share{s.Excused + o.Excused, s.Wrong + o.Wrong} }

func (t *Totals) addExcused(rule string, s Share) {
	if t.ByRule == nil {
		t.ByRule = map[string]Share{}
	}
	t.Share, t.ByRule[rule] = t.plus(s), t.ByRule[rule].plus(s)
}

// Add adds the counts of another run.
func (t *Totals) Add(o Totals) {
	t.Faults, t.Packets = t.Faults+o.Faults, t.Packets+o.Packets
	t.Allowed.add(o.Allowed)
	t.Forbidden.add(o.Forbidden)
	t.LongestOutage, t.LongestSilence = max(t.LongestOutage, o.LongestOutage), max(t.LongestSilence, o.LongestSilence)
	for rule, s := range o.ByRule {
		t.addExcused(rule, s)
	}
}

func (t Totals) percent(packets int) float64 {
	return 100 * float64(packets) / float64(max(1, t.Packets))
}

func (t Totals) String() string {
	return fmt.Sprintf("%d faults, %d packets, %d or %.1f %% under an excuse (%.1f %% of the allowed, %.1f %% of the forbidden; %d lost or passed); longest outage %.1f s, unreported %.1f s",
		t.Faults, t.Packets, t.Excused, t.percent(t.Excused), t.Allowed.percent(), t.Forbidden.percent(), t.Wrong, t.LongestOutage.Seconds(), t.LongestSilence.Seconds())
}

// ExcuseTable returns one line for each rule, with its share of all packets. The largest is first.
func (t Totals) ExcuseTable() string {
	var text strings.Builder
	for _, rule := range slices.SortedFunc(maps.Keys(t.ByRule), func(a, b string) int {
		return cmp.Or(t.ByRule[b].Excused-t.ByRule[a].Excused, cmp.Compare(a, b))
	}) {
		s := t.ByRule[rule]
		fmt.Fprintf(&text, "  %-18s %5.2f %% excused, %5.2f %% lost or passed\n", rule, t.percent(s.Excused), t.percent(s.Wrong))
	}
	return text.String()
}
