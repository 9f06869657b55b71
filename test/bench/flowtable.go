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

// offloadPolicy selects all pods in both directions, and allows only the measured connections. The parameters are the
// TCP port, the UDP port, and the action of the ingress rule for UDP.
const offloadPolicy = `apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: bench}
spec:
  ingress:
    - {action: Allow, protocol: TCP, destination: {ports: [%[1]d]}}
    - {action: %[3]s, protocol: UDP, destination: {ports: [%[2]d]}}
    - {action: Allow, protocol: ICMP}
  egress:
    - {action: Allow, protocol: TCP, destination: {ports: [%[1]d]}}
    - {action: Allow, protocol: UDP, destination: {ports: [%[2]d]}}
    - {action: Allow, protocol: ICMP}
`

// offloadSettings are the fields of FelixConfiguration that enable the flowtable.
const offloadSettings = "nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth"

// clusterIP is translated by one DNAT rule, as with kube-proxy. Only the first packet of a connection meets such rules.
const (
	clusterIP     = "10.96.0.10"
	clusterIPRule = "table ip service { chain prerouting { type nat hook prerouting priority dstnat; ip daddr " + clusterIP + " dnat to %s; }; }"
)

// flowtableBench compares the CPU time of a packet between pods with policy and flow offload with that of plain
// routing, and measures the flowtable's effect on policy changes and on CNI. It needs a kernel with a flowtable, which
// BENCH=vm has.
func (b *bench) flowtableBench(ctx context.Context) (err error) {
	l, err := b.up(ctx, "test/bench/encap/encap.clab.yml", "cwb-flow")
	if err != nil {
		return err
	}
	defer b.down(ctx, l)
	f := &fabric.Fabric{Lab: l}
	if err := writeOffloadPolicy(f, "Allow"); err != nil {
		return err
	}
	p := paths[0]
	p.felix = offloadSettings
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
	if err := b.compareOffload(wires); err != nil {
		return err
	}
	if err := b.compareCuts(ctx, f, direct); err != nil {
		return err
	}
	return b.compareOffloadCNI(ctx, f)
}

// labelEmulated marks the name of a result that the virtual machine produces.
func labelEmulated(name string) string {
	if os.Getenv("CAUSEWAY_TEST_VM") != "" {
		return name + " (emulated)"
	}
	return name
}

// replaceManifest replaces a file by a rename. Agents wait for a file that is written in place to settle.
func replaceManifest(f *fabric.Fabric, name, text string) error {
	temporary := filepath.Join(filepath.Dir(f.Shared("manifests")), name+".new")
	if err := os.WriteFile(temporary, []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, filepath.Join(f.Shared("manifests"), name))
}

func writeOffloadPolicy(f *fabric.Fabric, udpIngress string) error {
	return replaceManifest(f, "policy.yaml", fmt.Sprintf(offloadPolicy, packetPort, cutPort, udpIngress))
}

// setOffload enables or disables the flowtable, and waits until all nodes have applied that.
func (b *bench) setOffload(ctx context.Context, f *fabric.Fabric, on bool) error {
	spec := "nftablesFlowTableOffload: Disabled"
	if on {
		spec = offloadSettings
	}
	if err := replaceManifest(f, "felix.yaml", "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {"+spec+"}\n"); err != nil {
		return err
	}
	return b.poll(ctx, lab.Slow(30*time.Second), spec, func() error {
		for _, n := range f.Agents() {
			st, err := fabric.Status(ctx, n)
			if err != nil {
				return err
			}
			if o := st.FlowOffload; (o != nil) != on || on && (o.Inactive != "" || o.Pods == 0) {
				return fmt.Errorf("%s: flow offload %+v", n, o)
			}
		}
		return nil
	})
}

// compareOffloadCNI times ADD and DEL on one node with the flowtable and without it. The table is updated while the
// next ADDs run.
func (b *bench) compareOffloadCNI(ctx context.Context, f *fabric.Fabric) error {
	w, err := startWorker(ctx, f.Node("c1"))
	if err != nil {
		return err
	}
	defer w.stop()
	if _, err := w.do(task{Round: &round{Network: ourNetwork, Pods: 3}}); err != nil { // loads the plugin; not timed
		return err
	}
	add := &Comparison{Name: labelEmulated("CNI ADD, policy and flowtable, median"), Versus: "without the flowtable", Unit: "ms"}
	del := &Comparison{Name: labelEmulated("CNI DEL, policy and flowtable, median"), Versus: add.Versus, Unit: "ms"}
	for i := range b.size.pairs {
		var adds, dels [2]float64
		err := inTurns(i, func(side int) error {
			if err := b.setOffload(ctx, f, side == 0); err != nil {
				return err
			}
			got, err := w.do(task{Round: &round{Network: ourNetwork, Pods: b.size.pods}})
			adds[side], dels[side] = median(addTimes(got.Pods)), median(delTimes(got.Pods))
			return err
		})
		if err != nil {
			return err
		}
		add.add(adds[0], adds[1])
		del.add(dels[0], dels[1])
		b.say("flowtable on and off, pair %d/%d: ADD %.1f ms, DEL %.1f ms", i+1, b.size.pairs, adds, dels)
	}
	b.compare(add, del)
	return nil
}

// compareOffload measures the direct path, the ClusterIP and plain routing in turn.
func (b *bench) compareOffload(wires []*wire) error {
	var cs []*Comparison
	for _, name := range []string{"pod to pod", "through a ClusterIP"} {
		name = labelEmulated(name + ", policy and flowtable, CPU time of one packet")
		cs = append(cs, &Comparison{Name: name, Versus: "plain routing, no NAT", Unit: "µs"})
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
