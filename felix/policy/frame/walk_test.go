package frame

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// packet is a test packet with its conntrack state.
type packet struct {
	in, out         string // interfaces; empty means the host itself
	six             bool
	protocol        uint8
	srcPort, port   uint16
	icmp            uint8 // ICMPv6 type
	peer            string
	vni             int
	state           State // AnyState means INVALID
	forbidden       bool
	mark            uint32
	relayed         bool // sent by the host with a non-local source, as IPVS does
	translatedLater bool // routed to eth9 in the output hook, and rerouted to out by DNAT
}

// node simulates how the kernel evaluates a frame's rules. Each policy chain is reduced to a fixed action.
type node struct {
	t       *testing.T
	f       *Frame
	chains  map[Name][]Rule
	decides map[string]policy.Action // action of each policy, by name
	mark    uint32
	tracked bool
	called  []string // evaluated policies, in order
}

func newNode(t *testing.T, f *Frame, endpoints []policy.Endpoint, decides map[string]policy.Action) *node {
	n := &node{t: t, f: f, chains: map[Name][]Rule{}, decides: decides}
	var hosts []policy.Endpoint
	for i := range endpoints {
		ep := &endpoints[i]
		if ep.ID.Kind != model.EndpointWorkload {
			hosts = append(hosts, *ep)
			continue
		}
		n.chains[Name{Kind: WorkloadIngress, Interface: ep.Interface}] = f.Workload(&ep.Ingress)
		n.chains[Name{Kind: WorkloadEgress, Interface: ep.Interface}] = f.Workload(&ep.Egress)
	}
	for _, c := range slices.Concat(f.Base(FeaturesOf(hosts)), f.Hosts(hosts), []Chain{f.ToHost(), f.Apply(WorkloadIngress), f.Apply(WorkloadEgress)}) {
		if _, twice := n.chains[c.Name]; twice {
			t.Fatalf("chain %+v is defined twice", c.Name)
		}
		n.chains[c.Name] = c.Rules
	}
	return n
}

// passes runs the packet through its netfilter hooks, and reports whether it is accepted.
func (n *node) passes(p packet) bool {
	n.mark, n.tracked, n.called = p.mark, true, nil
	var hooks []Kind
	switch {
	case p.in != "" && p.out != "":
		hooks = []Kind{RawPrerouting, ManglePrerouting, Forward, ManglePostrouting}
	case p.in != "":
		hooks = []Kind{RawPrerouting, ManglePrerouting, Input}
	default:
		hooks = []Kind{RawOutput, Output, ManglePostrouting}
	}
	for _, k := range hooks {
		at := p
		if p.translatedLater && k != ManglePostrouting {
			at.out = "eth9"
		}
		if n.run(shared(k), &at) == Drop {
			return false
		}
	}
	return true
}

// run evaluates one chain. It returns Accept, Drop, or Return if the chain has no verdict.
func (n *node) run(name Name, p *packet) Action {
	switch name.Kind {
	case SourceCheck:
		return Return
	case LinkMessages:
		if p.icmp == 135 || p.icmp == 2 {
			n.mark |= n.f.Marks.Accept
		}
		return Return
	case Policy:
		n.called = append(n.called, name.Policy.Policy.Name)
		switch n.decides[name.Policy.Policy.Name] {
		case policy.Allow:
			n.mark |= n.f.Marks.Accept
		case policy.Pass:
			n.mark |= n.f.Marks.Pass
		case policy.Deny:
			return Drop
		}
		return Return
	}
	for i := range n.chains[name] {
		r := &n.chains[name][i]
		if !n.matches(r, p) {
			continue
		}
		n.mark = n.mark&^r.Clear | r.Set
		link := p.in
		if r.To.Kind.Out() {
			link = p.out
		}
		end := Next
		switch r.Do {
		case Accept, Drop, Return:
			return r.Do
		case Deny:
			return Drop
		case Goto:
			return n.run(r.To, p)
		case Jump, Apply:
			end = n.run(r.To, p)
		case Dispatch:
			if to := (Name{Kind: r.To.Kind, Interface: link}); r.To.Kind == WorkloadIngress || r.To.Kind == WorkloadEgress {
				end = n.run(to, p)
			} else if slices.Contains(r.Interfaces, link) {
				return n.run(to, p)
			}
		case Tracked:
			switch p.state {
			case Established:
				return Accept
			case AnyState:
				return Drop
			}
		case Allow:
			n.mark |= n.f.Marks.Accept
		case NoTrack:
			n.mark |= n.f.Marks.Untracked
			n.tracked = false
			return Return
		}
		if end == Accept || end == Drop {
			return end
		}
	}
	return Return
}

func (n *node) matches(r *Rule, p *packet) bool {
	link := func(want Link, name string) bool {
		workload := len(name) > 4 && name[:4] == "cali"
		return want == "" || want == Workloads && workload || want == Others && !workload || string(want) == name
	}
	port := func(want *model.PortRange, port uint16) bool {
		return want == nil || want.First <= port && port <= want.Last
	}
	family := policy.IPv4
	if p.six {
		family = policy.IPv6
	}
	from := func(net netip.Prefix) bool {
		return !net.IsValid() || p.peer != "" && net.Contains(netip.MustParseAddr(p.peer))
	}
	state := p.state
	if state == AnyState && n.tracked {
		state = Invalid
	}
	if r.State == Translated && p.translatedLater {
		state = Translated
	}
	return link(r.In, p.in) && link(r.Out, p.out) && (!r.Forbidden || p.forbidden) && (r.State == AnyState || r.State == state) &&
		(r.Marked == 0 || n.mark&r.Marked != 0) && n.mark&r.Unmarked == 0 && (r.Family == 0 || r.Family == family) && from(r.Src) && from(r.Dst) &&
		(r.Protocols == nil || slices.Contains(r.Protocols, p.protocol)) && port(r.SrcPort, p.srcPort) && port(r.DstPort, p.port) &&
		(r.ICMPv6 == nil || slices.Contains(r.ICMPv6, p.icmp)) && (r.VNI == 0 || r.VNI == p.vni) &&
		(!r.FromLocal || p.in == "" && !p.relayed) && (!r.ToLocal || p.out == "") && (!r.NotFromLocal || p.in != "" || p.relayed)
}
