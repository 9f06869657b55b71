package egress

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The sets and maps.
const (
	mapPods    = "pods"    // a local pod's address: its chain, or accept
	setOpen    = "open"    // the links of the local pods that select no gateway, which may use further sources
	setGuarded = "guarded" // the addresses of the local pods that have a guard
	mapClients = "clients" // a client's address: the chain with its egress addresses
	mapInbound = "inbound" // a held address: its chain
	setHeld    = "held"
	setRelayed = "relayed" // the held addresses that have another holder
	setNodes   = "nodes"
	// setRouteChecks has the recent destinations to which a holder may have no route.
	setRouteChecks = "route-checks"
)

// setTypes has the type of each set. $addr is the family's address type.
var setTypes = map[string]string{
	mapPods: "$addr : verdict", mapClients: "$addr : verdict", mapInbound: "$addr : verdict",
	setOpen: "ifname", setGuarded: "$addr", setHeld: "$addr", setRelayed: "$addr", setNodes: "$addr",
}

// dropReasons name the chains that count and drop packets, after the prefix "drop-".
var dropReasons = []string{
	"blocked",       // the pod's rule for the destination has no usable gateway
	"unknown-pod",   // the pod's selection is unknown, or a steered pod sends from another address
	"no-route",      // the packet does not enter the tunnel: no holder is reachable, or a route is missing
	"wrong-source",  // the connection is older than the pod's selection, or the holder has not translated it
	"invalid",       // conntrack does not track the packet, so NAT would not apply
	"no-port",       // this node has no range of source ports
	"not-client",    // the source may not use the egress address
	"not-node",      // a tunnel packet that no node has sent
	"no-connection", // a packet for an egress address or from a holder that belongs to no connection
}

const (
	chainRanges = "client-ranges"
	chainExempt = "exempt"
)

// dialect writes the rules of one family. It replaces the words that begin with $.
type dialect struct{ *strings.Replacer }

func newDialect(f family) dialect {
	probe := fmt.Sprintf(" @th,32,16 %#x @th,64,32 %#x", probeID, probeMagic)
	return dialect{strings.NewReplacer(
		"$ip", pick(f, "ip", "ip6"), "$addr", pick(f, "ipv4_addr", "ipv6_addr"), "$ttl", pick(f, "ip ttl", "ip6 hoplimit"),
		"$loopback", pick(f, "127.0.0.1", "::1"),
		"$probe", pick(f, "icmp type 8", "icmpv6 type 128")+probe, "$reply", pick(f, "icmp type 0", "icmpv6 type 129")+probe,
		"$pod", `"`+model.WorkloadPrefix+`*"`, "$tunnel", `"`+model.EgressDevice+`*"`, "$return", returnMAC,
		"$aliases", model.EgressAliases[f].String(), "$icmp", pick(f, "1", "58"), "$ported", pick(f, "{ 1, 6, 17, 132 }", "{ 6, 17, 58, 132 }"),
		"$own", fmt.Sprintf("%#x", markOwn), "$slots", fmt.Sprintf("%#x", uint32(markSlots)), "$clear", fmt.Sprintf("%#x", numbers.WireGuardMark),
	)}
}

// chain returns a chain of the rules that are not empty.
func (d dialect) chain(name, hook string, rules ...string) nftObject {
	var out []string
	for _, r := range rules {
		if r != "" {
			out = append(out, d.Replace(r))
		}
	}
	return nftObject{owned.Chain(name, hook, out...)}
}

func when(on bool, format string, args ...any) string {
	if !on {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// list returns values as an anonymous set.
func list[T fmt.Stringer](values []T) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = v.String()
	}
	return "{ " + strings.Join(texts, ", ") + " }"
}

// within returns the match of an address field with a prefix, followed by a space.
func within(field string, p netip.Prefix) string { return when(p.Bits() > 0, "$ip %s %s ", field, p) }

// setSlot returns the statement that sets the slot in the packet's mark. It also keeps the packet out of WireGuard's
// routing table: the tunnel's outer packet is encrypted instead.
func setSlot(s slot) string {
	return fmt.Sprintf("meta mark set meta mark and %#x or %#x", ^uint32(markSlots), s.mark()|numbers.WireGuardMark)
}

