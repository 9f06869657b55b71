package diagnostics

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/fault"
)

// ipvsWarnings reports the causes of unexpected denials in kube-proxy's IPVS mode.
func (d *Diagnostics) ipvsWarnings() (out fault.List) {
	if !usesIPVS() {
		return nil
	}
	flows, _ := d.denied.Flows() // causewayctl denied reports the error
	out.Add(faultServiceRule, fault.ThisNode, serviceRules(flows, d.cfg.Policy.Trace)...)
	endpoints := slices.SortedFunc(slices.Values(d.cfg.Policy.Endpoints()), func(a, b policy.Endpoint) int { return cmp.Compare(a.Interface, b.Interface) })
	for _, pair := range frame.IPVSConflicts(endpoints) {
		out.Addf(faultIPVSClasses, fault.ThisNode, "%s and %s: with IPVS, a connection to a Service must pass the policies of both, because the node has too many "+
			"pods with source prefixes or HostEndpoints with applyOnForward: give both the same policies, or remove one from the node", pair[0].ID, pair[1].ID)
	}
	return out
}

// serviceRules returns a warning for each rule that would have allowed a denied flow without its translation. In IPVS
// mode, releases up to 0.4.0 matched the Service's address and port.
func serviceRules(flows []denied.Flow, evaluate func(trace.Packet) trace.Result) []string {
	byRule := map[string]string{}
	for i := range flows {
		f := &flows[i]
		if f.Staged || f.Point != trace.WorkloadEgress || !f.Packet.FirstDst.IsValid() {
			continue
		}
		p := f.Packet
		result := evaluate(p)
		if result.Allowed || len(result.Stages) == 0 {
			continue
		}
		hit := result.Stages[len(result.Stages)-1].Untranslated
		if hit == nil || exceptsBackend(p, evaluate) {
			continue
		}
		rule := fmt.Sprintf("%s, egress rule %d", hit.Chain.Policy, hit.Index)
		text := fmt.Sprintf("%s: it allows the Service %s, but policy applies to the backend %s, which was denied: allow the backend's labels or address, and its port",
			rule, netip.AddrPortFrom(p.FirstDst, p.FirstDstPort), netip.AddrPortFrom(p.Dst, p.DstPort))
		byRule[rule] = max(byRule[rule], text) // the example does not depend on the order of the flows
	}
	return slices.Sorted(maps.Values(byRule))
}

// exceptsBackend reports whether the sender may reach the Service's port at an address of the Internet, but not at the
// backend's. Such a rule has an exception for the backend, and was not written for the Service.
func exceptsBackend(p trace.Packet, evaluate func(trace.Packet) trace.Result) bool {
	allows := func(to netip.Addr) bool {
		q := p
		q.Dst, q.DstPort, q.FirstDst = to, p.FirstDstPort, netip.Addr{}
		return slices.ContainsFunc(evaluate(q).Stages, func(s trace.Stage) bool {
			return s.Point == trace.WorkloadEgress && s.Decision == policy.Allow
		})
	}
	internet := netip.MustParseAddr("198.51.100.1") // RFC 5737 and RFC 3849
	if p.Dst.Is6() {
		internet = netip.MustParseAddr("2001:db8::1")
	}
	return allows(internet) && !allows(p.Dst)
}
