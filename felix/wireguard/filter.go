package wireguard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// masqueradeMark is the default bit with which kube-proxy requests masquerading.
const masqueradeMark = 0x4000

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

// writeFilter brings the nftables table to the plan.
func (t *tunnel) writeFilter(ctx context.Context, addr netip.Addr, resync bool) error {
	chains := filterChains(t.plan, t.family, t.config, addr)
	earlier := owned.Digest(fmt.Sprint(chains)) // the comment of all rules in release d06be91
	objects := make([]owned.Object, len(chains))
	for i, c := range chains {
		objects[i] = owned.Chain(c.name, c.hook, c.rules...).Adopting(earlier)
	}
	if t.snap.Saved { // the kernel may protect pools that the cache lacks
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
