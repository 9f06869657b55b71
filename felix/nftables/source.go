package nftables

import (
	"context"
	"fmt"
	"net/netip"

	"sigs.k8s.io/knftables"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/internal/model"
)

// SourceTable is the nftables table, of family ip, that SetSource makes.
const SourceTable = "causeway-ipip"

var sourceTable = nft.Table{Family: nft.IP, Name: SourceTable}

// SetSource has IPIP packets that this host sends to nodes leave with the source own, whatever
// iptables' backend is; the zero Addr takes that back. host are the devices that keep theirs.
//
// tunl0 is the ipip module's fallback device, which can have no local address
// (ip_tunnel_changelink, net/ipv4/ip_tunnel.c): the kernel takes the source of the route to the other node, which is the first
// address of the uplink, or the uplink's where the node's is on the loopback. Routes of our own to every node would
// do it as well, but the host's other traffic would hang on them.
//
// The rule does not translate: no connection is tracked for it, and what comes back needs nothing.
// It works in the network namespace of the calling thread.
func SetSource(ctx context.Context, own netip.Addr, nodes []netip.Prefix, host []model.HostTunnel) error {
	if !own.IsValid() || len(nodes) == 0 {
		_, err := RemoveSource(ctx)
		return err
	}
	tx := sourceTable.NewTransaction()
	tx.Add(&knftables.Table{Comment: knftables.PtrTo("outer source of Causeway's IPIP")})
	tx.Add(&knftables.Set{Name: "nodes", Type: "ipv4_addr", Flags: []knftables.SetFlag{knftables.IntervalFlag}, AutoMerge: knftables.PtrTo(true)})
	tx.Flush(&knftables.Set{Name: "nodes"})
	tx.Add(nft.Prefixes("nodes", nodes))
	// Before connection tracking, so that it knows these packets as the other node does.
	tx.Add(&knftables.Chain{Name: "output", Type: knftables.PtrTo(knftables.FilterType), Hook: knftables.PtrTo(knftables.OutputHook), Priority: knftables.PtrTo(knftables.RawPriority)})
	tx.Flush(&knftables.Chain{Name: "output"})
	tx.Add(&knftables.Rule{Chain: "output", Rule: "ip protocol != 4 return"})
	for _, t := range host {
		rule := knftables.Concat("ip daddr", t.Remote)
		if t.Local.IsValid() {
			rule = knftables.Concat(rule, "ip saddr", t.Local)
		}
		tx.Add(&knftables.Rule{Chain: "output", Rule: knftables.Concat(rule, "return")})
	}
	tx.Add(&knftables.Rule{Chain: "output", Rule: knftables.Concat("ip daddr @nodes ip saddr !=", own, "ip saddr set", own)})
	if err := nft.Run(ctx, tx.String()); err != nil {
		return fmt.Errorf("table ip %s: %w", SourceTable, err)
	}
	return nil
}

// RemoveSource takes away what SetSource made, and reports whether there was anything.
func RemoveSource(ctx context.Context) (bool, error) { return sourceTable.Remove(ctx) }
