package status

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/model"
)

// counting bounds how long a scrape waits for the kernel's counters.
const counting = 5 * time.Second

var (
	descPolicyBackend   = desc("policy_backend", "Always 1, with the packet filter that enforces policy.", "backend")
	descPolicySynced    = desc("policy_synced", "1 once the policies that existed at the agent's start are applied.")
	descPolicyWaiting   = desc("policy_waiting", "1 while policy changes wait for objects that have not been read from the datastore.")
	descPolicyFailing   = desc("policy_failing", "1 while programming the policy rules fails.")
	descPolicyEndpoints = desc("policy_endpoints", "Pods and host interfaces of this node that have rules.")
	descPolicyPolicies  = desc("policy_policies", "Policies that apply to an endpoint on this node.")
	descPolicyChains    = desc("policy_chains", "Chains of policies, one for each direction.")
	descPolicySets      = desc("policy_sets", "Address sets that rules refer to, counted once for each IP family.")
	descPolicyMembers   = desc("policy_set_members", "Members of all sets of addresses.")
	descPolicyChanges   = desc("policy_change_seconds", "Summary of the time from receiving a policy change until it is programmed in the kernel.")
	descPolicyLast      = desc("policy_last_change_seconds", "Time from receiving the last policy change until it was programmed in the kernel.")
	descPolicyPackets   = desc("policy_packets_total", "First packets of connections that matched a policy's rules, by action (for a staged policy, the action if enforced). Resets when a rule changes.", "kind", "namespace", "name", "direction", "action")
	descPolicyCounted   = desc("policy_counters_up", "1 when the kernel's counters of rules could be read.")
	descCutRounds       = desc("policy_connection_rounds_total", "Rounds in which established connections were re-evaluated against policy.")
	descCutFailures     = desc("policy_connection_round_failures_total", "Rounds of re-evaluating established connections that failed. Forbidden connections may continue.")
	descCut             = desc("policy_connections_cut_total", "Established connections blocked by a policy change.")
	descCutRestored     = desc("policy_connections_restored_total", "Connections that a change of policy allowed again.")
	descCutHeld         = desc("policy_connections_held", "Blocked connections that still have a conntrack entry.")
	descCutDelay        = desc("policy_connections_delay_seconds", "Time from the last policy change until established connections were re-evaluated.")
	descAnnouncePeers   = desc("announce_peers", "Nodes that are notified of new pod addresses.")
	descAnnounceListens = desc("announce_listening", "1 when the agent listens for pod address notifications.")
	descAnnounceTrouble = desc("announce_trouble", "1 while pod address notifications fail, so that new pod addresses propagate late.")
	descAnnouncePods    = desc("announce_pods_total", "Pods in address notifications, by direction: sent or received.", "direction")
	descAnnounceGrams   = desc("announce_datagrams_total", "Datagrams of pod address notifications, by outcome: sent, failed or received.", "outcome")
	descAnnounceRefused = desc("announce_refused_total", "Rejected notification datagrams and pod entries, by reason.", "reason")
)

func collectPolicy(ch chan<- prometheus.Metric, p Policy) {
	put := func(kind prometheus.ValueType) func(*prometheus.Desc, float64, ...string) {
		return func(d *prometheus.Desc, v float64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
		}
	}
	gauge, counter := put(prometheus.GaugeValue), put(prometheus.CounterValue)
	if p.Backend != "" {
		gauge(descPolicyBackend, 1, p.Backend)
	}
	gauge(descPolicySynced, truth(p.Synced))
	gauge(descPolicyWaiting, truth(p.Waiting))
	gauge(descPolicyFailing, truth(p.Error != ""))
	gauge(descPolicyEndpoints, float64(p.Endpoints))
	gauge(descPolicyPolicies, float64(p.Policies))
	gauge(descPolicyChains, float64(p.Chains))
	gauge(descPolicySets, float64(p.Sets))
	gauge(descPolicyMembers, float64(p.Members))
	ch <- prometheus.MustNewConstSummary(descPolicyChanges, p.Changes, p.ChangeSeconds, nil)
	gauge(descPolicyLast, p.LastChange)
	counter(descCutRounds, float64(p.Connections.Rounds))
	counter(descCutFailures, float64(p.Connections.Failures))
	counter(descCut, float64(p.Connections.Cut))
	counter(descCutRestored, float64(p.Connections.Restored))
	gauge(descCutHeld, float64(p.Connections.Held))
	gauge(descCutDelay, p.Connections.Delay)
	a := p.Announcements
	if a == nil {
		return
	}
	gauge(descAnnouncePeers, float64(a.Peers))
	gauge(descAnnounceListens, truth(len(a.Listening) > 0))
	gauge(descAnnounceTrouble, truth(a.Trouble != ""))
	counter(descAnnouncePods, float64(a.Announced), "sent")
	counter(descAnnouncePods, float64(a.Delivered), "received")
	counter(descAnnounceGrams, float64(a.Sent), "sent")
	counter(descAnnounceGrams, float64(a.Failed), "failed")
	counter(descAnnounceGrams, float64(a.Received), "received")
	for reason, n := range a.Refused {
		counter(descAnnounceRefused, float64(n), reason)
	}
}

// collectPackets sums what rules count by policy, direction and action: a policy may have hundreds of
// rules.
func collectPackets(ch chan<- prometheus.Metric, d PolicyDetail) {
	ch <- prometheus.MustNewConstMetric(descPolicyCounted, prometheus.GaugeValue, truth(d.CountersError == ""))
	if d.CountersError != "" {
		return
	}
	type key struct {
		id                model.PolicyID
		direction, action string
	}
	sums := map[key]uint64{}
	for i := range d.Policies {
		p := &d.Policies[i]
		if p.Endpoints == 0 {
			continue
		}
		for _, r := range p.Rules {
			sums[key{p.ID, r.Direction, r.Action}] += r.Packets
		}
	}
	for k, n := range sums {
		ch <- prometheus.MustNewConstMetric(descPolicyPackets, prometheus.CounterValue, float64(n), string(k.id.Kind), k.id.Namespace, k.id.Name, k.direction, k.action)
	}
}
