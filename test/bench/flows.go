package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

const (
	flowsVersus = "flow records off"
	flowsRate   = 10_000 // new connections a second
	flowsPaced  = "flow records, 10,000 connections/s, "
)

// flowsSide is a lab with two nodes and one policy.
type flowsSide struct {
	*wire
	nodes  []*lab.Node
	agents []int // process IDs
	opened int   // connections
}

// flowsBench compares two equal labs, of which the first records flows on both nodes.
func (b *bench) flowsBench(ctx context.Context) error {
	var sides [2]*flowsSide
	for i, setting := range []string{"Enabled", "Disabled"} {
		l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", fmt.Sprint("cwb-flows", i), func(o *lab.Options) { o.NoAgents = true })
		if err != nil {
			return err
		}
		defer b.down(ctx, l)
		if sides[i], err = b.startFlowsSide(ctx, &fabric.Fabric{Lab: l}, setting); err != nil {
			return err
		}
	}
	if err := b.pacedFlows(ctx, sides); err != nil {
		return err
	}
	if err := b.lostFlows(ctx, sides[0], flowsPaced+"lost events"); err != nil {
		return err
	}
	for i := range sides {
		stop, err := sides[i].listen(connectPort)
		if err != nil {
			return err
		}
		defer stop()
	}
	// A turn is much longer than the agent's pause between two reads, so its work falls into its own turn.
	const turn = 15_000
	highest := &Comparison{Name: "flow records, highest connection rate", Versus: flowsVersus, Unit: "/s"}
	for i := range 4 * b.size.pairs {
		var rates [2]float64
		err := inTurns(i, func(side int) (err error) {
			sides[side].opened += turn
			rates[side], err = sides[side].connections(turn)
			return errors.Join(err, ctx.Err())
		})
		if err != nil {
			return err
		}
		highest.add(rates[0], rates[1])
	}
	b.compare(highest)
	return b.lostFlows(ctx, sides[0], "flow records, lost events up to the highest rate")
}

func (b *bench) startFlowsSide(ctx context.Context, f *fabric.Fabric, setting string) (s *flowsSide, err error) {
	nftables, direct := backends[1], paths[0]
	direct.felix = nftables.felix + ", flowLogsLocalReporter: " + setting
	if err := direct.configure(f.Lab); err != nil {
		return nil, err
	}
	s = &flowsSide{nodes: f.Agents()}
	for _, n := range s.nodes {
		if err := n.Start(ctx); err != nil {
			return nil, err
		}
		pid, err := n.Daemon("agent").PID(ctx)
		if err != nil {
			return nil, err
		}
		s.agents = append(s.agents, pid)
	}
	if s.wire, _, err = b.causewayPods(ctx, f, direct); err != nil {
		return nil, err
	}
	if err := b.poll(ctx, lab.Slow(30*time.Second), "pods reach each other", func() error { return reaches(ctx, s.wire) }); err != nil {
		return nil, err
	}
	return s, b.applyPolicy(ctx, f, nftables, connectionsPolicy)
}

// pacedFlows measures both sides at flowsRate.
func (b *bench) pacedFlows(ctx context.Context, sides [2]*flowsSide) error {
	rate := &Comparison{Name: flowsPaced + "achieved rate", Versus: flowsVersus, Unit: "/s"}
	cost := &Comparison{Name: flowsPaced + "CPU time of a connection with both agents", Versus: flowsVersus, Unit: "µs"}
	cpu := &Figure{Name: flowsPaced + "added CPU time of an agent for a connection", Unit: "µs"}
	memory := &Figure{Name: flowsPaced + "added memory of an agent", Unit: "MB"}
	const count = 2 * flowsRate
	for i := range 2 * b.size.pairs {
		var rates, costs, agentTime, agentMemory [2]float64
		// The agents are measured over both turns, because entries also expire during the other side's turn.
		readAgents := func(side int) error {
			cpu, megabytes, err := sides[side].agentUsage()
			agentTime[side], agentMemory[side] = cpu.Seconds()*1e6/count-agentTime[side], megabytes
			return err
		}
		err := errors.Join(inTurns(i, readAgents), inTurns(i, func(side int) (err error) {
			rates[side], costs[side], err = sides[side].pace(count)
			return err
		}), inTurns(i, readAgents), ctx.Err())
		if err != nil {
			return err
		}
		b.say("flow records on and off: %.0f /s; clients %.1f µs; an agent %.1f µs, %.1f MB", rates, costs, agentTime, agentMemory)
		rate.add(rates[0], rates[1])
		cost.add(costs[0]+2*agentTime[0], costs[1]+2*agentTime[1])
		cpu.Each, memory.Each = append(cpu.Each, agentTime[0]-agentTime[1]), append(memory.Each, agentMemory[0]-agentMemory[1])
	}
	cpu.Value, memory.Value = median(cpu.Each), median(memory.Each)
	b.compare(rate, cost)
	b.figure(cpu, memory)
	return nil
}

