package balancer

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/owned"
)

const (
	// udpWindow is the time after a change in which an owner searches for each unknown UDP flow. Conntrack forgets a
	// flow that is silent for longer.
	udpWindow = 180 * time.Second
	// resetDelay is the time after a change in which a TCP packet without a connection is dropped, because another node
	// may not have read the change yet. Later such a packet reaches an endpoint, which resets the connection.
	resetDelay = 30 * time.Second
	// locationTimeout is the time for which an owner forwards a moved connection without a new search.
	locationTimeout = 30 * time.Second
	// confirmInterval is the time after which a member renews the location of a UDP flow at its owner. An active flow then
	// needs no further search. A search can skip a member that the owner still reaches, and the flow would get another pod.
	confirmInterval = locationTimeout / 3
	// maxMoved limits the elements of each set and map that rules fill.
	maxMoved = 1 << 18
)

// The priorities of two chains in the hook prerouting.
const (
	// InvalidPriority exempts the invalid packets of balanced addresses from conntrack.
	InvalidPriority = -190
	// ForwardPriority passes packets on to other nodes.
	ForwardPriority = -105
)

// The sets and maps. A frontend is an address with a protocol and a port.
const (
	setNodes      = "nodes"
	setPods       = "pods"
	setAddresses  = "addresses"
	setChanged    = "changed"    // the addresses within their udpWindow
	setUnsure     = "unsure"     // the addresses within their resetDelay
	setIncomplete = "incomplete" // the addresses with a member whose replies are late
	mapSearches   = "searches"   // an address: the chain that starts a search
	mapNext       = "next"       // an address: the chain of the member after this node
	setFrontends  = "frontends"
	setServed     = "served"    // the frontends with an endpoint on this node
	mapSources    = "sources"   // a frontend: the chain with its source ranges
	mapOwners     = "owners"    // a frontend: the chain that sends to the owner, or returns on the owner
	mapAffinity   = "affinity"  // a frontend: the chain that finds the member with the client
	mapEndpoints  = "endpoints" // a frontend: the chain that translates

	// Rules fill these three. The key of a location is a hash, because nft 1.0.6 cannot load a map with a longer one.
	// A collision costs only a search.
	mapLocations  = "locations"   // a moved connection: its member
	setMovedFlows = "moved-flows" // the UDP flows that are on another member
	setConfirmed  = "confirmed"   // the UDP flows on this member that were confirmed within confirmInterval
)

var setTypes = map[string][]string{
	"$addr":                                 {setAddresses, setChanged, setUnsure, setIncomplete},
	"$addr : verdict":                       {mapSearches, mapNext},
	"$addr" + owned.WithPort:                {setFrontends, setServed},
	"$addr" + owned.WithPort + " : verdict": {mapSources, mapOwners, mapAffinity, mapEndpoints},
}

// dropReasons name the chains that count and drop packets, after the prefix "drop-".
var dropReasons = []string{
	"not-node",      // a tunnel packet that no node has sent to this one
	"not-balanced",  // a packet from the tunnel for an unknown frontend, or with a source inside the cluster
	"source",        // loadBalancerSourceRanges or a strict rp_filter excludes the source
	"no-connection", // no member has the packet's connection
	"no-endpoint",   // a new connection has reached an owner without a usable endpoint
}

// events name the chains that count packets and return, after the prefix "count-".
var events = []string{"sent", "received", "searched", "found", "search-limited"}

// setLocationKey stores the key of mapLocations in the packet's mark.
const setLocationKey = "meta mark set jhash $flow . meta l4proto mod 4294967295 seed 0x1"

// isReport matches a packet of which a member has sent a copy to the owner. The member delivers the original.
var isReport = phaseFound.through(phaseConfirmed)

var refreshMovedFlow = fmt.Sprintf("update @moved-flows { $flow timeout %s }", udpWindow)

