package felix

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/migration/transfer"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// newTransfers returns the sessions that move the connections of migrating virtual machines. d.policy and d.names must
// be set.
func (d *Dataplane) newTransfers(key func() []byte) *transfer.Transfers {
	return transfer.New(transfer.Config{Log: d.cfg.Log, Key: key, Policy: d.policy, Names: d.names, Forbidden: d.policy.Marks().Forbidden})
}

// transferProbes returns the probe of a session from each node with which this one shares a machine's address.
func (v firewallView) transferProbes() (out []firewallProbe) {
	for i := range v.snap.Blocks {
		for _, shared := range v.snap.Blocks[i].Shared {
			switch v.self {
			case shared.Alternate.Node:
				out = append(out, v.sessionFrom(shared.Active.Node)...)
			case shared.Active.Node:
				out = append(out, v.sessionFrom(shared.Alternate.Node)...)
			}
		}
	}
	return out
}

// sessionFrom returns nothing unless the session uses the view's family. That is IPv4 if both nodes have it.
func (v firewallView) sessionFrom(node string) []firewallProbe {
	self, peer := v.snap.Node(v.self), v.snap.Node(node)
	if self == nil || peer == nil {
		return nil
	}
	v6 := !self.IPv4.IsValid() || !peer.IPv4.IsValid()
	p := trace.Packet{Src: peer.Address(v6), Dst: self.Address(v6), In: v.uplink, Protocol: model.ProtocolTCP, DstPort: transfer.Port}
	if model.FamilyIndex(v6) != v.family || !p.Src.IsValid() || !p.Dst.IsValid() {
		return nil
	}
	return []firewallProbe{{Packet: p, what: fmt.Sprintf("the sessions of live migrations (TCP port %d)", transfer.Port), returnLink: v.uplink}}
}
