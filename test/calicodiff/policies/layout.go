package policies

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// Node is the name of the node whose packet filter is compared.
const Node = "n1"

// place is a sender or receiver of probes. Its IPv6 address is its IPv4 address in fd00::/96.
type place struct {
	name string
	addr netip.Addr
	link string // the node's interface towards it; empty for an address of the node

	namespace, account string // of a pod
	ports              []any  // a pod's container ports
}

var (
	localPods = []place{
		pod("web", "ns0", "web", "10.1.0.1", "", named("http", "TCP", 80), named("dns", "UDP", 53)),
		pod("api", "ns0", "db", "10.1.0.2", "", named("http", "TCP", 81), named("sig", "SCTP", 80)),
		pod("db", "ns1", "db", "10.1.0.5", "", named("http", "UDP", 80), named("dns", "TCP", 53)),
		pod("job", "ns2", "web", "10.1.0.6", ""),
	}
	remotePods = []place{
		pod("r0", "ns0", "web", "10.1.1.1", "eth0", named("http", "TCP", 80)),
		pod("r1", "ns1", "web", "10.1.1.2", "eth1", named("http", "TCP", 81), named("dns", "UDP", 53)),
		pod("r2", "ns2", "db", "10.1.1.5", "eth2", named("sig", "SCTP", 81), named("dns", "UDP", 80)),
	}
	// nodeAddresses are on the interfaces of their names.
	nodeAddresses = []place{host("eth0", "10.40.0.11", ""), host("eth1", "10.40.1.11", ""), host("eth2", "10.40.2.11", ""), host("lo", "10.40.9.11", "")}
	otherHosts    = []place{
		host("n2", "10.40.0.12", "eth0"), host("n3", "10.40.1.12", "eth1"),
		host("x0", "198.51.100.7", "eth0"), host("x1", "203.0.113.9", "eth1"), host("x2", "192.0.2.200", "eth2"),
	}

	pods    = slices.Concat(localPods, remotePods)
	outside = slices.Concat(remotePods, otherHosts)
	places  = slices.Concat(pods, nodeAddresses, otherHosts)

	namespaces = []string{"ns0", "ns1", "ns2"}
	accounts   = []string{"web", "db"}
	uplinks    = []string{"eth0", "eth1", "eth2"}
)

// service is a DNAT rule for TCP and UDP, as kube-proxy writes it.
type service struct {
	addr        netip.Addr
	port        uint16
	backend     place
	backendPort uint16
}

// The addresses of Services are routed by eth0.
var services = []service{
	{netip.MustParseAddr("10.96.0.1"), 81, localPods[0], 80},
	{netip.MustParseAddr("10.96.0.2"), 53, remotePods[0], 80},
	{netip.MustParseAddr("10.96.0.3"), 80, remotePods[1], 81},
	{netip.MustParseAddr("10.96.0.4"), 80, nodeAddresses[0], 53},
	{nodeAddresses[0].addr, 30080, localPods[2], 80},
	{nodeAddresses[1].addr, 30080, remotePods[2], 53},
}

func pod(name, namespace, account, addr, link string, ports ...any) place {
	if link == "" {
		link = podInterface(namespace, name)
	}
	return place{name: name, addr: netip.MustParseAddr(addr), link: link, namespace: namespace, account: account, ports: ports}
}

func host(name, addr, link string) place {
	return place{name: name, addr: netip.MustParseAddr(addr), link: link}
}

func named(name, protocol string, port int) any {
	return fields{"name": name, "protocol": protocol, "containerPort": port}
}

func podInterface(namespace, name string) string {
	return veth.HostName(model.AttachmentKey{IfName: "eth0"}, namespace, name)
}

func isPodLink(link string) bool { return strings.HasPrefix(link, trace.WorkloadPrefix) }

// inFamily returns an IPv4 address of the layout, or its IPv6 counterpart.
func inFamily(a netip.Addr, v6 bool) netip.Addr {
	if !v6 {
		return a
	}
	b := [16]byte{0: 0xfd}
	copy(b[12:], a.AsSlice())
	return netip.AddrFrom16(b)
}

func bothFamilies(a netip.Addr) []netip.Addr { return []netip.Addr{a, inFamily(a, true)} }

// interfaces returns the node's addresses by interface.
func interfaces() map[string][]netip.Addr {
	out := map[string][]netip.Addr{}
	for _, p := range nodeAddresses {
		out[p.name] = bothFamilies(p.addr)
	}
	return out
}
