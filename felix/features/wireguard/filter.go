package wireguard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// unconfirmed matches the first packet of a connection, which alone can get a NAT (IPS_CONFIRMED).
const unconfirmed = "ct status & 0x8 == 0"

// chain is an nftables chain. hook is empty for a regular chain.
type chain struct {
	name, hook string
	rules      []string
}

// filterChains returns the rules of one family. addr is the device's address, or the zero Addr. mtu is the
// device's, or 0.
//
// A peer accepts only sources that belong to this node's blocks, and sends only its replies to those through the tunnel.
// A connection of the host or through a Service therefore gets the device's address. The rules mark each packet for a pod
// that will have another source, and that packet follows the main table. If the rules are missing, all packets for peers
// enter the tunnel.
func (t *tunnel) filterChains(addr netip.Addr, mtu int) []chain {
	p, family, config := t.plan, t.family, t.config
	words := strings.NewReplacer(
		"$ip", [2]string{"ip", "ip6"}[family], "$pods", set(p.pods), "$hosts", set(p.hosts), "$shared", set(p.shared), "$addr", addr.String(),
		"$device", `"`+config.Name+`"`, "$pod", `"`+model.WorkloadPrefix+`*"`, "$egress", `"`+model.EgressDevice+`*"`,
		"$bypass", fmt.Sprintf("meta mark set meta mark or %#x accept", numbers.WireGuardMark),
		"$marked", fmt.Sprintf("meta mark & %#x != 0", numbers.WireGuardMark),
		"$unmark", fmt.Sprintf("meta mark set meta mark and %#x", ^uint32(numbers.WireGuardMark)),
	)
	// A rule is omitted if one of its values does not exist.
	absent := map[string]bool{"$pods": len(p.pods) == 0, "$hosts": len(p.hosts) == 0, "$shared": len(p.shared) == 0, "$addr": !addr.IsValid()}
	rules := func(lines ...string) (out []string) {
		for _, l := range lines {
			if l != "" && !slices.ContainsFunc(strings.Fields(l), func(word string) bool { return absent[word] }) {
				out = append(out, words.Replace(l))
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
	// 0x2 is IPS_SEEN_REPLY.
	const record = "ct status & 0x2 == 0 update @" + setUnanswered + " { $ip daddr }"
	relay := "$unmark" + when(family == 0, " or %#x", relayMark)
	return []chain{
		// The probe socket has received the packet by now.
		{"probes", "filter hook prerouting priority -310", rules(
			when(p.addr.IsValid(), "iifname $device $ip daddr %s meta l4proto %d drop", p.addr, probeProtocol),
			// A pod that is older than the tunnel offers a larger MSS. IPv6 cannot correct that for a masqueraded connection,
			// because its Packet Too Big is not translated and names the backend.
			when(mtu > 0, "iifname $device tcp flags 0x2 tcp option maxseg size set %d", mtu-[2]int{40, 60}[family]),
		)},
		// Another program may use the bit. Priority -95 follows the mangle table, and precedes the marks of egress addresses.
		{"foreign-marks", "filter hook prerouting priority -95", rules("$marked iifname $pod $ip daddr $pods $unmark")},
		// Priority -90 follows kube-proxy's DNAT and precedes routing. Release 0.3.0 cannot replace a chain of its own
		// names that has another priority.
		{"prerouting", "filter hook prerouting priority -90", rules(
			"iifname != $pod iifname != $device $ip saddr $pods $bypass", // see checkReversePathByMark
			"$ip daddr $pods goto forwarded",
		)},
		{"forwarded", "", rules(
			"jump select",
			when(required, "ct direction original ct status dnat accept"),
			when(addr.IsValid(), "ct status dnat %s accept", unconfirmed),
			"$bypass",
		)},
		{"output", "route hook output priority -90", rules("$ip daddr $pods goto from-host")},
		{"from-host", "", rules(
			// An ICMP error about a forwarded packet, such as an egress client's, quotes its payload. 0x20 is IPS_DST_NAT.
			"$ip saddr $addr ct status & 0x20 == 0 accept",
			"jump select",
			when(required, "ct direction original accept"),
			when(addr.IsValid(), "%s accept", unconfirmed),
			"$bypass",
		)},
		// select returns for a packet that has no source of a pod so far.
		{"select", "", rules(
			// A reply gets the address to which its connection was opened, such as a node's or a NodePort's.
			"ct direction reply ct original $ip daddr != $pods $bypass",
			"ct direction reply ct original $ip daddr $hosts $bypass",
			"ct direction reply accept",
			when(required, "iifname $pod accept"),
			// The kernel ends a masqueraded connection if its interface changes, so it keeps the path of its first packet.
			"ct status snat ct reply $ip daddr $addr accept",
			when(!required, "ct status snat $bypass"),
			"$ip saddr $pods accept",
		)},
		// A remote pod's packet to a NodePort arrives in clear text, and its second leg enters the tunnel. Priority 1000
		// follows the firewalls whose reverse path checks need the mark.
		{"relays", "filter hook prerouting priority 1000", rules(
			"ct status dnat $marked ct direction original iifname != $egress $ip saddr $pods fib daddr oifname $device goto relay",
			// Without the device the peer's prefixes are unreachable, which the lookup returns as the index 0.
			"ct status dnat $marked ct direction original iifname != $egress $ip saddr $pods $ip daddr $pods fib daddr oif 0 goto relay",
		)},
		{"relay", "", rules(
			when(required, "%s", relay),
			when(!required, "ct status snat ct reply $ip daddr $addr %s", relay),
			when(!required && addr.IsValid(), "%s %s", unconfirmed, relay),
		)},
		// A peer replies to the source of the last packet. It must be the node's address, and not an uplink's, which the
		// fabric may not route and which fails with the link. The rewrite precedes conntrack.
		{"source", "filter hook output priority -310", rules(
			when(p.addr.IsValid(), "meta mark %#x meta l4proto %d th sport %d $ip saddr != %[4]s $ip saddr set %[4]s",
				numbers.WireGuardMark, unix.IPPROTO_UDP, config.Port, p.addr),
		)},
		// Priority 110 follows kube-proxy's masquerading, which chooses the same address.
		{"translate", "nat hook postrouting priority 110", rules(
			"oifname $device iifname != $pod $ip saddr != $pods snat $ip to $addr",
			"oifname $device $ip saddr $shared $ip saddr != $addr fib saddr type local snat $ip to $addr",
		)},
		// Priority 90 precedes SNAT. This chain applies if the routing rule or the routes are missing.
		{"required", "filter hook postrouting priority 90", rules(
			when(required, "oifname $device %s", record),
			when(required, "oifname $device return"),
			when(required, "$ip daddr $hosts return"),
			when(required, `$ip daddr $pods oifname != $pod oifname != "lo" oifname != $egress goto clear`),
			when(len(t.borrowed) > 0, `$ip daddr %s oifname != $pod oifname != $device oifname != "lo" oifname != $egress drop`, set(t.borrowed)),
		)},
		{"clear", "", rules(
			// The host reaches the other machines in a pool.
			when(required && addr.IsValid(), "$ip daddr $shared $ip saddr != $addr fib saddr type local return"),
			when(required && !addr.IsValid(), "$ip daddr $shared fib saddr type local return"),
			when(required, "iifname $pod %s", record),
			when(required, "ct direction original ct status dnat counter drop"),
			when(required, "ct direction original fib saddr type local counter drop"),
			when(required, "$marked return"),
			when(required, "counter drop"),
		)},
		// Priority 120 follows SNAT. The replies to another source would be sent in clear text.
		{"untranslated", "filter hook postrouting priority 120", rules(
			when(required, "oifname $device ct direction original $ip saddr != $pods counter drop"),
			when(required, "oifname $device ct direction original $ip saddr $hosts counter drop"),
		)},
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

// writeFilter brings the nftables table to the plan.
func (t *tunnel) writeFilter(ctx context.Context, addr netip.Addr, mtu int, resync bool) error {
	chains := t.filterChains(addr, mtu)
	objects := make([]owned.Object, len(chains))
	for i, c := range chains {
		objects[i] = owned.Chain(c.name, c.hook, c.rules...)
	}
	if t.plan.required {
		objects = append(objects, owned.RecentSet(setUnanswered, [2]string{"ipv4_addr", "ipv6_addr"}[t.family]))
	}
	if !t.plan.complete { // the kernel may protect pools that the cache lacks, and omit those without pods
		if have, err := t.filter.Read(); err != nil || hasRules(have, objects) {
			return err
		}
	}
	return t.filter.Sync(ctx, objects, resync)
}

// hasRules reports whether the kernel has rules, and has some in each of the chains that need any.
func hasRules(have owned.Contents, chains []owned.Object) bool {
	filled := func(c owned.Object) bool { return have[c.Key].HasRules() }
	return slices.ContainsFunc(chains, filled) && !slices.ContainsFunc(chains, func(c owned.Object) bool { return c.HasRules() && !filled(c) })
}