// fixedObjects returns the objects that depend on no Service. strict has the indexes of the links with a strict rp_filter.
func (d dialect) fixedObjects(v *view, strict []int) []owned.Object {
	out := d.chains(slices.Concat(tunnelChains(v), entryChains(strict), searchChains())...)
	for _, reason := range dropReasons {
		out = append(out, owned.Chain("drop-"+reason, "", "counter drop"))
	}
	for _, event := range events {
		out = append(out, owned.Chain("count-"+event, "", "counter"))
	}
	for typ, names := range setTypes {
		for _, name := range names {
			out = append(out, owned.Set(name, d.Replace(typ)))
		}
	}
	flowType := d.Replace("$addr . inet_service . $addr . inet_service")
	return slices.Concat(out, d.clusterSets(v), []owned.Object{
		owned.ExpiringSet(mapLocations, d.Replace("mark : $addr"), maxMoved),
		owned.ExpiringSet(setMovedFlows, flowType, maxMoved),
		owned.ExpiringSet(setConfirmed, flowType, maxMoved),
	})
}

// internalChain accepts the clients inside the cluster. They stay with kube-proxy, which translates on their own node.
var internalChain = regular("internal", "iifname $pod accept", `iifname "lo" accept`, "$ip saddr @pods accept", "$ip saddr @nodes accept")

// clusterSets returns the sets of internalChain.
func (d dialect) clusterSets(v *view) []owned.Object {
	out := append(d.rangeSet(setPods, v.pods), owned.Set(setNodes, d.Replace("$addr")))
	for addr := range v.nodes {
		out = append(out, owned.Element(setNodes, addr.String(), ""))
	}
	return out
}

func (d dialect) rangeSet(name string, prefixes []netip.Prefix) []owned.Object {
	return append(owned.Ranges(name, prefixes), owned.Set(name, d.Replace("$addr"), owned.Interval))
}

// tunnelChains returns the chains that guard the tunnel, and that exempt its packets from conntrack and host policy.
func tunnelChains(v *view) []chain {
	port := fmt.Sprintf("$udp th dport %d ", v.config.Port)
	outer := port + tunnelHeader
	toSelf := fmt.Sprintf("%s@th,96,24 %#x ", outer, vniOf(v.addr))
	encrypted := when(v.requiredLink != "", "iifname %q ", v.requiredLink)
	return []chain{
		// Priority -320 precedes conntrack and the untracked policies.
		base("prerouting-raw", "filter hook prerouting priority -320",
			"iifname $pod accept",
			"iifname $tunnel goto from-tunnel",
			"$tcp accept",
			when(len(v.ends) > 0, "%s$ip daddr %s $ip saddr @nodes goto own", toSelf+encrypted, list(v.ends)),
			"$reply $ip saddr @nodes fib daddr type local goto own",
		),
		regular("own", "meta mark set meta mark or $own notrack"),
		regular("from-tunnel",
			fmt.Sprintf("ether daddr != %s goto drop-not-node", receiverMAC(v.config.Cookie)),
			"meta mark set 0 meta pkttype set host",
			"$ip saddr @nodes goto from-node",
			"$ip saddr @pods goto drop-not-balanced",
			phaseFound.is()+"goto found",
			"$frontend @frontends goto count-received",
			"$error $ip daddr @addresses goto count-received",
			"goto drop-not-balanced",
		),
		regular("from-node",
			"fib daddr type != local goto drop-not-balanced",
			"$probe goto own",
			"$reply goto own", // IPv6 replies through the link of the request
			"goto drop-not-balanced",
		),
		base("input", "filter hook input priority -10", port+"meta mark & $own == 0 goto drop-not-node"),
		base("output-raw", "filter hook output priority -320",
			"oifname $tunnel goto to-tunnel",
			"meta mark & $own != 0 notrack accept", // the outer packet inherits the mark
			"$reply $ip daddr @nodes goto own",
		),
		regular("to-tunnel",
			"meta mark set $own notrack",
			// "dup" sets Don't Fragment, and the pod's MTU may be smaller than the datagram. Linux 7.3 ignores the rule.
			when(v.family == ipv4, "$udp ip frag-off set 0"),
			"$ip daddr @addresses goto count-sent",
		),
		// Host endpoints drop invalid packets, such as the Packet Too Big for an untracked packet.
		base("output", "filter hook output priority -190",
			when(v.family == ipv6, "icmpv6 type 2 ct state invalid meta mark set meta mark or $own"),
		),
		// Priority 90 precedes SNAT, which would give a pod's packet the source of a node.
		base("postrouting", "filter hook postrouting priority 90",
			"tcp flags & 0x2 == 0 ct state established accept",
			outer+"$ip saddr != @nodes goto drop-not-node",
			"meta mark & $own != 0 accept",
			outer+"fib saddr type local goto drop-not-node",
			// Every connection may enter the tunnel later.
			fmt.Sprintf("tcp flags & 0x12 == 0x12 ct original $ip daddr @addresses tcp option maxseg size set %d", v.mtu-pick(v.family, 40, 60)),
			"oifname != $pod $frontend @frontends goto untranslated",
		),
		// The routers would return the packet, and it would get a new TTL each time. A Service outside the balanced
		// ranges can have a balanced address as its endpoint.
		regular("untranslated", "jump internal", "ct original $ip daddr != @addresses accept", "goto drop-no-endpoint"),
	}
}

