package flows

import (
	"cmp"
	"encoding/json"
	"io"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// logLine has the names and values of Calico's Goldmane API where they fit (goldmane/proto/api.proto).
type logLine struct {
	StartTime int64    `json:"start_time"`
	EndTime   int64    `json:"end_time"`
	Host      string   `json:"host"`
	Reporter  Reporter `json:"reporter"`
	Action    string   `json:"action"`

	SourceName      string       `json:"source_name"`
	SourceNamespace string       `json:"source_namespace"`
	SourceType      string       `json:"source_type"`
	SourceLabels    []string     `json:"source_labels,omitempty"`
	SourceIPs       []netip.Addr `json:"source_ips,omitempty"`
	SourceOwner     string       `json:"source_owner,omitempty"`
	DestName        string       `json:"dest_name"`
	DestNamespace   string       `json:"dest_namespace"`
	DestType        string       `json:"dest_type"`
	DestLabels      []string     `json:"dest_labels,omitempty"`
	DestIPs         []netip.Addr `json:"dest_ips,omitempty"`
	DestOwner       string       `json:"dest_owner,omitempty"`

	DestDomains []string `json:"dest_domains,omitempty"` // as in Calico Enterprise's flow logs
	Stale       bool     `json:"dest_domains_stale,omitempty"`
	Expiry      Expiry   `json:"dest_domains_expired_seconds,omitempty"`

	Proto            string     `json:"proto"`
	DestPort         uint16     `json:"dest_port"`
	ICMPType         *uint16    `json:"icmp_type,omitempty"`
	ServiceName      string     `json:"dest_service_name,omitempty"`
	ServiceNamespace string     `json:"dest_service_namespace,omitempty"`
	ServicePortName  string     `json:"dest_service_port_name,omitempty"`
	ServicePort      uint16     `json:"dest_service_port,omitempty"`
	ServiceIP        netip.Addr `json:"dest_service_ip,omitzero"`
	Policies         struct {
		Enforced []policyHit `json:"enforced_policies"`
		Pending  []policyHit `json:"pending_policies"` // as if staged policies were enforced
	} `json:"policies"`

	// In and out are seen from the reporter's endpoint.
	PacketsIn  uint64 `json:"packets_in"`
	PacketsOut uint64 `json:"packets_out"`
	BytesIn    uint64 `json:"bytes_in"`
	BytesOut   uint64 `json:"bytes_out"`
	Started    uint64 `json:"num_connections_started"`
	Completed  uint64 `json:"num_connections_completed"`
	Summarized bool   `json:"summarized,omitempty"`
	Estimated  bool   `json:"estimated,omitempty"`
}

type policyHit struct {
	Kind      string     `json:"kind,omitempty"`
	Namespace string     `json:"namespace,omitempty"`
	Name      string     `json:"name,omitempty"`
	Tier      string     `json:"tier,omitempty"`
	Action    string     `json:"action,omitempty"`
	RuleIndex int        `json:"rule_index"`
	Trigger   *policyHit `json:"trigger,omitempty"`
	Reason    string     `json:"reason,omitempty"`
}

var (
	calicoTypes   = map[Type]string{Workload: "WorkloadEndpoint", UnknownPod: "WorkloadEndpoint", Node: "HostEndpoint", NetworkSet: "NetworkSet", Network: "Network"}
	calicoKinds   = map[model.PolicyKind]string{model.PolicyKubernetes: "NetworkPolicy", model.PolicyNamespaced: "CalicoNetworkPolicy"}
	calicoActions = map[bool]string{false: "Allow", true: "Deny"}
)

// WriteLog writes one JSON line for each gap, with the single key "gap", and one for each record.
func WriteLog(w io.Writer, report *Report) error {
	enc := json.NewEncoder(w)
	for _, g := range report.Gaps {
		if err := enc.Encode(map[string]Gap{"gap": g}); err != nil {
			return err
		}
	}
	for i := range report.Records {
		if err := enc.Encode(lineOf(&report.Records[i])); err != nil {
			return err
		}
	}
	return nil
}

func lineOf(r *Record) *logLine {
	l := &logLine{
		StartTime: r.First.Unix(), EndTime: r.Last.Unix(), Host: r.Node, Reporter: r.Reporter, Action: calicoActions[r.Denied],
		SourceName: r.Source.Name, SourceNamespace: r.Source.Namespace, SourceType: calicoTypes[r.Source.Type],
		SourceLabels: labelList(r.Source.Labels), SourceIPs: r.Source.Addresses, SourceOwner: r.Source.Owner,
		DestName: r.Dest.Name, DestNamespace: r.Dest.Namespace, DestType: calicoTypes[r.Dest.Type],
		DestLabels: labelList(r.Dest.Labels), DestIPs: r.Dest.Addresses, DestOwner: r.Dest.Owner,
		DestDomains: r.DNS.Domains(), Stale: r.DNS.Expired, Expiry: r.Expiry,
		Proto: r.Port.ProtocolName(), DestPort: r.Port.Number,
		ServiceName: r.Service.Name, ServiceNamespace: r.Service.Namespace, ServicePortName: r.Service.PortName,
		ServicePort: r.Service.Address.Port(), ServiceIP: r.Service.Address.Addr(),
		PacketsOut: r.Packets, BytesOut: r.Bytes, PacketsIn: r.ReplyPackets, BytesIn: r.ReplyBytes, Started: r.Started, Completed: r.Completed,
		Summarized: r.Port.Other || r.Source.More || r.Dest.More || r.DNS.More, Estimated: r.Estimated,
	}
	if r.Reporter == Dst {
		l.PacketsIn, l.PacketsOut, l.BytesIn, l.BytesOut = l.PacketsOut, l.PacketsIn, l.BytesOut, l.BytesIn
	}
	if r.Port.ICMP() && !r.Port.Other {
		l.DestPort, l.ICMPType = 0, new(r.Port.Number>>8)
	}
	l.Policies.Enforced = []policyHit{}
	l.Policies.Pending = []policyHit{}
	denied := false // by a staged policy, so the packet would not reach later endpoints
	for _, d := range r.Decisions {
		enforced := Outcome{Denied: d.Denied, Reason: d.Reason, Tier: d.Tier, Policy: d.Policy, Rule: d.Rule}
		l.Policies.Enforced = appendHits(l.Policies.Enforced, enforced)
		if !denied {
			l.Policies.Pending = appendHits(l.Policies.Pending, cmp.Or(d.Staged, enforced))
			denied = d.Staged.Denied
		}
	}
	return l
}

// appendHits appends the policy hits of one endpoint.
func appendHits(hits []policyHit, d Outcome) []policyHit {
	hit := policyHit{
		Kind: cmp.Or(calicoKinds[d.Policy.Kind], string(d.Policy.Kind)), Namespace: d.Policy.Namespace, Name: d.Policy.Name, Tier: d.Tier, RuleIndex: -1,
	}
	switch d.Reason {
	case ByRule:
		hit.RuleIndex = d.Rule
	case ByTier:
		hit = policyHit{Kind: "EndOfTier", Tier: d.Tier, RuleIndex: -1, Trigger: new(hit)}
	case ByDefault:
		if d.Tier != "" {
			hits = append(hits, passHit(hit, d))
		}
		hit = policyHit{Kind: "Profile", RuleIndex: -1}
	default:
		hit.Reason = d.Reason
	}
	hit.Action = calicoActions[d.Denied]
	return append(hits, hit)
}

// passHit returns the hit of the rule or tier that has passed a packet on to the profile.
func passHit(hit policyHit, d Outcome) policyHit {
	hit.Action = "Pass"
	if d.Policy.Name == "" {
		hit.Kind = "EndOfTier"
	} else {
		hit.RuleIndex = d.Rule
	}
	return hit
}

func labelList(labels map[string]string) (out []string) {
	for key, value := range labels {
		out = append(out, key+"="+value)
	}
	slices.Sort(out)
	return out
}
