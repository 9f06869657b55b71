package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// This file has the surroundings that consist of other machines, addresses and programs.

// addresses has one address of each family, IPv4 first.
type addresses [2]netip.Addr

// addressesOf formats both addresses with the same arguments.
func addressesOf(ipv4, ipv6 string, args ...any) addresses {
	return addresses{netip.MustParseAddr(fmt.Sprintf(ipv4, args...)), netip.MustParseAddr(fmt.Sprintf(ipv6, args...))}
}

func nodeAddresses(number int) addresses   { return addressesOf("10.0.0.1%d", "fd00::1%d", number) }
func secondAddresses(number int) addresses { return addressesOf("10.0.1.%d", "fd00::1:%d", number) }

// Further addresses of the outside host.
var (
	neighbourAddresses = nodeAddresses(5)                     // a machine in the nodes' network, such as a DNS server
	endpointAddresses  = addressesOf("10.0.2.1", "fd00::2:1") // the endpoint of a Service, such as an API server
)

// route is a static route of both ToRs to a node or to the outside host.
type route struct {
	Addresses addresses
	Host      int
}

func extraRoutes() []route {
	routes := []route{{neighbourAddresses, outsideNumber}, {endpointAddresses, outsideNumber}}
	for _, number := range nodeNumbers {
		routes = append(routes, route{secondAddresses(number), number})
	}
	return routes
}

func addAddresses(ctx context.Context, n *lab.Node, link string, all addresses) error {
	_, err := n.Exec(ctx, "sh", "-ec", fmt.Sprintf("ip address add %s dev %s; ip address add %s dev %[2]s", all[0], link, all[1]))
	return err
}

// serveAt starts an echo server on each address.
func (ps *probes) serveAt(ctx context.Context, n *lab.Node, all addresses) (err error) {
	for _, address := range all {
		err = errors.Join(err, ps.prober.ServeUDP(ctx, traffic.Server{At: n, Address: address, Port: portAllowed}))
	}
	return err
}

// addDisabledPools creates pools as operators do to exempt a range from natOutgoing.
func (b *testbed) addDisabledPools(ctx context.Context, name string, cidrs ...string) (err error) {
	for i, cidr := range cidrs {
		err = errors.Join(err, b.store.apply(ctx, newObject("IPPool", fmt.Sprint(name, "-", i), "", "cidr: %q, blockSize: %d, disabled: true",
			cidr, netip.MustParsePrefix(cidr).Addr().BitLen()), 0))
	}
	return err
}

// addNodePool covers the nodes and the neighbour.
func addNodePool(ctx context.Context, b *testbed) error {
	return errors.Join(addAddresses(ctx, b.lab.Node("outside"), "lo", neighbourAddresses), b.addDisabledPools(ctx, "nodes", "10.0.0.0/28", "fd00::10/125"))
}

// addServerPool covers the server of the egress probes.
func addServerPool(ctx context.Context, b *testbed) error {
	return b.addDisabledPools(ctx, "servers", "10.0.0.16/28", "fd00::18/125")
}

// probeNeighbour connects each node to the neighbour and to the next node, and the neighbour to each node.
func probeNeighbour(ctx context.Context, b *testbed, ps *probes) error {
	outside := b.lab.Node("outside")
	err := ps.serveAt(ctx, outside, neighbourAddresses)
	for i, h := range b.hosts {
		own, next := nodeAddresses(nodeNumbers[i]), (i+1)%len(b.hosts)
		err = errors.Join(err, ps.serveAt(ctx, h.node, own))
		for family, neighbour := range neighbourAddresses {
			ps.addExchanges(probe{from: h, noPods: true}, h.node, "the neighbour", netip.AddrPortFrom(neighbour, portAllowed)).Source = own[family]
			ps.addExchanges(probe{to: h, noPods: true}, outside, h.String(), netip.AddrPortFrom(own[family], portAllowed)).Source = neighbour
			ps.addExchanges(probe{from: h, to: b.hosts[next], noPods: true}, h.node, b.hosts[next].String(),
				netip.AddrPortFrom(nodeAddresses(nodeNumbers[next])[family], portAllowed)).Source = own[family]
		}
	}
	return err
}

// addSecondAddresses gives each node a virtual address, as keepalived does.
func addSecondAddresses(ctx context.Context, b *testbed) (err error) {
	for i, h := range b.hosts {
		err = errors.Join(err, addAddresses(ctx, h.node, "eth1", secondAddresses(nodeNumbers[i])))
	}
	return err
}

// probeSecondAddresses connects each client to the second address of the other nodes, which include both holders.
func probeSecondAddresses(ctx context.Context, b *testbed, ps *probes) (err error) {
	for i, to := range b.hosts {
		second := secondAddresses(nodeNumbers[i])
		err = errors.Join(err, ps.serveAt(ctx, to.node, second))
		for _, from := range b.hosts {
			for _, address := range choose(from == to, nil, second[:]) {
				ps.addExchanges(probe{from: from, to: to, steered: b.Egress}, from.client, to.String(), netip.AddrPortFrom(address, portAllowed))
			}
		}
	}
	return err
}

