// Package snat declares the source NAT with which a connection can change its uplink.
//
// The kernel ends a masqueraded connection when its output interface changes (nf_nat_oif_changed). These rules precede
// the masquerading of kube-proxy and natOutgoing, and translate the same connections to the node's address.
package snat

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/dataplane"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// masqueradeMark is kube-proxy's default request for masquerading.
const masqueradeMark uint32 = 0x4000

// Objects returns the chains and sets for a table of the family inet. uplinks must be sorted. addrs has at most one
// address of the node for each family, which the fabric must route through all uplinks.
func Objects(snap *model.Snapshot, uplinks []string, addrs []netip.Addr) (out []owned.Object) {
	if len(uplinks) < 2 || len(addrs) == 0 {
		return nil
	}
	var rules []string
	for _, addr := range addrs {
		ip, family, host := "ip", "ipv4", addr.String()
		if addr.Is6() {
			ip, family, host = "ip6", "ipv6", "["+host+"]"
		}
		nat := dataplane.OutgoingNAT(snap, addr.Is6())
		sources, exempt := "nat-sources-"+family, "nat-exempt-"+family
		out = append(out, owned.Set(sources, family+"_addr", owned.Interval), owned.Set(exempt, family+"_addr", owned.Interval))
		out = append(out, owned.Ranges(sources, nat.Sources)...)
		out = append(out, owned.Ranges(exempt, nat.Exempt)...)
		snat := fmt.Sprintf("snat %s to %s fully-random", ip, addr)
		for _, link := range uplinks {
			rules = append(rules, fmt.Sprintf("oifname %q meta nfproto %s ct status dnat meta mark & %#x != 0 meta mark set meta mark and %#x %s",
				link, family, masqueradeMark, ^masqueradeMark, snat))
			if nat.Address.IsValid() || !appliesTo(nat, link) {
				continue
			}
			outgoing := fmt.Sprintf("oifname %q %s saddr @%s %s daddr != @%s", link, ip, sources, ip, exempt)
			if ports := nat.Ports; ports != (model.PortRange{}) {
				rules = append(rules, fmt.Sprintf("%s meta l4proto { 6, 17 } snat %s to %s:%d-%d fully-random", outgoing, ip, host, ports.First, ports.Last))
			}
			rules = append(rules, outgoing+" "+snat)
		}
	}
	// Egress addresses have the priority 90, and kube-proxy has 100.
	return append(out, owned.Chain("source-nat", "nat hook postrouting priority 95", rules...))
}

// appliesTo reports whether natOutgoing translates the packets that leave through link.
func appliesTo(nat model.OutgoingNAT, link string) bool {
	prefix, wildcard := strings.CutSuffix(nat.Interface, "+")
	return nat.Interface == "" || nat.Interface == link || wildcard && strings.HasPrefix(link, prefix)
}
