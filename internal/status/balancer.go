package status

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// Balancer is the state of the load balancer on one node.
type Balancer struct {
	// Active is set if the kernel has the current rules and routes.
	Active    bool `json:"active"`
	Addresses int  `json:"addresses"`
	// Members are the nodes with an endpoint that reply through the tunnel. They can include this node.
	Members []string `json:"members,omitempty"`
	// Unreachable are the nodes with an endpoint that do not reply in some family.
	Unreachable []string `json:"unreachable,omitempty"`
	// Packets counts packets by event, and Dropped by reason. They are read only for a detailed status.
	Packets map[string]uint64 `json:"packets,omitempty"`
	Dropped map[string]uint64 `json:"dropped,omitempty"`
}

var (
	descBalancerActive      = desc("balancer_active", "1 while the kernel has the balancer's current rules and routes.")
	descBalancerAddresses   = desc("balancer_addresses", "Addresses that this node balances.")
	descBalancerUnreachable = desc("balancer_unreachable_nodes", "Nodes with an endpoint that do not reply through the balancer's tunnel.")
	descBalancerPackets     = desc("balancer_packets_total", "Packets of the balancer, by event: sent, received, searched, found or search-limited.", "event")
	descBalancerDropped     = desc("balancer_dropped_total", "Packets that the balancer has dropped.", "reason")
)

func collectBalancer(ch chan<- prometheus.Metric, b *Balancer) {
	if b == nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(descBalancerActive, prometheus.GaugeValue, truth(b.Active))
	ch <- prometheus.MustNewConstMetric(descBalancerAddresses, prometheus.GaugeValue, float64(b.Addresses))
	ch <- prometheus.MustNewConstMetric(descBalancerUnreachable, prometheus.GaugeValue, float64(len(b.Unreachable)))
	for event, n := range b.Packets {
		ch <- prometheus.MustNewConstMetric(descBalancerPackets, prometheus.CounterValue, float64(n), event)
	}
	for reason, n := range b.Dropped {
		ch <- prometheus.MustNewConstMetric(descBalancerDropped, prometheus.CounterValue, float64(n), reason)
	}
}

func formatBalancer(st *Status) []string {
	switch b := st.Balancer; {
	case b == nil:
		return nil
	case !b.Active:
		return row("not up to date; see the warnings")
	default:
		return row("%s, with endpoints on %s", plural.Count(b.Addresses, "address", "addresses"), plural.Count(len(b.Members), "reachable node", "reachable nodes"))
	}
}
