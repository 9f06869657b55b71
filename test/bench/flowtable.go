package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// offloadPolicy selects both pods in both directions, and allows only the measured connections.
const offloadPolicy = `apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: bench}
spec:
  ingress: [{action: Allow, protocol: TCP, destination: {ports: [%[1]d]}}, {action: Allow, protocol: ICMP}]
  egress: [{action: Allow, protocol: TCP, destination: {ports: [%[1]d]}}, {action: Allow, protocol: ICMP}]
`

// clusterIP is translated by one DNAT rule, as with kube-proxy. Only the first packet of a connection meets such rules.
const (
	clusterIP     = "10.96.0.10"
	clusterIPRule = "table ip service { chain prerouting { type nat hook prerouting priority dstnat; ip daddr " + clusterIP + " dnat to %s; }; }"
)

// flowtableBench compares the CPU time of a packet between pods with policy and flow offload with that of plain
// routing. It needs a kernel with a flowtable, which BENCH=vm has.
func (b *bench) flowtableBench(ctx context.Context) (err error) {
	l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", "cwb-flow")
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	f := &fabric.Fabric{Lab: l}
	if err := os.WriteFile(filepath.Join(f.Shared("manifests"), "policy.yaml"), fmt.Appendf(nil, offloadPolicy, packetPort), 0o644); err != nil {
		return err
	}
	p := paths[0]
	p.felix = "nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth"
	direct, removeOurs, err := b.causewayPods(ctx, f, p)
	defer func() { err = errors.Join(err, removeOurs()) }()
	if err != nil {
		return err
	}
	plain, removePlain, err := plainPods(ctx, l, p)
	defer func() { err = errors.Join(err, removePlain()) }()
	if err != nil {
		return err
	}
	if _, err := l.Node("c1").Exec(ctx, "nft", fmt.Sprintf(clusterIPRule, direct.at)); err != nil {
		return err
	}
	service := &wire{direct.from, direct.to, netip.MustParseAddr(clusterIP)}
	wires := []*wire{direct, service, plain}
	for _, w := range wires {
		err := b.poll(ctx, lab.Slow(30*time.Second), "connections to "+w.at.String()+" are ready", func() error {
			if err := reaches(ctx, w); err != nil || w == plain {
				return err
			}
			return checkOffloaded(ctx, f, w)
		})
		if err != nil {
			return err
		}
	}
	return b.compareOffload(wires)
}

// compareOffload measures the direct path, the ClusterIP and plain routing in turn.
func (b *bench) compareOffload(wires []*wire) error {
	var cs []*Comparison
	for _, name := range []string{"pod to pod", "through a ClusterIP"} {
		name += ", policy and flowtable, CPU time of one packet"
		if os.Getenv("CAUSEWAY_TEST_VM") != "" {
			name += " (emulated)"
		}
		cs = append(cs, &Comparison{Name: name, Versus: "plain routing, no NAT", Unit: "µs", Goal: 1})
	}
	for i := range 2 * b.size.pairs {
		got := make([]float64, len(wires))
		for k := range wires {
			k = (k + i) % len(wires)
			var err error
			if got[k], err = wires[k].packet(); err != nil {
				return err
			}
		}
		for k, c := range cs {
			c.add(got[k], got[len(cs)])
		}
		b.say("flowtable, round %d: direct, ClusterIP and plain %.2f µs", i+1, got)
	}
	b.compare(cs...)
	return nil
}

// checkOffloaded opens a connection, and returns an error unless both nodes apply a policy and offload the connection.
func checkOffloaded(ctx context.Context, f *fabric.Fabric, w *wire) error {
	from, to, err := w.dial()
	if err != nil {
		return err
	}
	defer from.Close()
	defer to.Close()
	if err := errors.Join(pass(from, to), pass(to, from)); err != nil {
		return err
	}
	for _, n := range f.Agents() {
		st, err := fabric.Status(ctx, n)
		if err != nil {
			return err
		}
		if o := st.FlowOffload; st.Policy.Policies == 0 || o == nil || o.Connections == nil || *o.Connections == 0 {
			return fmt.Errorf("%s: %d policies, and no offloaded connection: %+v", n, st.Policy.Policies, o)
		}
	}
	return nil
}
