package diag

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diag/denied"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/trace"
)

// ipvsWarnings names the egress rules that were written for a Service's address or port. In IPVS mode, releases up to
// ef5fdc6 matched those instead of the backend's.
func (d *Diagnostics) ipvsWarnings() []string {
	if _, err := net.InterfaceByName("kube-ipvs0"); err != nil {
		return nil
	}
	flows, _ := d.denied.Flows() // causewayctl denied reports the error
	return serviceRules(flows, d.cfg.Policy.Trace)
}

// serviceRules returns a warning for each rule that would have allowed a denied flow without its translation.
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
