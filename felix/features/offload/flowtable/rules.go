package flowtable

import (
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/members"
)

// One packet starts the offload of both directions. Its own direction keeps its route. For the other direction the
// kernel looks up the packet's source, with the packet's mark, and with its input interface as the output interface
// (nft_flow_route). IPv4 assumes that the source is on-link if no route uses that interface. IPv6 takes any route then.
// The rules in this file let a packet start an offload only if that lookup finds the right route.

// rules are the parameters of the table's chains.
type rules struct {
	members.Settings
	forbidden, steered uint32 // see Config
	// fib is set if the kernel can look up routes in the forward hook.
	fib bool
}

// write appends the chains.
//
// Priority 1000 follows the policy of either backend, the host's firewall and IPVS. Only a packet that all of them
// accept starts an offload. IPVS has replaced the source of its replies by then, so its connections stay out.
//
// The fast path has no source check. It is safe because the key of a flow includes the input interface, and because the
// sets admit only a pod's own addresses on its interface.
//
// Conntrack sets "assured" on UDP after 2 s, so short exchanges cost no flow.
func (r rules) write(s *script) {
	s.line("add chain", "forward { type filter hook forward priority 1000 ; }")
	s.line("add chain", "from-pod")
	s.line("add chain", "add-flow")
	s.line("add rule", "forward ct status & %#x != %#x return", statusAssured|statusOffload, statusAssured)
	s.line("add rule", "forward iifname . ip saddr @%s goto from-pod", setPods4)
	// A routing rule for the packet's mark must not lead the IPv6 replies away from the pod.
	if r.fib {
		s.line("add rule", "forward iifname . ip6 saddr @%s fib saddr . mark . iif oif != 0 goto from-pod", setPods6)
		r.writeMultipath(s)
	} else {
		s.line("add rule", "forward iifname . ip6 saddr @%s meta mark 0 goto from-pod", setPods6)
	}
	s.line("add rule", "from-pod oifname @%s goto add-flow", setOthers)
	s.line("add rule", "from-pod oifname . ip daddr @%s goto add-flow", setPods4)
	s.line("add rule", "from-pod oifname . ip6 daddr @%s goto add-flow", setPods6)
	r.writeAddFlow(s)
}

// Bits of a conntrack entry's status.
const (
	statusAssured = 1 << 2  // IPS_ASSURED
	statusOffload = 1 << 14 // IPS_OFFLOAD
)

// writeMultipath appends the rules for the uplinks of multipath routes.
//
// A flow matches incoming packets only on the link through which it sends, and the fabric chooses that link by its own
// hash. The incoming packet therefore starts the offload, which moves the pod's packets to its link.
//
// The clients of egress addresses are the exception, because only their own packets show whether a connection may
// bypass the tunnel.
//
// Only the outgoing direction is offloaded if the fabric later moves the incoming packets, or if both ends start the
// offload at once on different uplinks. That lasts until a route changes or the flow is idle for 30 s. A UDP flow that
// receives nothing stays out. So does a flow whose route lacks the uplink of its incoming packets; IPv6 then offloads
// the outgoing direction. If a route has several next hops on the uplink, the node's own hash selects the link.
//
// The kernel checks and stores the route in two steps. If the route loses the uplink between them, an IPv4 flow can
// stall until the next route change. This follows from the kernel's source, and was not observed.
func (r rules) writeMultipath(s *script) {
	s.line("add chain", "to-pod")
	s.line("add rule", "from-pod oifname @%s meta mark & %#x == 0 return", setMultipath, r.steered)
	s.line("add rule", "forward iifname @%s meta mark & %#x == 0 goto to-pod", setMultipath, r.steered)
	s.line("add rule", "to-pod meta l4proto %d th sport %d return", unix.IPPROTO_UDP, r.VXLANPort)
	s.line("add rule", "to-pod oifname . ip daddr @%s fib saddr . iif oif != 0 goto add-flow", setPods4)
	// With "iif", the IPv6 lookup of older kernels compares only one next hop. nft(8) cannot load "oifname @set" here.
	s.line("add rule", "to-pod oifname . ip6 daddr @%s fib saddr oif @%s goto add-flow", setPods6, setIndexes)
}

// writeAddFlow appends the rules that start the offload.
//
// VXLAN packets stay out because the encapsulation guard must see each of them. DNS connections stay out because policy
// by name must see each answer. Their original port counts, because a Service may translate it.
func (r rules) writeAddFlow(s *script) {
	s.line("add rule", "add-flow meta l4proto %d th dport %d return", unix.IPPROTO_UDP, r.VXLANPort)
	for _, p := range r.Balanced {
		family := "ip"
		if p.Addr().Is6() {
			family = "ip6"
		}
		s.line("add rule", "add-flow ct original %s daddr %s return", family, p)
	}
	for _, port := range r.DNSPorts {
		s.line("add rule", "add-flow meta l4proto %d ct original proto-dst %d return", unix.IPPROTO_TCP, port)
		s.line("add rule", "add-flow meta l4proto %d ct original proto-dst %d return", unix.IPPROTO_UDP, port)
	}
	s.line("add rule", "add-flow meta l4proto { %d, %d } ct mark & %#x == 0 flow add @%s", unix.IPPROTO_TCP, unix.IPPROTO_UDP, r.forbidden, flowtableName)
}