// entryChains returns the chains that select the balanced packets, and that translate new connections.
func entryChains(strict []int) []chain {
	return []chain{
		// This chain follows conntrack, and precedes the preDNAT policies, which drop invalid packets. A FIN or an ICMP
		// error is invalid on each node without its connection.
		base("prerouting-invalid", fmt.Sprint("filter hook prerouting priority ", InvalidPriority),
			"ct state invalid,untracked $ip daddr @addresses goto invalid",
		),
		regular("invalid", "jump internal", "$error goto icmp-error", "$frontend @frontends notrack"),
		// This chain follows the preDNAT policies, and precedes DNAT.
		base("prerouting", fmt.Sprint("filter hook prerouting priority ", ForwardPriority),
			"iifname $pod accept",
			"ct state established $tcp "+phaseSearch.notThrough(phaseOpen)+"accept",
			"$frontend @frontends goto balance",
		),
		internalChain,
		regular("from-router",
			"jump internal",
			// "dup" precedes the kernel's own check.
			when(len(strict) > 0, "iif %s fib saddr . iif oif 0 goto drop-source", list(strict)),
			"$frontend vmap @sources",
			phaseOwner.set(),
			"$udp $ip daddr @changed "+phaseOwnerChanged.set(),
			"$frontend vmap @owners",
		),
		// Without a reachable endpoint, kube-proxy rejects a new connection, or the guard drops it.
		regular("no-owner", "iifname $tunnel return", "$syn accept", "$udp accept"),
		// The UDP flows of a late owner can be on other members. No other node opens a new one.
		regular("late-owner", phaseOwner.through(phaseOwnerChanged)+phaseDirect.set()+"return", isReport+"accept", "goto drop-no-connection"),
		regular("sent", isReport+"accept", "drop"),
		// Priority -110 precedes kube-proxy, and the first NAT of a connection is its only one.
		base("nat", "nat hook prerouting priority -110", "$ip daddr != @addresses accept", "jump internal", "$frontend vmap @endpoints"),
	}
}

