package main

import (
	"fmt"
	"strings"
	"time"
)

// The extrapolated cluster: the limits of Kubernetes, and the kubelet's default nodeStatusReportFrequency.
const (
	targetNodes, targetPods = 5000, 150000
	heartbeatPeriod         = 5 * time.Minute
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
	case s == 0: // below the variation of the cost at rest
		return "not measurable"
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
	// The lists of one agent grow with the cluster, so these are extrapolated for one agent.
	perAgent := func(name string, value func(*figures) cost) row {
		return row{name, value, line(func(f *figures) cost { return value(f).per(f.agents) }).times(targetNodes)}
	}
	perPod := func(name string, value func(*figures) cost) row {
		return row{name, func(f *figures) cost { return value(f).times(float64(o.pods)) }, line(value).times(targetPods)}
	}
	// The small cluster has smaller batches, so the line through both sizes would understate the bytes.
	selected := perPod("the same if all agents select remote pods", func(f *figures) cost { return f.selectedPod })
	selected.target.bytes = large.selectedPod.per(large.agents).times(targetNodes * targetPods).bytes
	selection := perPod("all agents read the remote pods", func(f *figures) cost { return f.selection.per(o.pods) })
	if o.controller { // the API server sends no pod
		selection.target.cpu = line(selection.measured).cpu
	}
	return []row{
		linear("at rest, per second", func(f *figures) cost { return f.rest }),
		{
			"all kubelets report once", func(f *figures) cost { return f.heartbeat.times(float64(f.agents)) },
			line(func(f *figures) cost { return f.heartbeat }).times(targetNodes),
		},
		linear("a Node's label changes", func(f *figures) cost { return f.label }),
		perPod("rollout of all pods", func(f *figures) cost { return f.pod }),
		selected,
		perAgent("all agents start, without pods", func(f *figures) cost { return f.start }),
		selection,
		perAgent("API server restart", func(f *figures) cost { return f.restart.cost }),
		perAgent("the same if all agents select remote pods", func(f *figures) cost { return f.selectedRestart.cost }),
	}
}

// report returns the results as Markdown.
func report(o options, small, large *figures) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| | %d agents, %d pods | %d agents, %d pods | model: %d agents, %d pods |\n|---|--:|--:|--:|\n",
		small.agents, o.pods, large.agents, o.pods, targetNodes, targetPods)
	group := func(name string, cell func(c cost, agents int) string) {
		fmt.Fprintf(&b, "| *%s* |\n", name)
		for _, r := range rows(o, small, large) {
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", r.name, cell(r.measured(small), small.agents), cell(r.measured(large), large.agents), cell(r.target, targetNodes))
		}
	}
	group("CPU time of the API server", func(c cost, _ int) string { return seconds(c.cpu) })
	group("bytes to one agent", func(c cost, agents int) string { return size(c.bytes / float64(agents)) })
	b.WriteString("| *memory and recovery* |\n")
	memory := extrapolate(small, large, func(f *figures) cost { return cost{bytes: f.memory} })
	fmt.Fprintf(&b, "| API server memory for %d watches per agent | %s | %s | %s |\n", large.watches/large.agents, size(small.memory), size(large.memory), size(memory.bytes))
	measured := func(name string, value func(*figures) string) {
		fmt.Fprintf(&b, "| %s | %s | %s | |\n", name, value(small), value(large))
	}
	measured("recovery after the restart", func(f *figures) string { return seconds(f.restart.took.Seconds()) })
	measured("the same if all agents select remote pods", func(f *figures) string { return seconds(f.selectedRestart.took.Seconds()) })
	if o.controller {
		measured("recovery after a controller replica freezes", func(f *figures) string { return seconds(f.failover.Seconds()) })
		measured("controller in the rollout: memory of a replica / CPU time of both", func(f *figures) string {
			return size(f.controllerMemory) + " / " + seconds(f.controllerPod*float64(o.pods))
		})
	}
	measured("agents that ever requested all Nodes / all pods", func(f *figures) string { return fmt.Sprint(f.watchedNodes, " / ", f.watchedPods) })
	fmt.Fprintf(&b, "\nThe model extends the cost of one event, or of one agent's start, linearly through both sizes.\n"+
		"Its restarts keep the measured number of pods. Kubelets report every %.0f minutes.\n"+
		"The rollout with remote pods is scaled from %d new pods.\n", heartbeatPeriod.Minutes(), o.pods/selectedShare)
	return b.String()
}
