package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// The other sides of the comparisons: pods that plainPods has connected, without and with the rule of track.
const (
	plainRouting   = "a hand-made path without connection tracking"
	trackedRouting = "a hand-made path"
)

// connectionsPolicy selects both pods in both directions, and allows only the benchmark's ports.
const connectionsPolicy = `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: bench, namespace: default}
spec:
  selector: all()
  ingress: [{action: Allow, protocol: TCP, source: {nets: [10.62.0.0/16]}, destination: {ports: ["5300:5301"]}}]
  egress: [{action: Allow, protocol: TCP, destination: {nets: [10.62.0.0/16], ports: ["5300:5301"]}}]
`

// connectionsBench compares new TCP connections between pods of two nodes with plain routing. Each backend gets a new
// lab, because the empty tables that another backend leaves would still cost time.
func (b *bench) connectionsBench(ctx context.Context) error {
	for _, k := range backends {
		if !slices.Contains(b.backends, k.name) {
			continue
		}
		if err := b.connectionsWith(ctx, k); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

func (b *bench) connectionsWith(ctx context.Context, k backend) error {
	l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", "cwb-conn", func(o *lab.Options) { o.NoAgents = true })
	if err != nil {
		return err
	}
	defer b.down(ctx, l) // also removes the pods
	f, direct := &fabric.Fabric{Lab: l}, paths[0]
	direct.felix = k.felix
	if err := errors.Join(direct.configure(l), l.Node("c1").Start(ctx), l.Node("c2").Start(ctx)); err != nil {
		return err
	}
	ours, _, err := b.causewayPods(ctx, f, direct)
	if err != nil {
		return err
	}
	plain, _, err := plainPods(ctx, l, direct)
	if err != nil {
		return err
	}
	for _, w := range []*wire{ours, plain} {
		stop, err := w.listen(connectPort)
		if err != nil {
			return err
		}
		defer stop()
	}
	sides := [2]*wire{ours, plain}
	for _, c := range []struct{ pods, versus, policy string }{
		{"no policy", plainRouting, ""},
		{"no policy", trackedRouting, ""},
		{"one policy", trackedRouting, connectionsPolicy},
	} {
		if err := errors.Join(b.applyPolicy(ctx, f, k, c.policy), track(ctx, l, c.versus == trackedRouting)); err != nil {
			return err
		}
		if err := b.compareConnections(ctx, k.name+", two pods, "+c.pods, c.versus, sides); err != nil {
			return err
		}
	}
	return nil
}

// applyPolicy writes one policy, or none if it is empty, and waits until all agents apply it with the backend k.
func (b *bench) applyPolicy(ctx context.Context, f *fabric.Fabric, k backend, policy string) error {
	if policy != "" {
		if err := os.WriteFile(filepath.Join(f.Shared("manifests"), "policy.yaml"), []byte(policy), 0o644); err != nil {
			return err
		}
	}
	return b.poll(ctx, lab.Slow(30*time.Second), "the rules of "+k.name, func() error {
		for _, n := range f.Agents() {
			rules, err := n.Exec(ctx, k.shows...)
			if err != nil {
				return err
			}
			st, err := fabric.Status(ctx, n)
			if err != nil {
				return err
			}
			if p := st.Policy; !strings.Contains(rules, k.ours) || !p.Synced || p.Error != "" || (p.Policies > 0) != (policy != "") {
				return fmt.Errorf("node %s: %+v", n, p)
			}
		}
		return nil
	})
}

// compareConnections measures both sides in many short turns, so that other load affects both alike.
func (b *bench) compareConnections(ctx context.Context, name, versus string, sides [2]*wire) error {
	const connections = 1500 // of one side in one turn
	rate := &Comparison{Name: name + ", new connections", Versus: versus, Unit: "/s"}
	cost := &Comparison{Name: name + ", CPU time of a connection", Versus: versus, Unit: "µs"}
	for _, w := range sides {
		err := b.poll(ctx, lab.Slow(30*time.Second), "connections", func() error {
			_, err := w.connections(connections)
			return err
		})
		if err != nil {
			return err
		}
	}
	for i := range 8 * b.size.pairs {
		var rates, costs [2]float64
		err := inTurns(i, func(side int) (err error) {
			rates[side], err = sides[side].connections(connections)
			return err
		})
		err = errors.Join(err, ctx.Err(), inTurns(i, func(side int) (err error) {
			costs[side], err = sides[side].connectionCost()
			return err
		}))
		if err != nil {
			return err
		}
		rate.add(rates[0], rates[1])
		cost.add(costs[0], costs[1])
	}
	b.compare(rate, cost)
	b.say("%s against %s: rate %.3f, CPU time %.3f", name, versus, rate.Ratio, cost.Ratio)
	return nil
}

// connectionCost returns the median CPU time, in µs, to open, reset and accept a connection. As in packet, one thread
// runs both ends and so the whole path. That excludes the scheduler, which makes it much steadier than the rate.
func (w *wire) connectionCost() (float64, error) {
	const port, samples, batch = connectPort + 1, 30, 10
	listener, err := w.listener(port)
	if err != nil {
		return 0, err
	}
	defer unix.Close(listener)
	if err := unix.SetsockoptTimeval(listener, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}); err != nil {
		return 0, err
	}
	var each []float64
	err = w.from.Do(func() error { // on a locked thread
		for range samples {
			began, err := threadTime()
			for i := 0; i < batch && err == nil; i++ {
				if err = connectOnce(w.at, port); err == nil {
					err = acceptOnce(listener)
				}
			}
			ended, terr := threadTime()
			if err := errors.Join(err, terr); err != nil {
				return fmt.Errorf("connection to %s: %w", w.at, err)
			}
			each = append(each, (ended-began)/batch)
		}
		return nil
	})
	return median(each), err
}
