package wireguard

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/internal/model"
)

// FilterTable is the name of the nftables tables, of the families ip and ip6. They work beside either policy backend.
const FilterTable = "causeway-wireguard"

// masqueradeMark is the default bit with which kube-proxy requests masquerading.
const masqueradeMark = 0x4000

func filterTable(family int) nft.Table {
	return nft.Table{Family: [2]nft.Family{nft.IP, nft.IP6}[family], Name: FilterTable}
}

// chain is an nftables chain. hook is empty for a regular chain.
type chain struct {
	name, hook string
	rules      []string
}

// filterChains returns the rules of one family. addr is the device's address, or the zero Addr.
//
// A peer accepts only sources that belong to this node's blocks. The rules therefore mark each packet for a pod that
// will have another source after NAT, and that packet follows the main table. If the rules are missing, all packets for
// peers enter the tunnel.
func filterChains(p *plan, family int, config model.WireGuardDevice, addr netip.Addr) []chain {
	ip, pods, device := [2]string{"ip", "ip6"}[family], set(p.pods), `"`+config.Name+`"`
	const pod = `"` + model.WorkloadPrefix + `*"`
	bypass := fmt.Sprintf("meta mark set meta mark or %#x return", model.WireGuardMark)
	unmarked := fmt.Sprintf("meta mark & %#x == 0", model.WireGuardMark)
	rules := func(lines ...string) (out []string) {
		for _, l := range lines {
			if l != "" && len(p.pods) > 0 {
				out = append(out, strings.NewReplacer("$ip", ip, "$pods", pods, "$device", device, "$pod", pod).Replace(l))
			}
		}
		return out
	}
	when := func(on bool, format string, args ...any) string {
		if !on {
			return ""
		}
		return fmt.Sprintf(format, args...)
	}
	required := p.required && p.enabled
	return []chain{
		// The probe socket has received the packet by now.
		{"probes", "filter hook prerouting priority -310", rules(
			when(p.addr.IsValid(), "iifname $device $ip daddr %s meta l4proto %d drop", p.addr, probeProtocol),
		)},
		// Priority -90 follows kube-proxy's DNAT and precedes routing.
		{"prerouting", "filter hook prerouting priority -90", rules(
			"iifname != $pod iifname != $device $ip saddr $pods "+bypass, // see checkReversePathByMark
			"$ip daddr $pods goto select",
		)},
		{"output", "route hook output priority -90", rules("$ip daddr $pods goto select")},
		{"select", "", rules(
			// A reply gets the address to which its connection was opened, such as a node's or a NodePort's.
			"ct direction reply ct original $ip daddr != $pods "+bypass,
			"ct direction reply return",
			when(required, "iifname $pod return"),
			// The kernel ends a masqueraded connection if its interface changes, so it keeps the path of its first packet.
			when(addr.IsValid(), "ct status snat ct reply $ip daddr %s return", addr),
			when(required, "ct status snat $ip saddr $pods return"),
			"ct status snat "+bypass,
			"$ip saddr $pods return",
			when(addr.IsValid(), "meta mark & %#x != 0 return", masqueradeMark),
			bypass,
		)},
		// A peer replies to the source of the last packet. It must be the node's address, and not an uplink's, which the
		// fabric may not route and which fails with the link. The rewrite precedes conntrack.
		{"source", "filter hook output priority -310", rules(
			when(p.addr.IsValid(), "meta mark %#x meta l4proto %d th sport %d $ip saddr != %[4]s $ip saddr set %[4]s",
				model.WireGuardMark, unix.IPPROTO_UDP, config.Port, p.addr),
		)},
		// Priority 90 precedes SNAT. This chain applies if the routing rule or the routes are missing.
		{"required", "filter hook postrouting priority 90", rules(
			when(required, "oifname $device return"),
			when(required && len(p.hosts) > 0, "$ip daddr %s return", set(p.hosts)),
			when(required, `$ip daddr $pods %s oifname != $pod oifname != "lo" goto clear`, unmarked),
		)},
		{"clear", "", rules(when(required, "$ip saddr $pods counter drop"), when(required, "iifname $pod counter drop"))},
	}
}

func set[T fmt.Stringer](values []T) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = v.String()
	}
	if len(texts) == 1 {
		return texts[0]
	}
	return "{ " + strings.Join(texts, ", ") + " }"
}

// writeFilter replaces the rules in one transaction, unless the kernel has them already.
func (t *tunnel) writeFilter(ctx context.Context, addr netip.Addr) error {
	chains, table := filterChains(t.plan, t.family, t.config, addr), filterTable(t.family)
	sum := sha256.Sum256(fmt.Append(nil, chains))
	digest := fmt.Sprintf("%x", sum[:8])
	if t.filter == digest {
		return nil
	}
	var definitions, rules strings.Builder
	name, count := table.Family.String()+" "+table.Name, 0
	fmt.Fprintf(&definitions, "add table %s\n", name)
	for _, c := range chains {
		if c.hook != "" {
			c.hook = " { type " + c.hook + " ; }"
		}
		// Existing chains are flushed and not replaced, so that each packet meets the old rules or the new ones.
		fmt.Fprintf(&definitions, "add chain %[1]s %[2]s%[3]s\nflush chain %[1]s %[2]s\n", name, c.name, c.hook)
		for _, r := range c.rules {
			fmt.Fprintf(&rules, "add rule %s %s %s comment %q\n", name, c.name, r, digest)
			count++
		}
	}
	if t.snap.Saved && hasChains(table, chains) { // the kernel may protect pools that the cache lacks
		return nil
	}
	if !hasRules(table, digest, count) {
		if err := nft.Run(ctx, definitions.String()+rules.String()); err != nil {
			return fmt.Errorf("%s: %w", table, err)
		}
	}
	t.filter = digest
	return nil
}

// hasChains reports whether the table has some rules in each of the chains that need any.
func hasChains(table nft.Table, chains []chain) bool {
	filled := map[string]bool{}
	err := nft.With(func(c *nft.Conn) error { return c.Rules(table, "", func(r nft.Rule) { filled[r.Chain] = true }) })
	return err == nil && len(filled) > 0 && !slices.ContainsFunc(chains, func(c chain) bool { return len(c.rules) > 0 && !filled[c.name] })
}

// hasRules reports whether the table is active and has exactly count rules, all with the comment digest.
func hasRules(table nft.Table, digest string, count int) bool {
	intact := true
	err := nft.With(func(c *nft.Conn) error {
		found, err := c.Query(table.Family, unix.NFT_MSG_GETTABLE, 0, map[uint16]string{unix.NFTA_TABLE_NAME: table.Name})
		intact = len(found) == 1 && found[0].U32(unix.NFTA_TABLE_FLAGS) == 0
		return errors.Join(err, c.Rules(table, "", func(r nft.Rule) { intact, count = intact && r.Comment == digest, count-1 }))
	})
	return err == nil && intact && count == 0
}
