package policies

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/internal/model"
)

// podLinkMessages has no finding, because it affects no object.
var podLinkMessages = meaning.Difference{Problem: "A pod's MLDv2 reports always reach its node, and its router advertisements never."}

// listed returns the difference of docs/reference/compatibility.md that explains a mismatch. `takeover check` must report it for
// this set, and it must concern this packet.
func (c *comparison) listed(m Mismatch) (meaning.Difference, bool) {
	p := m.Probe
	if p.from.namespace != "" && p.Out == "" && p.Protocol == unix.IPPROTO_ICMPV6 && slices.Contains(localLinks(), p.In) {
		if p.ICMPType == 143 && !m.Calico || p.ICMPType == 134 && m.Calico {
			return podLinkMessages, true
		}
	}
	for _, f := range c.findings {
		if c.explains(f, m) {
			return f.Difference, true
		}
	}
	return meaning.Difference{}, false
}

func localLinks() []string {
	var out []string
	for _, p := range localPods {
		out = append(out, p.link)
	}
	return out
}

func (c *comparison) explains(f meaning.Finding, m Mismatch) bool {
	p := m.Probe
	involves := func(a netip.Addr) bool { return a == p.Src || a == p.Dst || a == p.FirstDst }
	contains := func(n netip.Prefix) bool { return n.Contains(p.Src) || n.Contains(p.Dst) || n.Contains(p.FirstDst) }
	has := func(input model.PolicyInput) bool {
		switch o := input.(type) {
		case model.NetworkSet:
			return slices.ContainsFunc(o.Nets, contains)
		case model.PolicyEndpoint:
			return o.ID.Kind == model.EndpointHost && slices.ContainsFunc(o.Addresses, involves)
		}
		return false
	}
	switch f.Difference {
	case meaning.Loopback:
		return p.loopback() // a preDNAT policy of "*" can also allow a packet that the policies of lo deny
	case meaning.LinkMessages:
		// If the first packet skips the doNotTrack policies, its connection is tracked, and the reply passes.
		exempt := linkMessage(p) || isBFD(p) || p.follows() && isBFD(c.probes[p.cause])
		forwarded := p.In != "" && p.Out != "" // the exemption also skips a preDNAT policy that would allow the packet
		return exempt && (!m.Calico || forwarded)
	case meaning.InvalidAtPods:
		atPod := slices.Contains(localLinks(), p.In) || slices.Contains(localLinks(), p.Out)
		return atPod && !p.modelled() && m.Calico
	case meaning.ReservedLabels:
		return slices.ContainsFunc(c.cluster.inputs, func(input model.PolicyInput) bool { return input.Key() == f.Object && has(input) })
	case meaning.NamespacesPeer:
		return slices.ContainsFunc(c.cluster.inputs, has)
	case meaning.ServiceNamespace:
		return slices.ContainsFunc(c.cluster.inputs, func(input model.PolicyInput) bool {
			s, ok := input.(model.ServiceEndpoints)
			return ok && s.ID.Namespace == f.Object.Namespace && slices.ContainsFunc(s.Endpoints, func(e model.ServiceEndpoint) bool { return involves(e.Addr) })
		})
	}
	return f.Difference == meaning.ThirdList || f.Difference == meaning.NumericPortProtocol
}

func isBFD(p Probe) bool { return p.Protocol == unix.IPPROTO_UDP && p.DstPort == 3784 }

// linkMessage reports whether the probe is one of the messages in RFC 4890, section 4.4.1, or of their IPv4 counterparts.
func linkMessage(p Probe) bool {
	switch p.Protocol {
	case unix.IPPROTO_IGMP:
		return p.Src.Is4()
	case unix.IPPROTO_ICMP:
		return p.ICMPType == 3 && p.ICMPCode == 4
	case unix.IPPROTO_ICMPV6:
		return p.ICMPType == 3 && p.ICMPCode == 0 || slices.Contains([]uint8{1, 2, 131, 133, 134, 135, 136, 143}, p.ICMPType)
	}
	return false
}
