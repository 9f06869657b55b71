package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/lossy"
)

// linkWindow is the time after which the link probes have all their counters.
const linkWindow = 32 * time.Second

// linksBench runs two equal fabrics at the same time, one with link probes. The nodes of one name are a pair.
func (b *bench) linksBench(ctx context.Context) error {
	var labs twins
	for i, mode := range []string{"report", ""} {
		dir, err := os.MkdirTemp("", "cwb-links-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		topology, err := lossy.Write(dir, lossy.Options{Mode: mode})
		if err != nil {
			return err
		}
		l, err := b.up(ctx, topology, fmt.Sprint("cwb-links", i), func(o *lab.Options) { o.NoAgents = true })
		if err != nil {
			return err
		}
		defer b.down(ctx, l)
		labs[i] = &fabric.Fabric{Lab: l}
		if err := b.startOwnAgents(ctx, labs[i]); err != nil {
			return err
		}
	}
	if err := pause(ctx, linkWindow); err != nil {
		return err
	}
	if err := b.linkCost(ctx, labs, false); err != nil {
		return err
	}
	fault := lossy.Fault{Kind: lossy.Spine, Device: lossy.Spines[0], Direction: status.DirectionBoth, Percent: 5}
	if err := fault.Inject(ctx, labs[0].Lab); err != nil {
		return err
	}
	return b.linkCost(ctx, labs, true)
}

// startOwnAgents starts each agent from its own copy of the binary, and waits for the sessions.
func (b *bench) startOwnAgents(ctx context.Context, f *fabric.Fabric) error {
	for _, n := range f.Agents() {
		if err := b.ownProgram(ctx, n, "causeway"); err != nil {
			return err
		}
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	return b.poll(ctx, time.Minute, "sessions", func() error { return f.Established(ctx) })
}

// linkCost reports the medians of the differences between the pairs.
func (b *bench) linkCost(ctx context.Context, labs twins, investigating bool) error {
	probing := func() error { return probingLinks(ctx, labs[0], investigating) }
	if err := b.poll(ctx, time.Minute, "link probes", probing); err != nil {
		return err
	}
	agents := append(labs[0].Agents(), labs[1].Agents()...)
	before, err := usageOfAgents(ctx, agents)
	if err != nil {
		return err
	}
	if err := pause(ctx, b.size.settle); err != nil {
		return err
	}
	after, err := usageOfAgents(ctx, agents)
	if err != nil {
		return err
	}
	millicores := func(i int) float64 { return 1000 * (after[i].cpu - before[i].cpu).Seconds() / b.size.settle.Seconds() }
	cpu := &Figure{Name: "continuous link probes: added CPU", Unit: "millicores"}
	memory := &Figure{Name: "continuous link probes: added memory", Unit: "MB"}
	baseCPU := &Figure{Name: "agent without link probes: CPU", Unit: "millicores"}
	baseMemory := &Figure{Name: "agent without link probes: memory", Unit: "MB"}
	figures := []*Figure{baseCPU, baseMemory, cpu, memory}
	if investigating {
		cpu = &Figure{Name: "while a spine loses 5 %: added CPU", Unit: "millicores"}
		memory = &Figure{Name: "while a spine loses 5 %: added memory", Unit: "MB"}
		figures = []*Figure{cpu, memory}
	}
	for with := range lossy.Nodes {
		without := with + len(lossy.Nodes)
		cpu.Each = append(cpu.Each, millicores(with)-millicores(without))
		memory.Each = append(memory.Each, after[with].pss-after[without].pss)
		baseCPU.Each = append(baseCPU.Each, millicores(without))
		baseMemory.Each = append(baseMemory.Each, after[without].pss)
	}
	for _, f := range figures {
		f.Value = median(f.Each)
	}
	b.figure(figures...)
	return probing()
}

// probingLinks returns nil if all nodes probe each other at the expected rate.
func probingLinks(ctx context.Context, f *fabric.Fabric, investigating bool) error {
	for _, n := range f.Agents() {
		st, err := fabric.Status(ctx, n)
		if err != nil {
			return err
		}
		if l := st.Links; l == nil || len(l.Peers) != len(lossy.Nodes)-1 || l.Investigating != investigating {
			return fmt.Errorf("%s: want all peers and investigating = %t: %+v", n, investigating, l)
		}
	}
	return nil
}

func usageOfAgents(ctx context.Context, nodes []*lab.Node) ([]usage, error) {
	all := make([]usage, len(nodes))
	for i, n := range nodes {
		pid, err := n.Daemon("agent").PID(ctx)
		if err != nil {
			return nil, err
		}
		if all[i], err = usageOf(pid); err != nil {
			return nil, err
		}
		if all[i].cpu, err = exactCPUOf(pid); err != nil {
			return nil, err
		}
	}
	return all, nil
}
