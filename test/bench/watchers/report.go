package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/bench/revision"
)

// The extrapolated cluster: the limits of Kubernetes, and the kubelet's default nodeStatusReportFrequency.
const (
	targetNodes, targetPods = 5000, 150000
	heartbeatPeriod         = 5 * time.Minute
)

// The lines of the document between which the results are written.
const (
	beginMark = "<!-- results: written by make bench-watchers -->"
	endMark   = "<!-- end of results of make bench-watchers -->"
)

func seconds(s float64) string {
	switch {
	case s >= 7200:
		return fmt.Sprintf("%.0f h", s/3600)
	case s >= 10:
		return fmt.Sprintf("%.0f s", s)
	case s >= 1:
		return fmt.Sprintf("%.1f s", s)
	case s >= 1e-3:
		return fmt.Sprintf("%.1f ms", s*1e3)
	}
	return fmt.Sprintf("%.0f µs", s*1e6)
}

// extrapolate returns the value at targetNodes of the line through the values of the two sizes. A falling line is noise,
// and counts as constant.
func extrapolate(small, large *figures, value func(*figures) cost) cost {
	slope := value(large).minus(value(small)).per(large.agents - small.agents)
	return value(large).plus(slope.times(float64(targetNodes - large.agents)))
}

// row is one scenario, with its costs for the whole cluster.
type row struct {
	name     string
	measured func(*figures) cost
	target   cost
}

func rows(o options, small, large *figures) []row {
	line := func(value func(*figures) cost) cost { return extrapolate(small, large, value) }
	linear := func(name string, value func(*figures) cost) row { return row{name, value, line(value)} }
	// The lists of one agent grow with the cluster, so a start is extrapolated for one agent.
	start := line(func(f *figures) cost { return f.start.per(f.agents) }).times(targetNodes)
	pod := line(func(f *figures) cost { return f.pod })
	// In a restart each agent also lists its own pods.
	restart := line(func(f *figures) cost { return f.restart.minus(f.listedPod.times(float64(o.pods))).per(f.agents) })
	restart = restart.times(targetNodes).plus(large.listedPod.times(targetPods))
	return []row{
		linear("at rest, per second", func(f *figures) cost { return f.rest }),
		{
			"all kubelets report once", func(f *figures) cost { return f.heartbeat.times(float64(f.agents)) },
			line(func(f *figures) cost { return f.heartbeat }).times(targetNodes),
		},
		linear("a Node's label changes", func(f *figures) cost { return f.label }),
		{"rollout of all pods", func(f *figures) cost { return f.pod.times(float64(o.pods)) }, pod.times(targetPods)},
		{
			"the same if all agents select remote pods",
			func(f *figures) cost {
				return f.pod.plus(f.selectedPod.times(float64(f.agents))).times(float64(o.pods))
			},
			pod.plus(large.selectedPod.times(targetNodes)).times(targetPods),
		},
		{"all agents start, without pods", func(f *figures) cost { return f.start }, start},
		{"API server restart", func(f *figures) cost { return f.restart }, restart},
		{
			"the same if all agents select remote pods",
			func(f *figures) cost { return f.restart.plus(f.listedPod.times(float64(f.agents * o.pods))) },
			restart.plus(large.listedPod.times(targetNodes * targetPods)),
		},
	}
}

// report returns the results as Markdown.
func report(o options, small, large *figures) string {
	var b strings.Builder
	fmt.Fprintf(&b, "On commit %s, with %d cores. Bytes to one agent / API server CPU time, which includes the writes:\n\n", revision.Describe(), runtime.NumCPU())
	fmt.Fprintf(&b, "| | %d agents, %d pods | %d agents, %d pods | model: %d agents, %d pods |\n|---|--:|--:|--:|\n",
		small.agents, o.pods, large.agents, o.pods, targetNodes, targetPods)
	cell := func(c cost, agents int) string { return size(c.bytes/float64(agents)) + " / " + seconds(c.cpu) }
	for _, r := range rows(o, small, large) {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", r.name, cell(r.measured(small), small.agents), cell(r.measured(large), large.agents), cell(r.target, targetNodes))
	}
	memory := extrapolate(small, large, func(f *figures) cost { return cost{bytes: f.memory} })
	fmt.Fprintf(&b, "| API server memory for %d watches per agent | %s | %s | %s |\n", large.watches/large.agents, size(small.memory), size(large.memory), size(memory.bytes))
	fmt.Fprintf(&b, "| recovery after the restart | %s | %s | |\n", seconds(small.recovery.Seconds()), seconds(large.recovery.Seconds()))
	fmt.Fprintf(&b, "| agents that watched all Nodes | %d | %d | |\n\n", small.watchingNodes, large.watchingNodes)
	fmt.Fprintf(&b, "The model extends the cost of one event, or of one agent's start, linearly through both sizes, and multiplies it by the\n"+
		"number of events or agents. Kubelets report every %.0f minutes. The rows for remote pods are scaled from %d agents and %d new pods.\n",
		heartbeatPeriod.Minutes(), min(o.selecting, large.agents), o.pods/selectedShare)
	return b.String()
}

// writeResults replaces the text between the marks in the document at path.
func writeResults(path, results string) error {
	document, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	begin, end := strings.Index(string(document), beginMark), strings.Index(string(document), endMark)
	if begin < 0 || end < begin {
		return fmt.Errorf("%s: want the lines %q and %q, in this order", path, beginMark, endMark)
	}
	return os.WriteFile(path, fmt.Appendf(nil, "%s%s\n\n%s\n%s", document[:begin], beginMark, results, document[end:]), 0o644)
}
