package machines

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// figures has a sample of each migration, by client and column.
type figures map[string]map[string][]time.Duration

var columns = []string{"udp4 gap", "udp6 gap", "udp4 loss", "udp6 loss", "tcp4 gap", "tcp6 gap"}

// measure moves the guest, completes the migration, and records the interruptions beyond the guest's pause.
func (g *migration) measure(t *testing.T) (pause time.Duration) {
	t.Helper()
	start := time.Now()
	pause = g.move(t)
	g.complete(t)
	for _, f := range g.m.flows {
		if f.measured() && f.interval > 0 {
			gap, loss := f.interruption(start)
			g.m.figures.add(g.role(f.peer), f.network+" gap", gap-pause)
			g.m.figures.add(g.role(f.peer), f.network+" loss", loss-pause)
		}
	}
	return pause
}

func (g *migration) role(p peer) string {
	switch node, _, _ := strings.Cut(p.String(), "/"); node {
	case g.source:
		return "pod on the source"
	case g.target:
		return "pod on the target"
	case "outside", reference:
		return node
	}
	return "pod on a third node"
}

func (f figures) add(client, column string, sample time.Duration) {
	if f[client] == nil {
		f[client] = map[string][]time.Duration{}
	}
	f[client][column] = append(f[client][column], max(sample, 0))
}

// less subtracts the samples of one client from those of the others.
func (f figures) less(base string) figures {
	out := figures{}
	for client := range f {
		for _, column := range columns {
			for i, sample := range f[client][column] {
				out.add(client, column, sample-f[base][column][i])
			}
		}
	}
	delete(out, base)
	return out
}

func (f figures) String() string {
	return fmt.Sprintf("longest interruption less the guest's pause, median/maximum in ms, with a message every %s:\n%s", *interval, f.table())
}

func (f figures) table() string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "client\t", strings.Join(columns, "\t"))
	for _, client := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprint(w, "\n", client)
		for _, column := range columns {
			fmt.Fprint(w, "\t", medianAndMax(f[client][column]))
		}
	}
	w.Flush()
	return out.String()
}

func medianAndMax(samples []time.Duration) string {
	sorted := slices.Sorted(slices.Values(samples))
	return fmt.Sprintf("%d/%d", sorted[len(sorted)/2].Milliseconds(), slices.Max(sorted).Milliseconds())
}
