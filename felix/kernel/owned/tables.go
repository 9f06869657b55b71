// Package owned reconciles the nftables tables that Causeway owns beside the policy table. They work with either policy
// backend.
//
// A feature declares chains, sets and elements. A Reconciler writes their difference to the kernel in one transaction,
// so unchanged chains keep their counters and limit state, also across a restart (I3, I8). It subscribes to changes of
// its table while the table is in use (I5).
//
// All functions work in the network namespace of the calling thread.
package owned

import (
	"context"
	"errors"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Table is a registered table.
type Table struct {
	nft.Table
	comment string
}

// The tables, in the order of their removal. Released names must stay. An array has the tables of IPv4 and IPv6.
var (
	Flowtable  = register(nft.INet, "causeway-flowtable", "")
	Limits     = register(nft.INet, "causeway-limits", "packets and connections of pods with limits (qos.projectcalico.org)")
	DSCP       = register(nft.INet, "causeway-dscp", "code points of endpoints (qos.projectcalico.org/dscp)")
	DNS        = register(nft.INet, "causeway-dns", "DNS packets of endpoints whose policies have DNS names")
	Egress     = [2]Table{register(nft.IP, "causeway-egress", ""), register(nft.IP6, "causeway-egress", "")}
	Balancer   = [2]Table{register(nft.IP, "causeway-balancer", ""), register(nft.IP6, "causeway-balancer", "")}
	WireGuard  = [2]Table{register(nft.IP, "causeway-wireguard", ""), register(nft.IP6, "causeway-wireguard", "")}
	IPIPSource = register(nft.IP, "causeway-ipip", "outer source of Causeway's IPIP")
	IPVS       = register(nft.INet, "causeway-ipvs", "packets to the host that policy in iptables denies after IPVS")
	Links      = register(nft.INet, "causeway-links", "probes that find lossy links")
	LinksNAT   = register(nft.INet, "causeway-links-nat", "source NAT that survives a change of uplink")
	Services   = register(nft.INet, "causeway-services", "announced ranges of Services, where no Service has the address")
)

// BalancerGuard has the tables that keep kube-proxy from masquerading the clients of balanced addresses.
var BalancerGuard = [2]Table{register(nft.IP, "causeway-balancer-guard", ""), register(nft.IP6, "causeway-balancer-guard", "")}

var registered []Table

func register(family nft.Family, name, comment string) Table {
	t := Table{nft.Table{Family: family, Name: name}, comment}
	registered = append(registered, t)
	return t
}

// Tables returns all registered tables.
func Tables() []Table { return slices.Clone(registered) }

// Names returns the names of all registered tables.
func Names() (out []string) {
	for _, t := range registered {
		out = append(out, t.Name)
	}
	return slices.Compact(out)
}

// RemoveAll deletes all registered tables, and returns those that existed. It continues after an error. It must not run
// beside a Reconciler, which would restore its table.
func RemoveAll(ctx context.Context) (removed []Table, err error) {
	for _, t := range registered {
		existed, removeErr := t.Remove(ctx)
		if err = errors.Join(err, removeErr); existed && removeErr == nil {
			removed = append(removed, t)
		}
	}
	return removed, err
}
