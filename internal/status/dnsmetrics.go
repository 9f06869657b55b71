package status

import "github.com/prometheus/client_golang/prometheus"

// No label has a DNS name: names are private data, and pods choose their number.
var (
	descDNSLearning    = desc("dns_learning", "1 while the node learns addresses from the answers of a trusted DNS server.")
	descDNSClients     = desc("dns_clients", "Pods whose DNS answers are read. The host counts as one.")
	descDNSResolutions = desc("dns_resolutions", "Stored combinations of client, name and address: allowed by a rule, or other.", "state")
	descDNSAnswers     = desc("dns_answers_total", "Accepted DNS answers with addresses.")
	descDNSHeld        = desc("dns_answers_held_total", "DNS answers that waited for a write to the kernel.")
	descDNSLate        = desc("dns_answers_late_total", "Held DNS answers that were released before their addresses were allowed.")
	descDNSEvicted     = desc("dns_evicted_total", "Allowed resolutions that a limit has ended or refused.")
	descDNSOverruns    = desc("dns_overruns_total", "Times that DNS packets passed unread because the agent was too slow.")
	descDNSRejected    = desc("dns_rejected_total", "Ignored packets of trusted DNS servers, by reason: malformed, unsolicited, midstream or limit.", "reason")
)

func collectDNSPolicy(ch chan<- prometheus.Metric, d *DNSPolicy) {
	if d == nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(descDNSLearning, prometheus.GaugeValue, truth(d.Fault() == ""))
	ch <- prometheus.MustNewConstMetric(descDNSClients, prometheus.GaugeValue, float64(d.Clients))
	ch <- prometheus.MustNewConstMetric(descDNSResolutions, prometheus.GaugeValue, float64(d.Allowed), "allowed")
	ch <- prometheus.MustNewConstMetric(descDNSResolutions, prometheus.GaugeValue, float64(d.Other), "other")
	counter := func(of *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(of, prometheus.CounterValue, float64(v), labels...)
	}
	counter(descDNSAnswers, d.Answers)
	counter(descDNSHeld, d.Held)
	counter(descDNSLate, d.Late)
	counter(descDNSEvicted, d.Evicted)
	counter(descDNSOverruns, d.Overruns)
	for reason, n := range d.Rejected {
		counter(descDNSRejected, n, reason)
	}
}
