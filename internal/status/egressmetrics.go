package status

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/text/plural"
)

var (
	descEgressActive    = desc("egress_address_active", "1 on the active holder of an egress address, 0 on a standby.", "address", "gateway")
	descEgressReachable = desc("egress_address_reachable", "1 while a holder of the egress address replies to this node's probes.", "address", "gateway")
	descEgressChanges   = desc("egress_holder_changes_total", "Changes of the holder to which this node sends the packets of an egress address.", "address", "gateway")
	descEgressClients   = desc("egress_clients", "Pods of this node that use the egress address.", "address", "gateway")
	descEgressBlocked   = desc("egress_blocked_pods", "Pods of this node whose packets are dropped because they have no usable egress gateway.")
	descEgressDropped   = desc("egress_dropped_total", "Packets that the rules for egress addresses have dropped.", "reason")
)

func collectEgress(ch chan<- prometheus.Metric, node string, e *Egress) {
	if e == nil {
		return
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	for _, a := range e.Addresses {
		labels := []string{a.Address.String(), a.Gateway}
		if a.Held {
			gauge(descEgressActive, truth(a.Active == node), labels...)
		}
		gauge(descEgressReachable, truth(a.Active != ""), labels...)
		gauge(descEgressClients, float64(len(a.Pods)), labels...)
		ch <- prometheus.MustNewConstMetric(descEgressChanges, prometheus.CounterValue, float64(a.Changes), labels...)
	}
	gauge(descEgressBlocked, float64(e.blockedPods()))
	for reason, n := range e.Dropped {
		ch <- prometheus.MustNewConstMetric(descEgressDropped, prometheus.CounterValue, float64(n), reason)
	}
}

// blockedPods counts a pod once, however many of its destinations are blocked.
func (e *Egress) blockedPods() int {
	pods := map[string]bool{}
	for _, b := range e.Blocked {
		pods[b.Pod] = true
	}
	return len(pods)
}

func formatEgress(st *Status) []string {
	if st.Egress == nil {
		return nil
	}
	active, standby, clients := 0, 0, map[string]bool{}
	for _, a := range st.Egress.Addresses {
		if a.Held && a.Active == st.Node {
			active++
		} else if a.Held {
			standby++
		}
		for _, pod := range a.Pods {
			clients[pod] = true
		}
	}
	return row("active for %s, standby for %d; %s", plural.Count(active, "address", "addresses"), standby, plural.Count(len(clients), "client pod", "client pods"))
}

func formatEgressFaults(st *Status) (rows []string) {
	if st.Egress == nil {
		return nil
	}
	var unreachable []string
	for _, a := range st.Egress.Addresses {
		if a.Active == "" {
			unreachable = append(unreachable, a.Address.String())
		}
	}
	if len(unreachable) > 0 {
		rows = append(rows, fmt.Sprintf("no holder of the egress address %s replies; see causewayctl egress", someNodes(unreachable)))
	}
	return append(rows, countIfSet("%s no usable egress gateway; see causewayctl egress", st.Egress.blockedPods(), "pod has", "pods have")...)
}
