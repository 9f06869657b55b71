package handover_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// node is the node "a" in the test's network namespace, with two pods, as calico-node leaves it. The namespace remote
// is the Calico node "b", with its pods' addresses on lo, and is also the router.
//
// Pools: 10.1.0.0/16 (BGP, or IPIP), 10.2.0.0/16 and fd00:2::/64 (VXLAN), fd00:1::/64 (BGP over two uplinks).
type node struct {
	t                      *testing.T
	calico                 takeover.Calico
	iptables               string // Felix's backend, nft or legacy; empty in nftables mode
	ipip                   bool
	remote, client, server string // network namespaces
}

func sh(t *testing.T, script string) string {
	t.Helper()
	return sandbox.Run(t, "sh", "-ec", script)
}

// sh runs a script in which $REMOTE, $CLIENT and $SERVER name the namespaces.
func (n *node) sh(script string) string {
	n.t.Helper()
	return sh(n.t, fmt.Sprintf("REMOTE=%s CLIENT=%s SERVER=%s\n%s", n.remote, n.client, n.server, script))
}

// foreignRoutes belong to the administrator and to the host's own BIRD.
var foreignRoutes = []string{
	"10.1.7.0/26 via 192.0.2.9 dev eth0",
	"10.2.7.0/26 via 10.2.1.0 dev vxlan.calico proto static onlink",
	"172.16.0.0/24 via 10.2.1.0 dev vxlan.calico onlink",
	"172.16.1.0/24 via 192.0.2.9 dev eth0 proto bird",
	"blackhole 10.1.0.0/16 proto bird",
	"172.16.2.0/24 via 192.0.2.9 dev eth0 proto 80",
}

func (n *node) build() {
	n.remote, n.client, n.server = sandbox.NetNS(n.t), sandbox.NetNS(n.t), sandbox.NetNS(n.t)
	mac := func(t model.Tunnel, node string) string { return t.MAC(node).String() }
	metric := "0"
	if n.calico.AtLeast(32) {
		metric = "1024"
	}
	n.sh(`
settings="net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0"
sysctl -qw $settings
for ns in $REMOTE $CLIENT $SERVER; do ip netns exec $ns sysctl -qw $settings; done
ip link add eth0 up type veth peer name eth0 netns $REMOTE
ip link add eth1 up type veth peer name eth1 netns $REMOTE
host() { # ip command, number, MACs, peer's number, peer's MACs
	$1 -batch - <<-END
	link set eth0 up
	link set eth1 up
	address add 192.0.2.$2/24 dev eth0
	address add 2001:db8::$2/64 dev eth0 nodad
	address add 2001:db8:1::$2/64 dev eth1 nodad
	link add vxlan.calico up address $3 type vxlan id 4096 local 192.0.2.$2 dev eth0 dstport 4789 nolearning
	link add vxlan-v6.calico up address $4 type vxlan id 4096 local 2001:db8::$2 dev eth0 dstport 4789 nolearning
	address add 10.2.$(($2-1)).0/32 dev vxlan.calico
	address add fd00:2::$2:0/128 dev vxlan-v6.calico nodad
	neighbour add 10.2.$(($5-1)).0 lladdr $6 dev vxlan.calico
	neighbour add fd00:2::$5:0 lladdr $7 dev vxlan-v6.calico
	route add 10.2.$(($5-1)).0/26 via 10.2.$(($5-1)).0 dev vxlan.calico onlink
	route add fd00:2::$5:0/122 via fd00:2::$5:0 dev vxlan-v6.calico onlink
	END
	bridge ${1#ip} fdb add $6 dev vxlan.calico dst 192.0.2.$5
	bridge ${1#ip} fdb add $7 dev vxlan-v6.calico dst 2001:db8::$5
}
A="` + mac(model.TunnelVXLAN4, "a") + " " + mac(model.TunnelVXLAN6, "a") + `"
B="` + mac(model.TunnelVXLAN4, "b") + " " + mac(model.TunnelVXLAN6, "b") + `"
METRIC=` + metric + `
host ip 1 $A 2 $B
host "ip -n $REMOTE" 2 $B 1 $A
for a in 10.1.1.1 10.2.1.1 203.0.113.1 fd00:1::2:1 fd00:2::2:1; do ip -n $REMOTE address add $a dev lo; done
pod() { # namespace, link, addresses
	ip link add $2 up address ee:ee:ee:ee:ee:ee mtu 1430 type veth peer name eth0 mtu 1430 netns $1
	sysctl -qw net.ipv4.conf.$2.proxy_arp=1 net.ipv4.conf.$2.route_localnet=1 net.ipv4.neigh.$2.proxy_delay=0 net.ipv6.conf.$2.proxy_ndp=1
	ip -n $1 -batch - <<-END
	link set eth0 up
	address add $3 dev eth0
	address add $4 dev eth0 nodad
	route add 169.254.1.1 dev eth0
	route add default via 169.254.1.1
	route add default via fe80::ecee:eeff:feee:eeee dev eth0
	END
	ip route add $3 dev $2 metric $METRIC
	ip route add $4 dev $2
}
pod $CLIENT caliclient 10.1.0.2 fd00:2::1:2
pod $SERVER caliserver 10.2.0.2 fd00:2::1:3
ip route add blackhole 10.1.0.0/26 proto bird
ip route add blackhole 10.2.0.0/26 proto 80
ip route add blackhole fd00:2::1:0/122 proto 80
ip route add default via 192.0.2.2 proto bird metric $METRIC
ip route add fd00:1::2:0/122 proto bird nexthop via 2001:db8::2 nexthop via 2001:db8:1::2
ip route add ` + strings.Join(foreignRoutes, "\nip route add ") + `
if ` + fmt.Sprint(n.ipip) + `; then
	for ip in ip "ip -n $REMOTE"; do $ip link set tunl0 up; done
	ip address add 10.1.0.1/32 dev tunl0
	ip -n $REMOTE address add 10.1.1.0/32 dev tunl0
	ip route add 10.1.1.0/26 via 192.0.2.2 dev tunl0 onlink proto bird metric $METRIC
	ip -n $REMOTE route add 10.1.0.0/26 via 192.0.2.1 dev tunl0 onlink
else
	ip route add 10.1.1.0/26 via 192.0.2.2 proto bird metric $METRIC
	ip -n $REMOTE route add 10.1.0.0/26 via 192.0.2.1
fi`)
}

