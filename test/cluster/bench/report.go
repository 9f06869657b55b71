package main

import (
	"fmt"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/bench/requests"
	"github.com/causeway-net/causeway/test/cluster/bench/results"
)

// Latency is the latency of ADD in one way of calling it.
type Latency struct {
	Burst bool // 8 at once, or one every 300 ms
	Known bool // for a pod that the API has, or for a container that is nobody's
	Pairs []Pair
	Agent float64 // of Causeway's figures the agent's own, median, ms
}

// pace describes how the ADDs follow each other.
func (l Latency) pace() string {
	if l.Burst {
		return fmt.Sprintf("%d at once", parallel)
	}
	return "one every 300 ms"
}

// Name describes the way of calling ADD.
func (l Latency) Name() string {
	if l.Known {
		return l.pace() + ", a pod of the API"
	}
	return l.pace() + ", no pod"
}

// gross returns one part of all pairs.
func (l Latency) gross(part func(Pair) []float64) []float64 {
	var out []float64
	for _, p := range l.Pairs {
		out = append(out, part(p)...)
	}
	return out
}

// Cost is what addresses cost the API server.
type Cost struct {
	Name      string
	Addresses int
	Requests  requests.Cost
}

// Report is all that a run found.
type Report struct {
	Command, Commit, Machine string
	Pairs                    int
	Latencies                []Latency
	Costs                    []Cost
}

// Markdown returns the tables of docs/reference/benchmarks.md.
func (r *Report) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "`%s` on commit %s: %s.\n\n", r.Command, r.Commit, r.Machine)
	if len(r.Latencies) > 0 {
		fmt.Fprintf(&b, "Latency of CNI ADD, dual stack, %d pairs, in ms, without the caller's own cost:\n\n", r.Pairs)
		b.WriteString("| ADD | percentile | Causeway | ptp + host-local | ratio | 95 % interval |\n|---|--:|--:|--:|--:|---|\n")
		for _, l := range r.Latencies {
			if !l.Known { // the kubelet adds only pods of the API
				continue
			}
			for _, p := range []float64{50, 99} {
				x := ratioOf(l.Pairs, p)
				fmt.Fprintf(&b, "| %s | %v | %s | %s | **%.2f** | %.2f–%.2f |\n", l.pace(), p, results.Number(x.Causeway), results.Number(x.Peer), x.Value, x.Low, x.High)
			}
		}
		b.WriteByte('\n')
	}
	if len(r.Costs) > 0 {
		b.WriteString("API requests for each address, including its DEL, on four nodes:\n\n" +
			"| ADDs | addresses | writes | reads | block claims |\n|---|--:|--:|--:|--:|\n")
		for _, c := range r.Costs {
			writes, reads := float64(c.Requests.Writes)/float64(c.Addresses), float64(c.Requests.Reads)/float64(c.Addresses)
			fmt.Fprintf(&b, "| %s | %d | %.3f | %.3f | %d |\n", c.Name, c.Addresses, writes, reads, c.Requests.Claims)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// breakdown returns a table of the parts of an ADD's latency, for the terminal.
func (r *Report) breakdown() string {
	var b strings.Builder
	b.WriteString("Parts of an ADD (medians, ms):\n\n| ADD | whole call | caller's own cost | agent | whole call of ptp + host-local | ratio of whole calls |\n|---|--:|--:|--:|--:|--:|\n")
	for _, l := range r.Latencies {
		ours, peer := results.Percentile(l.gross(func(p Pair) []float64 { return p.Causeway }), 50), results.Percentile(l.gross(func(p Pair) []float64 { return p.Peer }), 50)
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %.2f |\n", l.Name(), results.Number(ours), results.Number(results.Percentile(l.gross(func(p Pair) []float64 { return p.Floor }), 50)), results.Number(l.Agent), results.Number(peer), ours/peer)
	}
	return b.String()
}
