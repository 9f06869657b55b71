package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// fastTimers gives BFD a detection time of 240 ms.
const fastTimers = `apiVersion: projectcalico.org/v3
kind: BFDConfiguration
metadata: {name: default}
spec: {interfaces: [{matchPattern: "*", minimumSendInterval: 80ms, minimumRecvInterval: 80ms}]}
`

// fastToR configures the same BFD timers on tor1.
var fastToR = []string{
	"vtysh", "-c", "configure terminal", "-c", "bfd", "-c", "profile fast", "-c", "transmit-interval 80", "-c", "receive-interval 80", "-c", "exit", "-c", "exit",
	"-c", "router bgp 65001", "-c", "neighbor 10.1.1.1 bfd profile fast", "-c", "neighbor 10.1.2.1 bfd profile fast",
	"-c", "neighbor fd00:1:1::2 bfd profile fast", "-c", "neighbor fd00:1:2::2 bfd profile fast",
}

// deadPath is a fabric of two nodes and two ToRs, in which tor1 drops all packets during a measurement.
type deadPath struct {
	*fabric.Fabric
	b   *bench
	bfd bool // the BFD processes are running
}

// bfdBench measures the packet loss when a ToR fails while its links stay up, and the resource use of BFD.
func (b *bench) bfdBench(ctx context.Context) error {
	if err := b.outages(ctx); err != nil {
		return err
	}
	return b.manySessions(ctx)
}

func (b *bench) outages(ctx context.Context) error {
	l, err := b.up(ctx, "deploy/containerlab/two-tors/two-tors.clab.yml", "cwb-tors")
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	f := &deadPath{Fabric: &fabric.Fabric{Lab: l}, b: b}
	if err := f.AddPods(ctx, 1); err != nil {
		return err
	}
	if _, err := l.Node("tor1").Exec(ctx, fastToR...); err != nil {
		return err
	}
	const name = "a ToR falls silent, its links stay up: 1 ms probes lost in a row, "
	without := &Figure{Name: name + "without BFD", Unit: "probes"}
	if err := f.measure(ctx, without, 1); err != nil {
		return err
	}
	for _, n := range f.Agents() {
		_, stop, err := startBFD(ctx, n)
		if err != nil {
			return err
		}
		defer stop()
	}
	f.bfd = true
	usual := &Figure{Name: name + "BFD with 300 ms × 3", Unit: "probes"}
	if err := f.measure(ctx, usual, b.size.pairs); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(l.Shared("manifests"), "fast.yaml"), []byte(fastTimers), 0o644); err != nil {
		return err
	}
	fast := &Figure{Name: name + "BFD with 80 ms × 3", Unit: "probes"}
	err = b.poll(ctx, time.Minute, "the fast timers are negotiated", func() error { return f.detects(ctx, 240*time.Millisecond) })
	if err != nil {
		return err
	}
	if err := f.measure(ctx, fast, b.size.pairs); err != nil {
		return err
	}
	b.figure(usual, fast, without)
	return nil
}

// startBFD starts a node's BFD process. stop kills it.
func startBFD(ctx context.Context, n *lab.Node) (cmd *exec.Cmd, stop func(), err error) {
	cmd = n.Command(ctx, "causeway", "bfd", "--log-level=error")
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	return cmd, func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }, nil
}

// detects returns nil if all BFD sessions between the nodes and tor1 have the detection time d.
func (f *deadPath) detects(ctx context.Context, d time.Duration) error {
	for _, n := range f.Agents() {
		st, err := fabric.Status(ctx, n)
		if err != nil {
			return err
		}
		for _, p := range st.Peers {
			if p.ASN == 65001 && (p.BFD == nil || p.BFD.Detection != d) {
				return fmt.Errorf("%s: %s: BFD %s", n, p.Address, p.BFD)
			}
		}
	}
	return nil
}

// ready returns nil if all sessions are up and each node has next hops through both ToRs.
func (f *deadPath) ready(ctx context.Context) error {
	if err := f.Established(ctx); err != nil {
		return err
	}
	for i, n := range f.Agents() {
		st, err := fabric.Status(ctx, n)
		if err != nil {
			return err
		}
		for _, p := range st.Peers {
			if f.bfd && (p.BFD == nil || p.BFD.State != "Up") {
				return fmt.Errorf("%s: %s: BFD %s", n, p.Address, p.BFD)
			}
		}
		out, err := n.Exec(ctx, "ip", "route", "show", "proto", "82")
		if err != nil {
			return err
		}
		for tor := 1; tor <= 2; tor++ {
			if via := fmt.Sprintf("nexthop via 10.%d.%d.0 ", tor, i+1); !strings.Contains(out, via) {
				return fmt.Errorf("%s has no %q", n, via)
			}
		}
	}
	return nil
}

// measure records outages in a figure until it has times samples, and sets its value to their median.
func (f *deadPath) measure(ctx context.Context, to *Figure, times int) error {
	for len(to.Each) < times {
		lost, err := f.silence(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", to.Name, err)
		}
		f.b.say("%s: %d", to.Name, lost)
		if lost > 0 { // 0 means that no flow was hashed to this ToR
			to.Each = append(to.Each, float64(lost))
		}
	}
	to.Value = median(to.Each)
	return nil
}

// silence makes tor1 drop all packets until the nodes have removed their routes through it. Eight flows of 1,000
// packets per second run meanwhile. It returns the largest number of consecutive packets that one flow lost.
func (f *deadPath) silence(ctx context.Context) (lost int, err error) {
	// Without BFD, detection takes the BGP hold time of 90 s, and reconnecting can take as long again.
	const timeout = 5 * time.Minute
	if err := f.b.poll(ctx, timeout, "next hops through both ToRs", func() error { return f.ready(ctx) }); err != nil {
		return 0, err
	}
	tor, to := f.Node("tor1"), f.Pods[1]
	s, err := traffic.Start(ctx, traffic.Config{From: f.Pods[0], To: to, Target: to.Address(false), Flows: 8, PPS: 8000})
	if err != nil {
		return 0, err
	}
	defer s.Stop()
	err = f.b.poll(ctx, time.Minute, "packets arrive", func() error {
		if s.Received() < 800 {
			return fmt.Errorf("%d packets arrived", s.Received())
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	if _, err := tor.Exec(ctx, "nft", "table inet silent { chain in { type filter hook prerouting priority 300; policy drop; }; }"); err != nil {
		return 0, err
	}
	defer func() {
		_, e := tor.Exec(context.WithoutCancel(ctx), "nft", "delete", "table", "inet", "silent")
		err = errors.Join(err, e)
	}()
	if err := f.b.poll(ctx, timeout, "the routes through the ToR are removed", func() error { return f.left(ctx) }); err != nil {
		return 0, err
	}
	if err := pause(ctx, 300*time.Millisecond); err != nil { // until each flow has delivered a packet again
		return 0, err
	}
	for _, fl := range s.Stop().Flows {
		for _, r := range fl.LostRanges {
			lost = max(lost, r.Last-r.First+1)
		}
	}
	return lost, nil
}

// left returns nil if no node has a route through tor1.
func (f *deadPath) left(ctx context.Context) error {
	for i, n := range f.Agents() {
		out, err := n.Exec(ctx, "ip", "route", "show", "proto", "82")
		if err != nil {
			return err
		}
		if via := fmt.Sprintf("via 10.1.%d.0 ", i+1); strings.Contains(out, via) {
			return fmt.Errorf("%s has routes %s", n, via)
		}
	}
	return nil
}