// startFelix programs rules that have the names, hooks and marks of Felix's. The server accepts only the client. Its
// port 9001 is closed by a rule that, like the forward policy of a host endpoint, is skipped if the accept bit is set.
func (n *node) startFelix() {
	if n.iptables == "" {
		n.sh("nft -f - <<'END'\n" + felixTable("ip", "10.1.0.2") + felixTable("ip6", "fd00:2::1:2") + "table arp calico-arp {\n}\nEND")
		return
	}
	n.sh(`ipset -exist restore <<END
create cali40s:clients hash:net
add cali40s:clients 10.1.0.2
create cali60s:clients hash:net family inet6
add cali60s:clients fd00:2::1:2
END`)
	for program, set := range map[string]string{"iptables-" + n.iptables: "cali40s:clients", "ip6tables-" + n.iptables: "cali60s:clients"} {
		// Felix deletes the rules that have its kind of comment, in the transaction that adds its own.
		stale, table := map[string]string{}, ""
		for line := range strings.Lines(n.sh(program + "-save")) {
			if line[0] == '*' {
				table = strings.TrimSpace(line[1:])
			} else if strings.Contains(line, `"cali:`) && !strings.HasPrefix(line, "-A cali-") {
				stale[table] += "-D" + line[2:]
			}
		}
		nat := ""
		if set == "cali40s:clients" {
			nat = "-A cali-nat-outgoing -s 10.0.0.0/14 ! -d 10.0.0.0/14 -j MASQUERADE\n"
		}
		n.sh(program + "-restore --noflush <<'END'\n" + strings.ReplaceAll(`*raw
:cali-PREROUTING -
-I PREROUTING HASH -j cali-PREROUTING
-A cali-PREROUTING -j MARK --set-xmark 0/0xf0000
-A cali-PREROUTING -i cali+ -j MARK --set-xmark 0x40000/0x40000
-A cali-PREROUTING -m mark --mark 0x40000/0x40000 -m rpfilter --validmark --invert -j DROP
COMMIT
*mangle
:cali-POSTROUTING -
-I POSTROUTING HASH -j cali-POSTROUTING
-A cali-POSTROUTING -m mark --mark 0x10000/0x10000 -j RETURN
-A cali-POSTROUTING -j MARK --set-xmark 0/0xf0000
COMMIT
*nat
:cali-PREROUTING -
:cali-POSTROUTING -
:cali-fip-dnat -
:cali-nat-outgoing -
`+stale["nat"]+nat+`-I PREROUTING HASH -j cali-PREROUTING
-I POSTROUTING HASH -j cali-POSTROUTING
-A cali-PREROUTING -j cali-fip-dnat
-A cali-POSTROUTING -j cali-nat-outgoing
-A cali-POSTROUTING -o vxlan.calico -m addrtype --src-type LOCAL -j MASQUERADE
COMMIT
*filter
:FORWARD DROP
:cali-FORWARD -
:cali-from-hep-forward -
:cali-from-wl-dispatch -
:cali-to-wl-dispatch -
:cali-fw-caliclient -
:cali-fw-caliserver -
:cali-tw-caliclient -
:cali-tw-caliserver -
`+stale["filter"]+`-I FORWARD HASH -j cali-FORWARD
-A FORWARD HASH -m mark --mark 0x10000/0x10000 -j ACCEPT
-A cali-FORWARD -j MARK --set-xmark 0/0xe0000
-A cali-FORWARD -m mark --mark 0/0x10000 -j cali-from-hep-forward
-A cali-FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT
-A cali-FORWARD -i cali+ -j cali-from-wl-dispatch
-A cali-FORWARD -o cali+ -j cali-to-wl-dispatch
-A cali-from-hep-forward -p udp --dport 9001 -j DROP
-A cali-from-wl-dispatch -i caliclient -g cali-fw-caliclient
-A cali-from-wl-dispatch -i caliserver -g cali-fw-caliserver
-A cali-from-wl-dispatch -j DROP
-A cali-to-wl-dispatch -o caliclient -g cali-tw-caliclient
-A cali-to-wl-dispatch -o caliserver -g cali-tw-caliserver
-A cali-to-wl-dispatch -j DROP
-A cali-fw-caliclient -j MARK --set-xmark 0x10000/0x30000
-A cali-fw-caliserver -j MARK --set-xmark 0x10000/0x30000
-A cali-tw-caliclient -j MARK --set-xmark 0x10000/0x30000
-A cali-tw-caliserver -j MARK --set-xmark 0/0x30000
-A cali-tw-caliserver -m set --match-set `+set+` src -j MARK --set-xmark 0x10000/0x10000
-A cali-tw-caliserver -p udp --dport 9001 -j MARK --set-xmark 0x10000/0x10000
-A cali-tw-caliserver -m mark --mark 0/0x10000 -j DROP
COMMIT
END`, "HASH", `-m comment --comment "cali:0123456789abcdef"`))
	}
}

