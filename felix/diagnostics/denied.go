package diagnostics

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Denied returns the flows that policy has denied recently, with the names of their pods.
func (d *Diagnostics) Denied() status.Denied {
	flows, err := d.denied.Flows()
	out := status.Denied{Flows: make([]status.DeniedFlow, len(flows)), Pods: map[netip.Addr]string{}}
	if err != nil {
		out.Error = err.Error()
	}
	for _, ep := range d.cfg.Host.Endpoints() {
		if ep.Standby {
			continue
		}
		for _, addr := range ep.Addresses {
			out.Pods[addr] = strings.TrimPrefix(ep.Namespace+"/"+ep.Pod, "/")
		}
	}
	names := map[netip.Addr]string{}
	for _, f := range flows {
		names[f.Packet.Src], names[f.Packet.Dst] = "", ""
	}
	d.cfg.Policy.Name(names)
	for i := range flows {
		f := flows[i]
		f.Index = d.cfg.Policy.WrittenIndex(f.Rule, f.Index)
		out.Flows[i] = deniedFlow(&f, names)
	}
	return out
}

func deniedFlow(f *denied.Flow, names map[netip.Addr]string) status.DeniedFlow {
	p := &f.Packet
	name := func(id model.PolicyEndpointID, addr netip.Addr) string {
		if id.Name != "" {
			return strings.TrimPrefix(id.Namespace+"/"+id.Name, "/")
		}
		return names[addr]
	}
	out := status.DeniedFlow{
		Source: p.Src, Destination: p.Dst, From: name(f.From, p.Src), To: name(f.To, p.Dst), Protocol: status.ProtocolName(p.Protocol),
		Staged: f.Staged, Times: f.Times, First: f.First, Last: f.Last, Tier: f.Tier, Why: denyReason(f),
	}
	out.SetDNS(f.DNS)
	switch {
	case trace.HasPorts(p.Protocol):
		out.Port = p.DstPort
	case p.Protocol == model.ProtocolICMP || p.Protocol == model.ProtocolICMPv6:
		out.ICMPType = &p.ICMPType
	}
	if f.Reason == 0 {
		return out
	}
	out.Place = f.Point.String()
	if f.Endpoint.Name != "" {
		out.Endpoint = f.Endpoint.String()
	}
	if f.Reason == trace.ByRule {
		out.Policy, out.Rule = f.Rule.Policy.String(), &f.Index
	}
	return out
}

// denyReason describes the rule, tier or default that denied a flow.
func denyReason(f *denied.Flow) string {
	var by string
	switch f.Reason {
	case 0:
		return "by rules that have changed since"
	case trace.ByRule:
		by = fmt.Sprintf("%s rule %d", f.Rule, f.Index)
	case trace.ByTier:
		by = fmt.Sprintf("%s: no rule of tier %s matched", f.Point, f.Tier)
		for i, id := range f.Trial {
			by += map[bool]string{true: ", with ", false: ", "}[i == 0] + id.Policy.String()
		}
	case trace.ByNoEndpoint:
		by = fmt.Sprintf("%s: the link belongs to no known pod", f.Point)
	case trace.ByDefault:
		by = fmt.Sprintf("%s: no policy allows it", f.Point)
		if f.Endpoint.Kind == model.EndpointWorkload {
			by = fmt.Sprintf("%s: the pod's policy is pending", f.Point)
		}
	default:
		by = fmt.Sprintf("%s: %s", f.Point, f.Reason)
	}
	if f.Endpoint.Name != "" {
		by += ", for " + f.Endpoint.String()
	}
	return by
}