// searchChains returns the chains that lead a packet through its phases. A jump returns if this node is the target.
func searchChains() []chain {
	return []chain{
		regular("balance",
			"ct status confirmed goto known",
			"iifname != $tunnel jump from-router",
			phaseSilent.is()+"drop",
			phaseAffinity.is()+"$frontend vmap @affinity",
			phaseAffinity.through(phaseOpen)+"goto open",
			phaseOwner.through(phaseOwnerChanged)+"jump owner",
			phaseFinal.through(phaseFinalUnsure)+"$frontend @served goto final",
			phaseFinal.through(phaseFinalUnsure)+"$midstream goto final",
			phaseFinal.through(phaseFinalUnsure)+phaseOpen.set(), // the last member has selected an outdated owner
			"jump search",
			phaseSearch.is()+phaseFinal.set(),
			phaseDirect.through(phaseSearchUnsure)+phaseFinalUnsure.set(),
			"$frontend vmap @owners",
			"goto final",
		),
		// It returns on the last member, and if the search exceeds its limit.
		regular("search",
			phaseDirect.is()+"$ip daddr vmap @searches",
			"jump search-phase",
			phaseSearch.through(phaseSearchUnsure)+"$ip daddr vmap @next",
		),
		regular("search-phase",
			phaseSearch.is()+"$ip daddr != @unsure "+phaseSearch.set()+"return",
			phaseSearch.through(phaseSearchUnsure)+phaseSearchUnsure.set(),
		),
		regular("known",
			"iifname != $tunnel $tcp accept",
			"iifname $tunnel $udp "+phaseDirect.is()+"$flow != @confirmed goto confirm",
			"iifname $tunnel "+phaseOwner.through(phaseDirect)+"accept",
			// The owner must also learn of a UDP flow that bypasses it. It could not distinguish it from a new flow later.
			"jump internal",
			phaseFound.set()+"$frontend vmap @owners",
		),
		regular("confirm", fmt.Sprintf("add @confirmed { $flow timeout %s } %s$frontend vmap @owners", confirmInterval, phaseConfirmed.set())),
		regular("owner",
			"$midstream goto moved",
			"$udp $flow @moved-flows "+refreshMovedFlow+" goto moved",
			"$udp $ip daddr @changed "+phaseOwnerChanged.set(),
			phaseOwner.is()+"$frontend @served goto final",
			phaseDirect.set(),
		),
		regular("moved",
			phaseDirect.set()+setLocationKey,
			"dup to meta mark map @locations $device drop",
			"meta mark set 0",
		),
		regular("final",
			"ct state untracked goto drop-no-connection",
			"$midstream goto stray",
			"$udp $ip daddr @incomplete $flow @moved-flows goto drop-no-connection",
			"$frontend vmap @affinity",
			"goto open",
		),
		regular("stray", phaseFinalUnsure.is()+"goto drop-no-connection", "$ip daddr @unsure goto drop-no-connection", "goto open"),
		regular("open", "iifname $tunnel $frontend != @served goto drop-no-endpoint", "accept"),
		// The hash cannot use the ports that an ICMP error quotes, so each error is a search.
		regular("icmp-error",
			"iifname != $tunnel "+phaseDirect.set(),
			"jump search",
			"goto drop-no-connection",
		),
	}
}

// peerChains returns the chains that send a search to each member, and the chains that record their reports.
func peerChains(v *view, names []string) []chain {
	var out []chain
	found := regular("found", "$udp "+refreshMovedFlow, setLocationKey, phaseConfirmed.is()+"goto renew", "jump count-found")
	renew := regular("renew")
	for _, name := range names {
		addr := v.peers[name]
		out = append(out, regular(objectName("to", addr), fmt.Sprintf("dup to %s $device drop", addr)))
		location := fmt.Sprintf("@locations { meta mark timeout %s : %s } drop", locationTimeout, addr)
		// "update" keeps the member of an existing element, so the result of a search must not renew an outdated one.
		found.rules = append(found.rules, fmt.Sprintf("ether saddr %s add %s", senderMAC(name), location))
		renew.rules = append(renew.rules, fmt.Sprintf("ether saddr %s update %s", senderMAC(name), location))
	}
	found.rules = append(found.rules, "drop")
	renew.rules = append(renew.rules, "drop")
	return append(out, found, renew)
}