// felixTable is the equivalent of startFelix's iptables rules, with the mark bits of Calico 3.32.
func felixTable(family, client string) string {
	nat := "counter"
	if family == "ip" {
		nat = "ip saddr 10.0.0.0/14 ip daddr != 10.0.0.0/14 masquerade"
	}
	return `table ` + family + ` calico {
chain filter-cali-fw-caliclient { meta mark set mark | 0x10000; }
chain filter-cali-fw-caliserver { meta mark set mark | 0x10000; }
chain filter-cali-tw-caliclient { meta mark set mark | 0x10000; }
chain filter-cali-tw-caliserver {
	meta mark & 0x40000 != 0 drop
	` + family + ` saddr ` + client + ` return
	udp dport 9001 return
	drop
}
map from-pod { type ifname : verdict; elements = { "caliclient" : goto filter-cali-fw-caliclient, "caliserver" : goto filter-cali-fw-caliserver }; }
map to-pod { type ifname : verdict; elements = { "caliclient" : goto filter-cali-tw-caliclient, "caliserver" : goto filter-cali-tw-caliserver }; }
chain filter-cali-from-wl-dispatch { iifname vmap @from-pod; drop; }
chain filter-cali-to-wl-dispatch { oifname vmap @to-pod; drop; }
chain filter-cali-FORWARD {
	meta mark set mark & 0xffe5ffff
	meta mark & 0x10000 == 0 udp dport 9001 drop
	ct state established accept
	iifname "cali*" jump filter-cali-from-wl-dispatch
	oifname "cali*" jump filter-cali-to-wl-dispatch
}
chain raw-cali-PREROUTING { meta mark set mark & 0xffe4ffff; iifname "cali*" meta mark set mark | 0x80000; }
chain nat-cali-PREROUTING { counter; }
chain filter-FORWARD { type filter hook forward priority 0; jump filter-cali-FORWARD; }
chain raw-PREROUTING { type filter hook prerouting priority -300; jump raw-cali-PREROUTING; }
chain nat-PREROUTING { type nat hook prerouting priority -100; jump nat-cali-PREROUTING; }
chain nat-POSTROUTING { type nat hook postrouting priority 110; ` + nat + `; oifname "vxlan.calico" fib saddr type local masquerade; }
}
`
}