// pace opens connections at flowsRate on two threads. It returns the achieved rate, and the threads' µs for a connection.
func (s *flowsSide) pace(count int) (rate, cost float64, _ error) {
	const threads = 2
	var cpu [threads]float64
	var errs [threads]error
	var running sync.WaitGroup
	began := time.Now()
	for i := range threads {
		running.Go(func() { cpu[i], errs[i] = s.connectEvery(threads*time.Second/flowsRate, connectPort+i, count/threads) })
	}
	running.Wait()
	s.opened += count
	return float64(count) / time.Since(began).Seconds(), (cpu[0] + cpu[1]) / float64(count), errors.Join(errs[:]...)
}

// connectEvery runs both ends of connections on one thread, and returns its CPU time in µs. That includes the kernel's
// work for their events.
func (w *wire) connectEvery(interval time.Duration, port, count int) (cpu float64, err error) {
	listener, err := w.listener(port)
	if err != nil {
		return 0, err
	}
	defer unix.Close(listener)
	if err := unix.SetsockoptTimeval(listener, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}); err != nil {
		return 0, err
	}
	err = w.from.Do(func() error {
		const tick = 5 * time.Millisecond
		began := time.Now()
		first, err := threadTime()
		for i := 0; i < count && err == nil; i++ {
			time.Sleep((time.Duration(i) * interval).Truncate(tick) - time.Since(began))
			if err = connectOnce(w.at, port); err == nil {
				err = acceptOnce(listener)
			}
		}
		last, clockErr := threadTime()
		cpu = last - first
		return errors.Join(err, clockErr)
	})
	return cpu, err
}

// agentUsage returns the mean CPU time and anonymous memory of the agents.
func (s *flowsSide) agentUsage() (cpu time.Duration, megabytes float64, _ error) {
	for _, pid := range s.agents {
		one, err := exactCPUOf(pid)
		if err != nil {
			return 0, 0, err
		}
		cpu += one / time.Duration(len(s.agents))
	}
	used, err := usageOf(s.agents...)
	return cpu, used.anon / float64(len(s.agents)), err
}

// lostFlows reports the lost events of both nodes. It fails if a connection is neither recorded nor reported as lost.
func (b *bench) lostFlows(ctx context.Context, s *flowsSide, name string) error {
	lost := &Figure{Name: name}
	for _, n := range s.nodes {
		segments, err := query.Segments(ctx, n.Path("/run/causeway/agent.sock"), url.Values{"since": {"1h"}})
		if err != nil {
			return err
		}
		report, gaps, recorded := flows.Join(segments, flows.Directory{}), map[flows.GapKind]uint64{}, uint64(0)
		for _, g := range report.Gaps {
			gaps[g.Kind] += g.Count
		}
		for _, r := range report.Records {
			if r.Port.Number == connectPort || r.Port.Number == connectPort+1 {
				recorded += r.Started
			}
		}
		b.say("%s recorded %d of %d connections; gaps: %v", n, recorded, s.opened, gaps)
		if recorded+gaps[flows.LostStarts] < uint64(s.opened) {
			return fmt.Errorf("%s misses connections without a gap", n)
		}
		lost.Value += float64(gaps[flows.LostStarts] + gaps[flows.LostEnds])
	}
	b.figure(lost)
	return nil
}
