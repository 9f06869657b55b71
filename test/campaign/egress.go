package campaign

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	egressapi "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// With Setup.Egress the clients and the servers use egress addresses, and each client also sends to a host behind both ToRs.

// The kinds of fault that need Setup.Egress. Setup.Balancer also has drains.
const egressRemoved, drain = "egress-removed", "drain"

var egressFaults = []faultKind{
	{egressRemoved, false, func(ctx context.Context, f *fault) error {
		return f.damage(ctx, "ip link delete egress.cali", "ip link delete egress.cali-tx", "ip link set egress.cali down",
			// The rules of table 7200 stay. Together with rulesRemoved, deleting them would remove every protection.
			"for table in 7201 7202 7203 7204 7710 7711; do ip rule delete table $table; ip -6 rule delete table $table; done",
			"for table in 7201 7202 7203 7204; do ip route flush table $table; ip -6 route flush table $table; done")
	}},
}

var drainFaults = []faultKind{{drain, false, drainNode}}

// outsideNumber is the number of the outside host in the address plan of the nodes.
const outsideNumber = 9

// egressSources maps each address of the outside host to the only source that may arrive there.
var egressSources = map[netip.Addr]netip.Addr{
	netip.MustParseAddr("10.0.0.19"): netip.MustParseAddr("10.8.0.1"),
	netip.MustParseAddr("fd00::19"):  netip.MustParseAddr("fd00:8::1"),
}

var holders = []string{"n1", "n2"}

// egressObjects returns the gateway and its pools. In a directory the gateway selects its clients by address.
func egressObjects(directory bool) []object {
	return []object{
		newObject("IPPool", "egress-ipv4", "", `cidr: 10.8.0.0/28, blockSize: 32, nodeSelector: "!all()"`),
		newObject("IPPool", "egress-ipv6", "", `cidr: "fd00:8::/124", blockSize: 128, nodeSelector: "!all()"`),
		newObject(egressapi.Kind, "outside", "namespace: default"+choose(directory, `, annotations: {causeway-net.github.io/clients: "10.244.0.0/16,fd00:244::/64"}`, ""),
			`ipPools: [{name: egress-ipv4}, {name: egress-ipv6}], addresses: [10.8.0.1, "fd00:8::1"], template: {spec: {affinity: {nodeAffinity: {
  requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s, %s]}]}]}}}}}`,
			holders[0], holders[1]),
	}
}

// startEgress creates the gateway. With Kubernetes it also annotates the namespaces.
func (b *testbed) startEgress(ctx context.Context) error {
	if !b.Egress {
		return nil
	}
	for _, o := range egressObjects(b.kubernetes == nil) {
		if err := b.store.apply(ctx, o, 0); err != nil {
			return err
		}
	}
	if b.kubernetes == nil {
		return nil
	}
	const patch = `{"metadata":{"annotations":{"egress.projectcalico.org/selector":"all()","egress.projectcalico.org/namespaceSelector":"all()"}}}`
	for _, name := range []string{"client", "server"} {
		if _, err := b.kubernetes.Core.Namespaces().Patch(ctx, name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// connectOutside adds the probes to the outside host.
func (ps *probes) connectOutside(ctx context.Context, b *testbed) error {
	if !b.Egress {
		return nil
	}
	outside := b.lab.Node("outside")
	for address := range egressSources {
		server := traffic.Server{At: outside, Address: address, Port: portAllowed, OnPacket: func(source netip.Addr) { ps.checkSource(source, address) }}
		if err := ps.prober.ServeUDP(ctx, server); err != nil {
			return err
		}
		shared := server
		shared.Port, shared.Subscriptions = portShared, true
		if err := ps.prober.ServeUDP(ctx, shared); err != nil {
			return err
		}
		for _, from := range b.hosts {
			ps.addProbes(from, nil, outside.Name(), netip.AddrPortFrom(address, portAllowed))
			ps.addSharedPorts(from, netip.AddrPortFrom(address, portShared))
		}
	}
	return nil
}

// sharedSourcePorts are used by two pods of each node, so all holders must map six flows of each port alike.
var sharedSourcePorts = []uint16{5060, 61000}

func (ps *probes) addSharedPorts(from *host, target netip.AddrPort) {
	for _, pod := range []*lab.Pod{from.client, from.server} {
		for _, port := range sharedSourcePorts {
			port += choose[uint16](target.Addr().Is4(), 0, 1) // a socket takes its port in both families
			p := newProbe(traffic.UDPFlow, from, nil, fmt.Sprint("outside, from port ", port, ","), target)
			p.From, p.SourcePort, p.Interval = pod, port, 2*p.Interval
			ps.all = append(ps.all, p)
		}
	}
}

// checkSource records a packet that the outside host has received from another source than the egress address.
func (ps *probes) checkSource(from, to netip.Addr) {
	if from != egressSources[to] {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		if ps.wrongSources++; ps.wrongSources == 1 {
			ps.firstWrongSource = fmt.Sprintf("from %s to %s at %s", from, to, time.Now().Format(clock))
		}
	}
}

// checkSources fails if a packet has had a wrong source. No fault excuses that.
func (b *testbed) checkSources(context.Context) error {
	b.probes.mu.Lock()
	defer b.probes.mu.Unlock()
	if n := b.probes.wrongSources; n > 0 {
		return fmt.Errorf("%d packets had a WRONG SOURCE, the first %s", n, b.probes.firstWrongSource)
	}
	return nil
}

// passesHolder reports whether the probe's packets may pass the host as the holder of their egress address.
func (p *probe) passesHolder(h *host) bool {
	return p.steered && slices.Contains(holders, h.String())
}

// holdersKnown returns an error unless the node uses the holder that its probes observe.
func holdersKnown(e *status.Egress) error {
	if e == nil {
		return nil
	}
	for _, a := range e.Addresses {
		if a.Active == "" || a.Via != "" && a.Via != a.Active {
			return fmt.Errorf("egress address %s: the active holder is %q, and the node uses %q", a.Address, a.Active, a.Via)
		}
	}
	return nil
}

// drainNode drains a node and returns it to service. The commands are repeated while the agent is down.
func drainNode(ctx context.Context, f *fault) error {
	f.host.drainMu.Lock()
	defer f.host.drainMu.Unlock()
	defer f.begin(ctx, f.host, "")()
	if err := await(ctx, "drain", func() error { return f.run(ctx, "causewayctl drain") }); err != nil {
		return err
	}
	sleep(ctx, f.length(2*time.Second))
	return await(ctx, "end of the drain", func() error { return f.run(ctx, "causewayctl drain --undo") })
}