// startVPN adds what wg-quick adds for AllowedIPs = 0.0.0.0/0, ::/0. The rules have no priority, so the kernel puts them
// before all others. The device discards its packets.
const startVPN = `ip tuntap add vpn0 mode tun; ip link set vpn0 up
for family in -4 -6; do
  ip $family route add default dev vpn0 table 51820
  ip $family rule add not fwmark 51820 table 51820
  ip $family rule add table main suppress_prefixlength 0
done`

// addForeignRules starts the VPN. WireGuard's rule must move ahead by itself. The rules of egress addresses do not move
// (docs/reference/neighbours.md), so each node must report the remedy, which is then applied.
func addForeignRules(ctx context.Context, b *testbed) error {
	if err := onAllNodes(startVPN)(ctx, b); err != nil || !b.Egress {
		return err
	}
	for _, h := range b.hosts {
		if err := await(ctx, "the remedy for the foreign rules of "+h.String(), func() error {
			return choose(strings.Contains(fmt.Sprint(h.health.latestProblems()), "set egressIPRoutingRulePriority below"), nil, b.describeProblems())
		}); err != nil {
			return err
		}
	}
	b.settings.egressFirst = true
	return b.store.apply(ctx, b.settings.felix(), 0)
}

// staleNodeName sorts before the names of the live nodes.
const staleNodeName = "m2"

// addStaleNode creates the Node of a machine that is gone. It has n2's addresses, and its own keys.
func addStaleNode(ctx context.Context, b *testbed) error {
	own := nodeAddresses(2)
	keys := `, projectcalico.org/WireguardPublicKey: "HIgo9xNzJMWLKASShiTqIybxZ0U3wGLiUeJ1PKf8ykw=",
  projectcalico.org/WireguardPublicKeyV6: "xTIBA5rboUvnH4htodjb6e697QjLERt1NAB4mZqp8Dg="`
	return b.store.apply(ctx, newObject("Node", staleNodeName, fmt.Sprintf(`annotations: {projectcalico.org/IPv4Address: %s/32, projectcalico.org/IPv6Address: "%s/128"%s}`,
		own[0], own[1], choose(b.WireGuard, keys, "")), ""), 0)
}

// addOwnedTable creates an inet table that belongs to a running process, so the faults that flush the ruleset spare it.
func (h *host) addOwnedTable(ctx context.Context, name, chains string) error {
	file := "/run/" + name + ".nft"
	if err := os.WriteFile(h.node.Path(file), fmt.Appendf(nil, "table inet %s {\nflags owner\n%s\n}\n", name, chains), 0o644); err != nil {
		return err
	}
	if _, err := h.node.Exec(ctx, "nft", "--check", "-f", file); err != nil {
		return err
	}
	if err := h.node.NewDaemon(name, "sh", "-c", `(echo "include \"$0\""; sleep infinity) | nft -i`, file).Start(ctx); err != nil {
		return err
	}
	return await(ctx, "table "+name, func() error {
		_, err := h.node.Exec(ctx, "nft", "list", "table", "inet", name)
		return err
	})
}

// firewall is a stateful firewall that is opened as docs/reference/hosts.md and the list of ports in docs/reference/ports.md demand.
const firewall = `chain input {
  type filter hook input priority 10; policy drop
  ct state established,related accept
  iif lo accept
  meta l4proto { icmp, ipv6-icmp } accept
  ct state invalid drop
  tcp dport { 179, 7179 } accept
  udp dport { 3784, 4784, 4789, 4790, 7179, 7180, 51820, 51821, %d } accept
  ip saddr { 10.244.0.0/16, 10.0.0.11-10.0.0.13 } accept
  ip6 saddr { fd00:244::/64, fd00::11-fd00::13 } accept
}
chain forward {
  type filter hook forward priority 10; policy drop
  ct state established,related accept
  ct status dnat accept
  iifname "cali*" accept
  oifname "cali*" accept
  iifname "egress.cali*" accept
  ip saddr { 10.244.0.0/16, 10.0.0.11-10.0.0.13 } accept
  ip6 saddr { fd00:244::/64, fd00::11-fd00::13 } accept
}`

func addFirewall(ctx context.Context, b *testbed) (err error) {
	for _, h := range b.hosts {
		err = errors.Join(err, h.addOwnedTable(ctx, "host", fmt.Sprintf(firewall, portAllowed)))
	}
	return err
}

// checkUnusualRoutes waits until each node routes to the outside host through tor2, whose routes have unusual attributes.
// Probes would not notice a dropped route, because tor1 advertises the same prefixes.
func (b *testbed) checkUnusualRoutes(ctx context.Context) error {
	if !b.has(unusualRoutes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(40*time.Second)) // BIRD's graceful restart takes up to 20 s
	defer cancel()
	return await(ctx, "routes with unusual attributes", func() error {
		for _, h := range b.hosts {
			for _, address := range nodeAddresses(outsideNumber) {
				out, err := h.node.Exec(context.WithoutCancel(ctx), "ip", choose(address.Is4(), "-4", "-6"), "route", "show", address.String())
				if err != nil || !strings.Contains(out, "dev eth2") {
					return errors.Join(err, fmt.Errorf("%s has no route to %s through tor2: %q", h, address, out))
				}
			}
		}
		return nil
	})
}
