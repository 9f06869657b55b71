package flowscmd

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const (
	formatTable = "table"
	formatJSON  = "json"
	formatLines = "jsonl"
)

// Answer is the output of --json. With --follow, each line is one.
type Answer struct {
	Since time.Time    `json:"since"`
	Until time.Time    `json:"until"`
	Nodes []string     `json:"nodes"`
	Flows []flows.Flow `json:"flows"`
	Gaps  []flows.Gap  `json:"gaps"`
}

type row [10]string

var head = row{"SOURCE", "DESTINATION", "SERVICE", "PORT", "VERDICT", "CONNS", "PACKETS", "BYTES", "LAST", "RULE"}

type printer struct {
	out     io.Writer
	format  string
	filter  filter
	denials denials // not nil with --follow
	started bool
	widths  [len(head) - 1]int // they only grow, so that --follow keeps its columns
}

func (p *printer) following() bool { return p.denials != nil }

func (p *printer) print(r *flows.Report) error {
	defer func() { p.started = true }()
	var hints []string
	if !p.following() {
		hints = p.filter.unknownNamespaces(r.Records)
	}
	r.Records = slices.DeleteFunc(p.filter.keepDomains(r.Records), func(x flows.Record) bool { return !p.filter.matchesEnds(x.Source, x.Dest) })
	if p.format == formatLines {
		r.Records = slices.DeleteFunc(r.Records, func(x flows.Record) bool { return !p.filter.matchesOutcome(x.Denied, x.Decisions, x.Service) })
		return flows.WriteLog(p.out, r)
	}
	if p.following() {
		r.Records = p.denials.dropLate(time.Now(), r.Records)
	}
	merged := slices.DeleteFunc(flows.Merge(r.Records), func(f flows.Flow) bool { return !p.filter.matchesOutcome(f.Denied, f.Decisions, f.Services...) })
	if p.started && len(merged)+len(r.Gaps) == 0 {
		return nil
	}
	if p.format == formatJSON {
		enc := json.NewEncoder(p.out)
		if !p.following() {
			enc.SetIndent("", "  ")
		}
		return enc.Encode(Answer{r.Since, r.Until, r.Nodes, merged, r.Gaps})
	}
	w, nodes := bufio.NewWriter(p.out), plural.Count(len(r.Nodes), "node", "nodes")
	if p.following() && !p.started {
		fmt.Fprintf(w, "Following %s\n", nodes)
	}
	p.table(w, merged, r.Until)
	if !p.following() {
		fmt.Fprintf(w, "%s on %s from %s to %s\n", plural.Count(len(merged), "flow", "flows"), nodes, r.Since.Format(time.RFC3339), r.Until.Format(time.RFC3339))
	}
	for _, hint := range hints {
		fmt.Fprintln(w, query.Printable(hint))
	}
	query.PrintGaps(w, r.Gaps)
	return w.Flush()
}

func (p *printer) table(w io.Writer, merged []flows.Flow, now time.Time) {
	var rows []row
	if p.widths[0] == 0 && len(merged) > 0 {
		rows = append(rows, head)
	}
	for i := range merged {
		rows = append(rows, p.row(&merged[i], now))
	}
	for _, r := range rows {
		for i := range p.widths {
			p.widths[i] = max(p.widths[i], len(r[i]))
		}
	}
	for _, r := range rows {
		for i, width := range p.widths {
			fmt.Fprintf(w, "%-*s  ", width, query.Printable(r[i]))
		}
		fmt.Fprintln(w, query.Printable(r[len(p.widths)]))
	}
}

func (p *printer) row(f *flows.Flow, now time.Time) row {
	verdict, connections, last := "allowed", fmt.Sprint(f.Started), duration.HumanDuration(max(now.Sub(f.Last), 0))
	if f.Denied {
		verdict = "DENIED"
	}
	if f.Estimated {
		connections = "~" + connections
	}
	if p.following() && now.Sub(f.Last) < 24*time.Hour {
		last = f.Last.Local().Format(time.TimeOnly)
	}
	rule := "-"
	if len(f.Decisions) > 0 {
		deciding := slices.DeleteFunc(slices.Clone(f.Decisions), func(d flows.Decision) bool {
			return d.Reason == flows.ByDefault && d.Tier == "" && !d.Pending()
		})
		rule = cmp.Or(short(deciding, 3), "no policy")
	}
	if rule += f.Expiry.Note(); f.Stale && f.Expiry == 0 {
		rule += "; address used after its TTL"
	}
	return row{
		endText(f.Source), endText(f.Dest), cmp.Or(short(f.Services, 1), "-"), f.Port.String(), verdict,
		connections, fmt.Sprint(f.Packets + f.ReplyPackets), byteSize(f.Bytes + f.ReplyBytes), last, rule,
	}
}

// endText returns the title of an end, with its first addresses unless it is a workload or a node. The owner of
// persistent addresses follows a workload.
func endText(e flows.End) string {
	if e.Owner != "" {
		return e.Title() + " (" + e.Owner + ")"
	}
	if e.Type == flows.Workload || e.Type == flows.Node || len(e.Addresses) == 0 {
		return e.Title()
	}
	addresses := short(e.Addresses, 2)
	if e.More {
		addresses += ", ..."
	}
	return e.Title() + " (" + addresses + ")"
}

// short lists the first items, and the number of the others.
func short[T fmt.Stringer](items []T, limit int) string {
	var texts []string
	for _, item := range items[:min(limit, len(items))] {
		texts = append(texts, item.String())
	}
	if len(items) > limit {
		texts = append(texts, fmt.Sprintf("+%d", len(items)-limit))
	}
	return strings.Join(texts, ", ")
}

func byteSize(n uint64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	size, unit := float64(n)/1000, 0
	for ; size >= 999.95; unit++ {
		size /= 1000
	}
	return fmt.Sprintf("%.1f%c", size, "kMGTPE"[unit])
}
