package watch

import (
	"net/netip"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// localWorkloads validates the remote side of a BGPPeer with localWorkloadSelector, whose peers are pods.
func (c *checker) localWorkloads(s *v3.BGPPeerSpec, out *model.BGPPeer) {
	const field = ".spec.localWorkloadSelector"
	if s.PeerIP != "" || s.PeerSelector != "" {
		c.bad(field, "is set together with peerIP or peerSelector; set only one of the three")
	}
	if s.ASNumber == 0 {
		c.bad(".spec.asNumber", "is missing; must be the AS number of the pods, 1 to 4294967295")
	}
	if s.ReachableBy != "" {
		c.bad(".spec.reachableBy", "is set without peerIP; remove it")
	}
	out.WorkloadSelector = c.selector(field, s.LocalWorkloadSelector)
}

// peeringAddress parses the address at which pods peer with their node. Pods must route it via their gateway, which
// excludes link-local IPv6 addresses. It must also be unused elsewhere, which cannot be checked here.
func (c *checker) peeringAddress(field, text string, v4 bool) netip.Addr {
	if text == "" {
		return netip.Addr{}
	}
	a, err := netip.ParseAddr(text)
	switch {
	case err != nil || a.Is4() != v4 || a.Is4In6() || a.Zone() != "":
		c.bad(field, "is %q; must be an address of this field's IP version", text)
	case a.IsUnspecified() || a.IsLoopback() || a.IsMulticast() || a.Is6() && a.IsLinkLocalUnicast():
		c.ignored(field, "is %q, which pods cannot reach, so their sessions are not configured; use an unused address, such as 169.254.0.179 or one in fd00::/8", text)
		return netip.Addr{}
	case a == podGateway:
		c.ignored(field, "is %q, the pods' gateway, so their sessions are not configured; use an unused address, such as 169.254.0.179", text)
		return netip.Addr{}
	}
	return a
}

// podGateway is the IPv4 default gateway of every pod (cni-plugin/veth).
var podGateway = netip.AddrFrom4([4]byte{169, 254, 1, 1})
