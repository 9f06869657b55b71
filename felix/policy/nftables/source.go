package nftables

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// SourceRules returns the content of the table owned.IPIPSource. It rewrites the outer source address of IPIP packets
// from this host to other nodes to own. A zero own needs no table. Packets of the tunnels in host are not changed.
//
// tunl0 is the ipip module's fallback device, which cannot have a local address (ip_tunnel_changelink,
// net/ipv4/ip_tunnel.c). The kernel therefore uses the source of the route to the other node. That is the uplink's
// first address, even if the node's address is a secondary one or is on the loopback. A route to each node with a
// preferred source would also work, but the host's other traffic would then depend on these routes.
//
// The rewrite is stateless. It uses no NAT or conntrack entry, and return traffic needs no rule.
func SourceRules(own netip.Addr, nodes []netip.Prefix, host []model.HostTunnel) []owned.Object {
	if !own.IsValid() || len(nodes) == 0 {
		return nil
	}
	rules := []string{"ip protocol != 4 return"}
	for _, t := range host {
		rule := "ip daddr " + t.Remote.String()
		if t.Local.IsValid() {
			rule += " ip saddr " + t.Local.String()
		}
		rules = append(rules, rule+" return")
	}
	rules = append(rules, fmt.Sprintf("ip daddr @nodes ip saddr != %s ip saddr set %[1]s", own))
	// Priority -300 precedes conntrack, so that it records the addresses that the other node sees.
	return append(owned.Ranges("nodes", nodes), owned.Set("nodes", "ipv4_addr", owned.Interval), owned.Chain("output", "filter hook output priority -300", rules...))
}
