// Package frame generates the fixed rules that surround the rules of individual policies. They define the order of the
// netfilter hooks and of tiers, the traffic that host endpoints always allow, and the default drops.
//
// The package is pure. felix/policy/iptables and felix/policy/nftables render its rules in their own syntax, and each implements the
// dispatch from an interface to its chain.
package frame

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// Frame holds the inputs of the rules, other than the endpoints.
type Frame struct {
	Marks    policy.Marks
	Families []policy.Family   // the IP families to generate rules for
	Host     *model.HostPolicy // nil until the configuration is known
	// Tunnels describes the encapsulation between nodes, which host endpoints always allow. felix/routing/encapguard checks the
	// senders of incoming packets, and Rule.ToPeer the destinations of outgoing ones.
	Tunnels map[policy.Family]model.EncapGuard
	// IPVS is set if kube-proxy runs in IPVS mode. See ipvs.go.
	IPVS bool
}

// verdict returns the mark bits that an endpoint's chains set. They are cleared before its policies are evaluated.
func (f *Frame) verdict() uint32 { return f.Marks.Accept | f.Marks.Pass }

// tailscaleMark is the mark that Tailscale sets in the forward hook, possibly before Causeway's rules run.
const tailscaleMark = 0x40000

// admitted returns the mark bit of an incoming packet that an untracked or a preDNAT policy has allowed. Such a packet
// skips the other ingress policies of host endpoints. It is not Tailscale's bit, or Tailscale's packets would skip the
// forward policies. Forbidden is otherwise only a conntrack mark.
func (f *Frame) admitted() uint32 {
	if f.Marks.Untracked == tailscaleMark {
		return f.Marks.Forbidden
	}
	return f.Marks.Untracked
}

// Chain is a chain with its rules.
type Chain struct {
	Name  Name
	Rules []Rule
}

// Name identifies a chain. Each backend maps it to a chain name in the kernel.
type Name struct {
	Kind      Kind
	Interface string         // the endpoint's interface; empty for the chain that all interfaces share
	Policy    policy.ChainID // set if Kind is Policy
	Fan, Node string         // set if Kind is Fan: policy.Fan.ID and policy.FanNode.String
}

// Kind is the purpose of a chain.
type Kind uint8

// The kinds of chains.
const (
	// Base chains, which are attached to netfilter hooks. They have the priorities of the tables raw, mangle and
	// filter: raw runs before conntrack, and mangle runs before kube-proxy's DNAT.
	RawPrerouting Kind = iota + 1
	ManglePrerouting
	Input
	Forward
	Output
	RawOutput
	ManglePostrouting

	SourceCheck       // drops workload packets with a spoofed source; the backend generates it
	WorkloadIngress   // policies of the destination workload
	WorkloadEgress    // policies of the source workload
	WorkloadToHost    // packets from a workload to its host
	WorkloadToHostEnd // applies HostPolicy.EndpointToHost after WorkloadToHost
	WorkloadTunnels   // applies HostPolicy.PodTunnels before WorkloadEgress

	// Host endpoints.
	HostIngress
	HostEgress
	HostTranslated // egress of locally generated packets after DNAT
	HostForwardIn  // forwarded packets, before the workloads' policies
	HostForwardOut // forwarded packets, after the workloads' policies
	HostUntrackedIn
	HostUntrackedOut
	HostPreDNAT
	HostNoTrack // disables conntrack for incoming packets

	// kube-proxy's IPVS mode. IPVSInput and IPVSOutput are base chains.
	IPVSInput        // follows IPVS in the input hook
	IPVSOutput       // precedes Output
	IPVSDefer        // selects the packets to defer
	IPVSMarkWorkload // marks a workload's packet as deferred
	IPVSMarkHost     // marks another interface's packet as deferred
	IPVSLocal        // deferred packets to the host
	IPVSForward      // deferred packets that IPVS sends to a backend
	IPVSSender       // selects one of the next two
	IPVSFromWorkload // egress policies of the sender; Name.Interface is the class
	IPVSFromHost     // forward policies of the input interface; Name.Interface is the class
	IPVSDone         // removes the mark

	LinkMessages // policy.LinkMessages, rendered like a policy's chain
	Policy       // one policy in one direction
	Fan          // a node of the tree that selects policies by port (policy.Fan)
)

// Out reports whether chains of this kind are selected by the outgoing interface instead of the incoming one.
func (k Kind) Out() bool {
	switch k {
	case WorkloadIngress, HostEgress, HostTranslated, HostForwardOut, HostUntrackedOut:
		return true
	}
	return false
}

// Link matches packets by interface. It is an interface name, Workloads or Others. The empty Link matches all packets.
type Link string

// These values cannot collide with an interface name, because names contain no slash.
const (
	Workloads Link = "/workloads" // any workload interface
	Others    Link = "/others"    // any interface that is not a workload's
	// EgressLinks matches the links of egress addresses.
	EgressLinks Link = "/egress"
)

// State matches packets by conntrack state.
type State uint8

// The conntrack states.
const (
	AnyState    State = iota
	Established       // ESTABLISHED or RELATED
	New               // NEW
	Translated        // DNAT
	Invalid           // INVALID
)

// Rule is a backend-independent rule. A packet must match every field that is set. A backend may render it as several
// rules.
type Rule struct {
	In, Out          Link
	Forbidden        bool // the connection has the mark policy.Marks.Forbidden
	State            State
	Marked, Unmarked uint32        // mark bits that must be set; mark bits that must be clear
	Family           policy.Family // 0 matches all of Frame.Families
	Src, Dst         netip.Prefix
	Protocols        []uint8          // matches any of these protocols
	SrcPort, DstPort *model.PortRange // require exactly one protocol
	ICMPv6           []uint8          // matches any of these ICMPv6 types
	VNI              int              // requires the VXLAN port in DstPort; 0 matches any VNI
	// Address type matches: the source is local, the destination is local, the source is not local.
	FromLocal, ToLocal, NotFromLocal bool
	// ToPeer matches destinations in the Sources of Frame.Tunnels. It requires Family.
	ToPeer bool

	Clear, Set uint32 // mark bits to clear and set before Do
	Do         Action
	To         Name     // target chain of Jump, Goto, Apply and Dispatch
	Interfaces []string // for Dispatch: the interfaces that have a chain
	Comment    string
}

// Action is the action that a rule applies to matching packets.
type Action uint8

// The actions.
const (
	Next        Action = iota // continue with the next rule
	Accept                    // accept the packet and skip the rest of the base chain
	Drop                      // drop the packet
	Deny                      // drop the packet as denied by policy, and report it by NFLOG to felix/diagnostics/denied
	NFLOGStaged               // report by NFLOG that a staged policy may deny the packet, then continue
	Return                    // return to the calling chain
	Jump                      // call the chain To
	Goto                      // continue in the chain To, which returns to this chain's caller
	Apply                     // call the WorkloadIngress or WorkloadEgress chain from Frame.Apply
	Dispatch                  // continue in the chain of the packet's interface, if it has one
	Tracked                   // accept ESTABLISHED and RELATED packets, drop INVALID ones, otherwise continue
	Allow                     // set the Accept mark; must be the last rule of its chain
	NoTrack                   // disable conntrack, set the Untracked mark, and return
)