// routes returns the main table's routes, sorted, except the kernel's own.
func (n *node) routes() []string {
	var out []string
	for line := range strings.Lines(n.sh("ip -o -4 route; ip -o -6 route")) {
		line = strings.ReplaceAll(line, "weight 1 onlink", "weight 1") // the agent sets it on IPv6 next hops; the path is the same
		if !strings.Contains(line, "proto kernel") {
			out = append(out, strings.Join(strings.Fields(line), " "))
		}
	}
	slices.Sort(out)
	return out
}

func (n *node) snapshot() *model.Snapshot {
	prefix, addr := netip.MustParsePrefix, netip.MustParseAddr
	snap := &model.Snapshot{
		Revision: 1, BlocksKnown: true,
		Nodes: []model.Node{
			{Name: "a", IPv4: prefix("192.0.2.1/24"), IPv6: prefix("2001:db8::1/64")},
			{Name: "b", IPv4: prefix("192.0.2.2/24"), IPv6: prefix("2001:db8::2/64")},
		},
		Pools: []model.Pool{
			{CIDR: prefix("10.1.0.0/16"), BlockSize: 26, NATOutgoing: true},
			{CIDR: prefix("10.2.0.0/16"), BlockSize: 26, NATOutgoing: true, VXLANMode: model.EncapAlways},
			{CIDR: prefix("fd00:1::/64"), BlockSize: 122},
			{CIDR: prefix("fd00:2::/64"), BlockSize: 122, VXLANMode: model.EncapAlways},
		},
	}
	for i, name := range []string{"a", "b"} {
		ends := &snap.Nodes[i].Tunnels
		ends[model.TunnelVXLAN4].Addr, ends[model.TunnelVXLAN6].Addr = addr(fmt.Sprintf("10.2.%d.0", i)), addr(fmt.Sprintf("fd00:2::%d:0", i+1))
		for _, cidr := range []string{fmt.Sprintf("10.1.%d.0/26", i), fmt.Sprintf("10.2.%d.0/26", i), fmt.Sprintf("fd00:2::%d:0/122", i+1)} {
			snap.Blocks = append(snap.Blocks, model.Block{CIDR: prefix(cidr), Node: name})
		}
	}
	slices.SortFunc(snap.Blocks, func(a, b model.Block) int { return cmp.Compare(a.CIDR.String(), b.CIDR.String()) })
	if n.ipip {
		snap.Pools[0].IPIPMode, snap.Nodes[0].Tunnels[model.TunnelIPIP].Addr = model.EncapAlways, addr("10.1.0.1")
	}
	snap.Felix.NFTablesDisabled = true
	return snap
}
