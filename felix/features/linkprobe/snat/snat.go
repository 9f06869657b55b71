// Package snat owns the source NAT with which a connection can change its uplink.
//
// The kernel ends a masqueraded connection when its output interface changes (nf_nat_oif_changed). These rules precede
// the masquerading of kube-proxy and natOutgoing, and translate the same connections to the node's address.
package snat

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

// masqueradeMark is kube-proxy's default request for masquerading.
const masqueradeMark uint32 = 0x4000

// objects returns the chain and its sets. uplinks has at most one address of each family.
func objects(snap *model.Snapshot, uplinks map[netip.Addr][]string) (out []owned.Object) {
	if len(uplinks) == 0 {
		return nil
	}
	var rules []string
	for _, addr := range slices.SortedFunc(maps.Keys(uplinks), netip.Addr.Compare) {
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
		for _, link := range uplinks[addr] {
			rules = append(rules, fmt.Sprintf("oifname %q meta nfproto %s ct status dnat meta mark & %#x != 0 meta mark set meta mark and %#x %s",
				link, family, masqueradeMark, ^masqueradeMark, snat))
			if !masquerades(nat, link) {
				continue
			}
			outgoing := fmt.Sprintf("oifname %q %s saddr @%s %s daddr != @%s", link, ip, sources, ip, exempt)
			if nat.VXLANPort != 0 {
				rules = append(rules, fmt.Sprintf("%s meta l4proto 17 th dport %d return", outgoing, nat.VXLANPort))
			}
			if ports := nat.Ports; ports != (model.PortRange{}) {
				rules = append(rules, fmt.Sprintf("%s meta l4proto { 6, 17 } snat %s to %s:%d-%d fully-random", outgoing, ip, host, ports.First, ports.Last))
			}
			rules = append(rules, outgoing+" "+snat)
		}
	}
	// Egress addresses have the priority 90, and kube-proxy has 100.
	return append(out, owned.Chain("source-nat", "nat hook postrouting priority 95", rules...))
}

// masquerades reports whether natOutgoing's own rules masquerade the packets that leave through link.
func masquerades(nat model.OutgoingNAT, link string) bool {
	if len(nat.Sources) == 0 || nat.Address.IsValid() {
		return false
	}
	prefix, wildcard := strings.CutSuffix(nat.Interface, "+")
	return nat.Interface == "" || nat.Interface == link || wildcard && strings.HasPrefix(link, prefix)
}