// fixedChains returns the chains that depend on no pod and no egress address. mtu is that of the tunnel. relays
// is set on a holder that can pass packets to another one.
func (d dialect) fixedChains(v *view, mtu int, relays bool) []object {
	port := fmt.Sprintf("meta l4proto 17 th dport %d", v.config.Port)
	relayed := slotReturn.mark() | markOwn
	direct := fmt.Sprintf("meta mark set meta mark and %#x or %#x", ^uint32(markSlots), slotDirect.mark())
	out := []object{
		// Priority -310 precedes conntrack and the untracked policies.
		d.chain("prerouting-raw", "filter hook prerouting priority -310",
			"iifname $pod accept",
			"iifname $tunnel goto from-tunnel",
			"$ip daddr vmap @inbound",
			when(len(v.endpoints) > 0, "%s @th,96,24 %#x $ip daddr %s $ip saddr @nodes goto own", port, v.config.VNI, list(v.endpoints)),
			"$reply $ip saddr @nodes goto own",
		),
		d.chain("own", "", "meta mark set meta mark or $own notrack"),
		d.chain("from-tunnel", "",
			"ether daddr "+discardMAC+" drop",
			"meta mark set 0 meta pkttype set host",
			"ether daddr != $return goto from-client",
			when(v.addr.IsValid(), "$reply $ip daddr $aliases %s", deliverTo(v.addr)),
			"$ip daddr vmap @inbound",
		),
		d.chain("from-client", "", "$ip saddr vmap @clients", "goto "+chainRanges),

		// Priority -90 follows DNAT, also the reversal of the holder's SNAT, and precedes routing.
		d.chain("prerouting", "filter hook prerouting priority -90",
			"iifname $tunnel meta mark & $own != 0 accept",
			"$ip daddr $aliases ct direction reply iifname != $tunnel "+setSlot(slotReturn),
			"$ip daddr @guarded "+direct, // for the reverse path check
			"iifname $pod goto from-pod",
			"$ip daddr @held goto unclaimed",
			"ct direction reply ct reply $ip daddr @held "+setSlot(slotReturn)+" accept",
			"iifname != $tunnel accept",
			"ct state invalid,untracked goto drop-invalid",
			"ether daddr != $return fib daddr oif 0 fib daddr type != local update @"+setRouteChecks+" { $ip daddr }",
			"ether daddr != $return accept",
			"ct direction reply ct mark & $slots != 0 accept",
			// The entry keeps the port from other pods while a server sends to a connection that this node has forgotten.
			"$ip daddr $aliases meta l4proto 17 ct status & confirmed == 0 "+setSlot(slotDiscard)+" accept",
			"goto drop-no-connection",
		),
		d.chain("from-pod", "", "$ip saddr @guarded "+direct, "$ip saddr vmap @pods", "iifname @open accept", "goto unknown-pod"),
		d.chain("unknown-pod", "", "jump internal", "goto drop-unknown-pod"),
		d.chain("internal", "",
			"ct direction reply accept",
			"$ip daddr "+list(v.internal)+" accept",
			"$ip daddr @nodes accept",
			"fib daddr type local accept",
		),
		// The API server often has no route to egress addresses. A rule that names its address still applies.
		d.chain(chainExempt, "", when(len(v.apiService) > 0, "ct original $ip daddr %s accept", list(v.apiService)), "return"),
		// The connection may be on another holder. A copy goes there, because forwarding the packet itself would create a
		// conntrack entry, which would take the connection's port when its client arrives here.
		d.chain("unclaimed", "",
			"ct direction reply accept", // a connection from the address has come back into the cluster, e.g. to a NodePort
			"iifname $tunnel goto drop-no-connection",
			"tcp flags & 0x12 == 0x2 goto drop-no-connection",
			when(relays, "$ip daddr @relayed meta mark set %#x dup to $loopback drop", relayed),
			"goto drop-no-connection",
		),
		d.chain("input", "filter hook input priority -10",
			"iifname $tunnel meta mark & $own != 0 accept",
			"iifname $tunnel $ip saddr != $aliases goto drop-not-client",
			port+" meta mark & $own == 0 goto drop-not-node",
		),
		// Priority 110 follows inputChain. The socket's reply needs a route to the egress address.
		d.chain("input-translated", "filter hook input priority 110", "iifname $tunnel $ip saddr @held update @"+setRouteChecks+" { $ip saddr }"),

		d.chain("output-raw", "filter hook output priority -310",
			"meta mark & $own != 0 notrack accept",
			"$reply $ip daddr @held drop", // the reply to this node's own probe
			"$reply $ip daddr @nodes goto own",
			"$reply $ip daddr $aliases "+setSlot(slotReturn)+" goto own",
		),
		d.chain("output", "route hook output priority -90",
			// The kernel routes the relayed copy again, because its mark changes.
			fmt.Sprintf("meta mark & %#x == %#x meta mark set meta mark or $clear", uint32(markSlots|markOwn), relayed),
			"meta mark & $own != 0 accept",
			"$ip daddr $aliases ct direction reply "+setSlot(slotReturn)+" accept", // from the holder itself
			"$ip saddr vmap @pods",                                                 // IPVS forwards through this hook
		),

		// Priority 90 precedes SNAT, which would give a pod's packet the source of a node.
		d.chain("postrouting-guard", "filter hook postrouting priority 90",
			fmt.Sprintf("meta mark & $slots == %#x meta mark set meta mark and %#x", slotDirect.mark(), ^uint32(markSlots)),
			// Masquerading can select this port. Without DNAT the reply keeps its source, which no tunnel accepts.
			port+" ct direction reply ct status & dnat == 0 accept",
			port+" $ip daddr @nodes $ip saddr != @nodes goto drop-not-node",
		),
		// Priority 200 follows SNAT.
		d.chain("postrouting", "filter hook postrouting priority 200",
			"oifname $tunnel goto to-tunnel",
			"oifname $pod accept",
			"meta mark & $slots != 0 goto drop-no-route",
			"meta mark & $own != 0 accept", // an outer packet has the tunnel as its input link
			"ct mark & $slots != 0 ct direction original goto drop-wrong-source",
			"iifname $tunnel ct status dnat ct status snat fib saddr type local accept", // a Service at an address of the holder
			"iifname $tunnel $ip saddr != @held goto drop-wrong-source",
		),
		d.chain("to-tunnel", "",
			"meta mark & $slots == 0 drop",
			"ct status snat ct mark & $slots != 0 fib saddr type local goto drop-wrong-source",
			fmt.Sprintf("tcp flags 0x2 tcp option maxseg size set %d", mtu-pick(v.family, 40, 60)),
			"meta mark set $own", // the outer packet inherits the mark
		),
	}
	for _, reason := range dropReasons {
		out = append(out, d.chain("drop-"+reason, "", "counter drop"))
	}
	return out
}

