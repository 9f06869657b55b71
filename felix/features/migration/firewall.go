package migration

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// FirewallProbes returns the probe of a session from each node with which this one shares a machine's address.
func (*Migrations) FirewallProbes(v features.View) (out []features.Probe) {
	for _, shared := range sharedAddresses(v.Snapshot) {
		peer := shared.Active.Node
		if peer == v.Self {
			peer = shared.Alternate.Node
		} else if shared.Alternate.Node != v.Self {
			continue
		}
		if e := endsOf(v.Node(v.Self), v.Node(peer)); e.peer.IsValid() && v.Has(e.peer) {
			out = append(out, features.Probe{
				Packet:     trace.Packet{Src: e.peer, Dst: e.local, In: v.Uplink, Protocol: model.ProtocolTCP, DstPort: numbers.MigrationPort},
				Traffic:    fmt.Sprintf("the sessions of live migrations (TCP port %d)", numbers.MigrationPort),
				ReturnLink: v.Uplink,
			})
		}
	}
	return out
}
