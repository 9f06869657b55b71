package status

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// maxFaultSeries limits the series of causeway_link_fault_loss_ratio on one node.
const maxFaultSeries = 32

var (
	descLinkFault       = desc("link_fault_loss_ratio", "Lost share of the probes at a diagnosed fault. If exact is false, the fault has several possible causes, and each has a series. At most 32 series.", "fault", "cause", "exact")
	descDeadPaths       = desc("link_dead_paths", "1 while routed paths deliver no probe, although other paths reach the same node.")
	descProbesUp        = desc("link_probes_up", "1 while the node can send link probes.")
	descProbePeers      = desc("link_probe_peers", "Nodes that are selected for link probes, by state: replying or silent.", "state")
	descProbesSent      = desc("link_probes_sent_total", "Packets that the link probes have sent.")
	descProbesDiscarded = desc("link_probes_discarded_total", "Probes that were not evaluated, because a node was overloaded.")
	descUplinkLoss      = desc("uplink_loss_ratio", "Lost share of the recent probes through the interface, on their whole paths. The direction is in or out.", "interface", "direction")
	descUplinkRoundTrip = desc("uplink_round_trip_seconds", "Median round-trip time to other nodes through the interface.", "interface")
	descUplinkLeft      = desc("uplink_left", "1 while the node avoids the uplink because of packet loss.", "interface")
)

func collectLinks(ch chan<- prometheus.Metric, l *Links) {
	if l == nil {
		return
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(descProbesUp, truth(l.Error == ""))
	gauge(descDeadPaths, truth(len(l.DeadPaths) > 0))
	gauge(descProbePeers, float64(len(l.Peers)), "replying")
	gauge(descProbePeers, float64(len(l.Silent)), "silent")
	ch <- prometheus.MustNewConstMetric(descProbesSent, prometheus.CounterValue, float64(l.Sent))
	ch <- prometheus.MustNewConstMetric(descProbesDiscarded, prometheus.CounterValue, float64(l.Discarded))
	for _, u := range l.Uplinks {
		name := validLabel(u.Interface)
		gauge(descUplinkLeft, truth(!u.Left.IsZero()), name)
		if u.Out.Probes > 0 {
			gauge(descUplinkLoss, u.Out.Loss(), name, DirectionOut)
		}
		if u.In.Probes > 0 {
			gauge(descUplinkLoss, u.In.Loss(), name, DirectionIn)
		}
		if u.RoundTrip > 0 {
			gauge(descUplinkRoundTrip, u.RoundTrip.Seconds(), name)
		}
	}
	for labels, loss := range faultSeries(l.Faults) {
		gauge(descLinkFault, loss, labels[:]...)
	}
}

// faultSeries returns the loss by the labels of descLinkFault. The label fault lists the sorted causes, so that it is
// equal on all nodes that suspect the same ones.
func faultSeries(faults []LinkFault) map[[3]string]float64 {
	series := map[[3]string]float64{}
	for _, f := range faults {
		var causes []string
		for _, c := range f.Causes() {
			causes = append(causes, validLabel(c.ID()))
		}
		slices.Sort(causes)
		causes = slices.Compact(causes)
		for _, cause := range causes {
			if len(series) == maxFaultSeries {
				return series
			}
			labels := [3]string{strings.Join(causes, " or "), cause, strconv.FormatBool(len(causes) == 1)}
			series[labels] = max(series[labels], f.Loss)
		}
	}
	return series
}
