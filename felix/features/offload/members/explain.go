package members

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Forwarded reports whether the node forwards a packet from or to one of its pods.
func Forwarded(p trace.Packet) bool {
	return p.In != "" && p.Out != "" && (IsPod(p.In) || IsPod(p.Out))
}

// Explain returns why connections like the packet's use the normal path, or "". The packet has the destination after DNAT.
func (m Set) Explain(p trace.Packet, s Settings) string {
	first := netip.AddrPortFrom(cmp.Or(p.FirstDst, p.Dst), cmp.Or(p.FirstDstPort, p.DstPort))
	if reason := s.Exclusion(p.Protocol, first, p.DstPort); reason != "" {
		return reason
	}
	for _, end := range []PodAddress{{p.In, p.Src}, {p.Out, p.Dst}} {
		switch {
		case m.Pods[end] || m.Others[end.Link]:
		case m.Excluded[end.Link] != "":
			return end.Link + " is excluded: " + m.Excluded[end.Link]
		case IsPod(end.Link) || IsTunnel(end.Link):
			return fmt.Sprintf("the offload does not have %s on %s", end.Addr, end.Link)
		case s.Detect:
			return end.Link + " was not detected as an uplink; set nftablesFlowTableDataIfacePattern"
		default:
			return end.Link + " does not match nftablesFlowTableDataIfacePattern"
		}
	}
	return ""
}