// holderDNAT matches a connection to an outside address that the holder's kube-proxy has translated. That is a cluster IP
// for which the client's node had no rule yet. It must not reach a pod or a node: the client's policy has not seen that
// backend, and the backend's policy would not see the client.
const holderDNAT = "ct zone != 0 ct status dnat $ip saddr $aliases"

// natChain returns the chain that translates to the held addresses. It keeps the port of an alias, or drops the packet.
// Priority 90 precedes natOutgoing and kube-proxy, and the first NAT of a connection is its only one.
func (d dialect) natChain(v *view, held []netip.Addr, of map[netip.Addr]slot) nftObject {
	rules := []string{"oifname $tunnel ct mark & $slots != 0 goto " + chainPorts, "iifname != $tunnel accept"}
	for _, backends := range []string{list(v.internal), "@nodes"} {
		rules = append(rules, when(len(held) > 0, "%s $ip daddr %s goto drop-wrong-source", holderDNAT, backends))
	}
	for _, a := range held {
		zone := fmt.Sprintf("ct zone %d ", of[a].table())
		rules = append(rules,
			zone+"$ip saddr $aliases meta l4proto { 6, 17, 132 } snat $ip to "+bracketed(a)+" : th sport",
			zone+"$ip saddr $aliases meta l4proto $icmp snat $ip to "+bracketed(a)+" : @th,32,16",
			zone+"snat $ip to "+a.String(),
		)
	}
	rules = append(rules, when(len(held) > 0, "ct zone 0 ct status dnat $ip saddr $aliases masquerade")) // see requestChain
	return d.chain("nat", "nat hook postrouting priority 90", rules...)
}

// inputChain returns the chain that translates the connections to the holder's own addresses, such as a virtual one.
func (d dialect) inputChain(held []netip.Addr) nftObject {
	rules := []string{"iifname != $tunnel accept", holderDNAT + " goto drop-wrong-source"}
	for _, a := range held {
		rules = append(rules, fmt.Sprintf("ether daddr %s snat $ip to %s", requestMAC(a), a))
	}
	return d.chain("nat-input", "nat hook input priority 90", rules...)
}

// deliverTo returns the statements that pass a probe or its reply to the node's own address.
func deliverTo(node netip.Addr) string {
	return fmt.Sprintf("$ip daddr set %s meta mark set meta mark or $clear goto own", node)
}

func (d dialect) viaChain(s slot, a netip.Addr) nftObject {
	return d.chain(addressChain(roleVia, s, a), "",
		"ct state invalid,untracked goto drop-invalid",
		fmt.Sprintf("ct mark set ct mark and %#x or %#x %s accept", ^uint32(markSlots), s.mark(), setSlot(s)),
	)
}

// requestChain leaves the connections to the holder's own addresses in zone 0, where their replies are looked up.
func (d dialect) requestChain(s slot, a, node netip.Addr) nftObject {
	return d.chain(addressChain(roleRequest, s, a), "",
		when(node.IsValid(), "$ip saddr $aliases $probe %s", deliverTo(node)),
		fmt.Sprintf("$ttl %d fib daddr type local drop", refreshTTL),
		fmt.Sprintf("$ttl %d %s", refreshTTL, setSlot(slotDiscard)),
		"$ip saddr $aliases fib daddr type local accept",
		"tcp flags & 0x12 == 0x2 counter", // withoutReplies reads both counters
		fmt.Sprintf("counter ct zone set %d accept", s.table()),
	)
}

// holdChain delivers a probe to the node's own address, so that the kernel replies from that. The node's own probe gets
// another source, because the kernel drops a packet from a local address.
func (d dialect) holdChain(s slot, a, node netip.Addr) nftObject {
	deliver := deliverTo(node)
	return d.chain(addressChain(roleHold, s, a), "",
		"counter", // withoutReplies reads both counters
		fmt.Sprintf("$probe $ip saddr %s $ip saddr set %s %s", node, a, deliver),
		"$probe $ip saddr @nodes "+deliver,
		fmt.Sprintf("counter ct zone set %d", s.table()),
	)
}

// sharedChain returns a chain that is named after its rules, so that pods or clients with equal rules share it.
func (d dialect) sharedChain(prefix string, rules []string) nftObject {
	return d.chain(prefix+"-"+owned.Digest(strings.Join(rules, "\n")), "", rules...)
}
