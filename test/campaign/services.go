package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/test/lab"
)

// The surrounding "services" has the hooks, priorities and mark of kube-proxy's nftables mode. The real kube-proxy would
// lose its rules to the faults, and restore them only at its next full sync.

// clusterIPs returns the addresses of the Service whose endpoints are on a node, or on the outside host.
// portAllowed leads to the pod without policy, and portDenied to the server.
func clusterIPs(number int) addresses { return addressesOf("10.96.0.%d", "fd00:96::%d", number) }

func podAddresses(p *lab.Pod) addresses { return addresses{p.Address(false), p.Address(true)} }

// knowsPodRange reports whether kube-proxy masquerades the host's connections to a cluster IP, as with clusterCIDR.
// It does not on n3 with WireGuard, which must encrypt those connections too.
func (b *testbed) knowsPodRange(h *host) bool { return !b.WireGuard || h != b.hosts[2] }

func addServices(ctx context.Context, b *testbed) error {
	err := addAddresses(ctx, b.lab.Node("outside"), "lo", endpointAddresses)
	for _, h := range b.hosts {
		err = errors.Join(err, h.addOwnedTable(ctx, "kube-proxy", b.serviceChains(h)))
	}
	return err
}

func (b *testbed) serviceChains(on *host) string {
	const masquerade = "meta mark set meta mark | 0x4000"
	var rules strings.Builder
	for family, ip := range []string{"ip", "ip6"} {
		if b.knowsPodRange(on) {
			fmt.Fprintf(&rules, "%s daddr %s %[1]s saddr != %[3]s %s\n", ip, []string{"10.96.0.0/16", "fd00:96::/112"}[family], podRanges[family], masquerade)
		}
		clusterIP := func(number int, port uint16, endpoint addresses) {
			fmt.Fprintf(&rules, "%s daddr %s udp dport %d dnat %[1]s to %[4]s\n", ip, clusterIPs(number)[family], port, netip.AddrPortFrom(endpoint[family], port))
		}
		clusterIP(outsideNumber, portAllowed, endpointAddresses)
		for i, h := range b.hosts {
			clusterIP(nodeNumbers[i], portAllowed, podAddresses(h.open))
			clusterIP(nodeNumbers[i], portDenied, podAddresses(h.server))
			fmt.Fprintf(&rules, "meta nfproto %s fib daddr type local udp dport %d %s dnat %s to %s\n", []string{"ipv4", "ipv6"}[family],
				firstNodePort+nodeNumbers[i], masquerade, ip, netip.AddrPortFrom(podAddresses(h.open)[family], portAllowed))
		}
	}
	return fmt.Sprintf(`chain services {
%s}
chain prerouting { type nat hook prerouting priority -100; jump services; }
chain output { type nat hook output priority -100; jump services; }
chain postrouting { type nat hook postrouting priority 100; meta mark & 0x4000 != 0 meta mark set meta mark ^ 0x4000 masquerade fully-random; }`, &rules)
}

// probeServices connects each client and each host to the Service of the next node, and each client to that Service's
// NodePort on the third node and to the Service with an outside endpoint.
func probeServices(ctx context.Context, b *testbed, ps *probes) error {
	for i, from := range b.hosts {
		next, third := (i+1)%len(b.hosts), (i+2)%len(b.hosts)
		to, service := b.hosts[next], clusterIPs(nodeNumbers[next])
		for family := range service {
			path, name := probe{from: from, to: to}, "the Service of "+to.String()
			ps.addExchanges(path, from.client, name, netip.AddrPortFrom(service[family], portAllowed))
			ps.addExchanges(path, from.client, name, netip.AddrPortFrom(service[family], portDenied)).OneWay = true
			ps.addExchanges(path, from.node, name, netip.AddrPortFrom(service[family], portAllowed))
			path.via = b.hosts[third]
			ps.addExchanges(path, from.client, name, netip.AddrPortFrom(nodeAddresses(nodeNumbers[third])[family], uint16(firstNodePort+nodeNumbers[next])))
			ps.addExchanges(probe{from: from, steered: b.Egress}, from.client, "the Service with an outside endpoint", netip.AddrPortFrom(clusterIPs(outsideNumber)[family], portAllowed))
		}
	}
	return ps.serveAt(ctx, b.lab.Node("outside"), endpointAddresses)
}
