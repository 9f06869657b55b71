package hop

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
)

// owner returns the workload that keeps a local pod's addresses, or "".
func (n *Node) owner(pod *policy.Endpoint) string {
	if n.cfg.Attached == nil {
		return ""
	}
	for _, ep := range n.cfg.Attached() {
		if ep.HostInterface == pod.Interface && ep.Owner.Kind != "" {
			return ep.Owner.Kind + " " + ep.Namespace + "/" + ep.Owner.Name
		}
	}
	return ""
}

// remoteHolder returns the other node to which a known block allocates one of the addresses, or "".
func (n *Node) remoteHolder(addrs ...netip.Addr) string {
	for _, b := range n.cfg.Snapshot().Blocks {
		for _, loan := range b.Lent {
			if loan.Node != n.cfg.Name && slices.Contains(addrs, loan.Addr) {
				return loan.Node
			}
		}
		for _, shared := range b.Shared {
			if shared.Active.Node != n.cfg.Name && slices.Contains(addrs, shared.Addr) {
				return shared.Active.Node
			}
		}
	}
	return ""
}
