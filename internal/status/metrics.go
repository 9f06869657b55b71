package status

import (
	"context"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// collector makes metrics of a Status at every scrape, and of what policies count.
type collector struct {
	read   func() Status
	policy func(context.Context) PolicyDetail // nil: none
}

// descs has the descriptions of all metrics of the agent.
var descs []*prometheus.Desc

func register(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(name, help, labels, nil)
	descs = append(descs, d)
	return d
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return register("causeway_"+name, help, labels...)
}

var (
	descReady      = desc("ready", "1 when the agent can attach pods and write policy.")
	descWarnings   = desc("warnings", "Number of warnings that do not affect readiness, such as no free address or rules changed by another process.")
	descFaults     = desc("faults", "Current faults, by their code. A fault that follows from another one is not counted.", "code", "severity")
	descProblems   = desc("problems", "Objects or fields in the datastore that are not applied. The effect is disabled for an object, and ignored for a field.", "kind", "namespace", "name", "field", "effect")
	descEndpoints  = desc("endpoints", "Pod interfaces attached on this node.")
	descBlocks     = desc("ipam_blocks", "Address blocks this node owns.")
	descAddresses  = desc("ipam_addresses_in_use", "Addresses assigned to pods on this node.")
	descRoutes     = desc("routes", "Routes that Causeway has installed in the kernel, by owner: workload, block, tunnel, peer, bgp or service.", "owner")
	descUnresolved = desc("route_nexthops_unresolved", "Next hops to which the kernel has no route. At most 100 are counted.")
	descConflicts  = desc("route_conflicts", "Routes that are not installed because a foreign route conflicts with them.")
	descLeftOut    = desc("routes_left_out", "Learned routes that are not installed because they would divert an on-link node or peer address.")
	descRouteErrs  = desc("route_errors", "Routes that the kernel rejected.")
	descRestarts   = desc("speaker_restarts_total", "Restarts of the BGP speaker since the agent started.")
	descPeerUp     = desc("bgp_peer_established", "1 when the BGP session with the peer is Established.", "peer", "asn")
	descPeerHeld   = desc("bgp_peer_held_back", "1 while the peer is held back because its messages crashed the BGP speaker.", "peer")
	descSourceUp   = desc("datastore_up", "1 while the datastore is reachable. The applied configuration is kept during an outage.")
	descNetwork    = desc("node_network_available", "1 while the node can carry traffic. The inverse of the condition NetworkUnavailable, without its grace period.")
	descMoved      = desc("node_address_changes_total", "Changes of the node's address since the agent started.")
	descDropped    = desc("events_dropped_total", "Kubernetes events dropped to limit the load on the API server.")
	descTunnelUp   = desc("tunnel_up", "1 when the encapsulation device that the node needs is up.", "device")
	descTunnelGone = desc("tunnel_peers_missing", "Nodes for which the encapsulation device lacks FDB or neighbour entries.", "device")
	descTunnelErrs = desc("tunnel_errors", "Number of errors in configuring the encapsulation device.", "device")
	descStrangers  = desc("encapsulated_dropped_total", "Incoming encapsulated packets dropped because their source is not a node's address.")
	descServices   = desc("service_routes", "Service routes that this node advertises, both ranges and single addresses.")
	descWeighted   = desc("service_routes_weighted", "Service routes of this node that have a link bandwidth.")
	descSelected   = desc("service_routes_selected", "Service routes of this node that only selected nodes advertise.")
	descDrained    = desc("node_drained", "1 while the node is drained (BGP graceful shutdown).")
	descPeerRoutes = desc("bgp_peer_routes", "Routes of the BGP session, by direction: received, accepted or advertised. Accepted routes have no loop, and import filters can still reject them.", "peer", "direction")
)

func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range descs {
		ch <- d
	}
}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	st := c.read()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(descReady, truth(st.Ready))
	gauge(descWarnings, float64(len(st.Warnings)))
	faults := map[[2]string]float64{}
	for _, f := range st.Faults {
		faults[[2]string{f.Code, string(f.Severity)}]++
	}
	for labels, n := range faults {
		gauge(descFaults, n, labels[:]...)
	}
	gauge(descDrained, truth(st.Drain != nil))
	gauge(descSourceUp, truth(st.Source.Error == ""))
	moved := st.AddressChanges
	if n := st.Network; n != nil {
		moved = n.AddressChanges // those of a declared address, too
		gauge(descNetwork, truth(n.Unavailable == ""))
		ch <- prometheus.MustNewConstMetric(descDropped, prometheus.CounterValue, float64(n.EventsDropped))
	}
	ch <- prometheus.MustNewConstMetric(descMoved, prometheus.CounterValue, float64(moved))
	type key struct{ kind, namespace, name, field, effect string }
	problems := map[key]float64{}
	for _, p := range st.Problems {
		effect := "disabled"
		if p.Ignored {
			effect = "ignored"
		}
		problems[key{validLabel(p.Object.Kind), validLabel(p.Object.Namespace), validLabel(p.Object.Name), validLabel(p.Field), effect}]++
	}
	for k, n := range problems {
		gauge(descProblems, n, k.kind, k.namespace, k.name, k.field, k.effect)
	}
	addresses := 0
	for _, ep := range st.Endpoints {
		addresses += len(ep.Addresses)
	}
	gauge(descEndpoints, float64(len(st.Endpoints)))
	gauge(descBlocks, float64(len(st.Blocks)))
	gauge(descAddresses, float64(addresses))
	for owner, n := range st.Routes.ByOwner {
		gauge(descRoutes, float64(n), owner)
	}
	gauge(descUnresolved, float64(len(st.Routes.Unresolved)))
	gauge(descConflicts, float64(st.Routes.ConflictCount))
	gauge(descLeftOut, float64(st.Routes.LeftOutCount))
	gauge(descRouteErrs, float64(st.Routes.ErrorCount))
	for _, t := range st.Encapsulation.Tunnels {
		if t.Wanted {
			gauge(descTunnelUp, truth(t.Up), t.Device)
			gauge(descTunnelGone, float64(t.PeersWanted-t.Peers), t.Device)
			gauge(descTunnelErrs, float64(t.ErrorCount), t.Device)
		}
	}
	ch <- prometheus.MustNewConstMetric(descStrangers, prometheus.CounterValue, float64(st.Encapsulation.Dropped))
	ch <- prometheus.MustNewConstMetric(descRestarts, prometheus.CounterValue, float64(st.Speaker.Restarts))
	for _, p := range st.Peers {
		addr := p.Address.String()
		gauge(descPeerUp, truth(p.State == "Established"), addr, asplain(p.ASN))
		gauge(descPeerHeld, truth(p.HeldBack != nil), addr)
		collectBFD(ch, addr, p.BFD)
		gauge(descPeerRoutes, float64(p.Received), addr, "received")
		gauge(descPeerRoutes, float64(p.Accepted), addr, "accepted")
		gauge(descPeerRoutes, float64(p.Advertised), addr, "advertised")
	}
	gauge(descServices, float64(st.ServiceRoutes))
	gauge(descWeighted, float64(st.WeightedRoutes))
	gauge(descSelected, float64(st.SelectedRoutes))
	collectTables(ch, st.KernelTables)
	collectPolicy(ch, st.Policy)
	collectWireGuard(ch, st.Node, st.WireGuard)
	collectFlowRecords(ch, st.FlowRecords)
	collectDNSPolicy(ch, st.DNSPolicy)
	collectBalancer(ch, st.Balancer)
	collectMigrations(ch, st.Migrations)
	collectLinks(ch, st.Links)
	collectHostAddresses(ch, st.HostAddresses)
	collectEgress(ch, st.Node, st.Egress)
	if c.policy != nil {
		ctx, cancel := context.WithTimeout(context.Background(), counting)
		defer cancel()
		collectPackets(ch, c.policy(ctx))
	}
}

// validLabel replaces invalid UTF-8, for example in a file's name, which would fail the whole scrape.
func validLabel(value string) string { return strings.ToValidUTF8(value, "\uFFFD") }

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// asplain writes an AS number as RFC 5396 section 2 has it.
func asplain(asn uint32) string { return strconv.FormatUint(uint64(asn), 10) }
