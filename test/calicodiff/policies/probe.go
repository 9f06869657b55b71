package policies

import (
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// state is the relation of a probe to its connection.
type state string

const (
	opening   state = "new"       // the first packet
	midstream state = "midstream" // a TCP ACK without a connection, which conntrack takes for NEW
	stray     state = "stray"     // INVALID, or an ICMPv6 message that conntrack does not track
	reply     state = "reply"     // ESTABLISHED, if an earlier probe has passed and was tracked
	related   state = "error"     // an ICMP error about an earlier probe
)

// Probe is one packet.
type Probe struct {
	kerneltest.Shot
	state    state
	from, to place
	cause    int // the index of the earlier probe, for a reply or an error
}

func (p Probe) String() string {
	return fmt.Sprintf("%s %s > %s: %s", p.state, p.from.name, p.to.name, p.Packet)
}

func (p Probe) follows() bool  { return p.state == reply || p.state == related }
func (p Probe) loopback() bool { return p.In == "" && p.Out == "" }

// modelled reports whether the golden model and the tracer have a verdict for the probe.
func (p Probe) modelled() bool {
	return (p.state == opening || p.state == midstream) && !p.loopback()
}

const (
	firstProbes = 300

	flagFIN = 0x01
	flagSYN = 0x02
	flagACK = 0x10
)

// Probes returns the probes of a seed. Replies and errors come last.
func Probes(seed uint64) []Probe {
	g := newRandom(seed, streamProbes)
	var first, later []Probe
	used := map[connection]bool{}
	for len(first) < firstProbes {
		p, ok := g.probe()
		if hasPools(seed) {
			p = g.withTunnels(p)
		}
		if !ok || !claim(used, p.Packet, hasPools(seed)) {
			continue
		}
		if answer, ok := g.answer(p); ok && p.VNI == 0 { // VXLAN has no replies
			answer.cause = len(first)
			later = append(later, answer)
		}
		first = append(first, p)
	}
	return slices.Concat(first, later)
}

// connection is the tuple by which conntrack finds a connection, in one direction.
type connection struct {
	protocol uint8
	src, dst netip.AddrPort
}

// claim reports whether no earlier probe belongs to the packet's connection. With nat, all pods and the node
// count as one end, because they can get the same address and port.
func claim(used map[connection]bool, p trace.Packet, nat bool) bool {
	if p.Protocol == unix.IPPROTO_UDPLITE { // newer kernels track it by addresses alone
		p.SrcPort, p.DstPort = 0, 0
	}
	src, dst := netip.AddrPortFrom(p.Src, p.SrcPort), netip.AddrPortFrom(p.Dst, p.DstPort)
	tuples := []connection{{p.Protocol, src, dst}, {p.Protocol, dst, src}}
	if p.FirstDst.IsValid() {
		tuples = append(tuples, connection{p.Protocol, src, netip.AddrPortFrom(p.FirstDst, p.FirstDstPort)})
	}
	if nat && p.Out != "" && !isPodLink(p.Out) {
		tuples = append(tuples, connection{protocol: p.Protocol, dst: dst})
	}
	if nat && p.Out == "" && p.In != "" && !isPodLink(p.In) {
		tuples = append(tuples, connection{protocol: p.Protocol, dst: src})
	}
	if slices.ContainsFunc(tuples, func(c connection) bool { return used[c] }) {
		return false
	}
	for _, c := range tuples {
		used[c] = true
	}
	return true
}

// probe returns a packet that is the first of its connection. ok is false if the node cannot route it.
func (g random) probe() (p Probe, ok bool) {
	v6 := g.percent(40)
	p = Probe{state: opening, from: g.place(), to: g.place()}
	p.Protocol = pick[uint8](g, 6, 6, 6, 6, 6, 17, 17, 17, 17, 1, 1, 132, 136, 47)
	if g.percent(4) {
		p.Protocol = pick[uint8](g, unix.IPPROTO_IPIP, unix.IPPROTO_IGMP)
	}
	if trace.HasPorts(p.Protocol) {
		p.SrcPort = pick[uint16](g, 4000, 4000, 4001, 80, 81, 53, 22, 179)
		p.DstPort = pick[uint16](g, 80, 80, 80, 81, 81, 53, 53, 22, 82, 1030)
		if g.percent(8) {
			p.DstPort = pick[uint16](g, 179, 68, 3784, 4789, 4790, 1, 65535)
		}
	}
	switch {
	case p.Protocol == unix.IPPROTO_ICMP:
		g.icmp(&p, v6)
	case p.Protocol == unix.IPPROTO_TCP && g.percent(8):
		p.state = stray
		p.TCPFlags = flagFIN | flagACK
	case p.Protocol == unix.IPPROTO_TCP && g.percent(5):
		p.state = midstream
		p.TCPFlags = flagACK
	case (p.Protocol == unix.IPPROTO_TCP || p.Protocol == unix.IPPROTO_UDP) && g.percent(15):
		s := pick(g, services...)
		p.FirstDst, p.FirstDstPort = inFamily(s.addr, v6), s.port
		p.to, p.DstPort = s.backend, s.backendPort
	}
	p.Src, p.In = inFamily(p.from.addr, v6), p.from.link
	p.Dst, p.Out = inFamily(p.to.addr, v6), p.to.link
	if p.loopback() {
		return p, p.Src != p.Dst && g.percent(30)
	}
	return p, p.In != p.Out
}

func (g random) place() place {
	return pick(g, pick(g, localPods, localPods, nodeAddresses, outside, outside)...)
}

func (g random) icmp(p *Probe, v6 bool) {
	p.ICMPType = pick[uint8](g, 8, 8, 13)
	others := []uint8{0, 3, 11}
	if v6 {
		p.Protocol = unix.IPPROTO_ICMPV6
		p.ICMPType = pick[uint8](g, 128, 128, 139)
		others = []uint8{129, 1, 2, 3, 131, 133, 134, 135, 136, 143}
	}
	p.ICMPCode = pick[uint8](g, 0, 0, 1)
	if g.percent(30) {
		p.state = stray
		p.ICMPType = pick(g, others...)
		p.ICMPCode = pick[uint8](g, 0, 4)
	}
}

// answer returns a reply to the probe, or an ICMP error about it.
func (g random) answer(p Probe) (out Probe, ok bool) {
	if p.state != opening || p.loopback() || !g.percent(35) {
		return out, false
	}
	out = Probe{state: reply, from: p.to, to: p.from}
	out.Packet = trace.Packet{Protocol: p.Protocol, Src: p.Dst, Dst: p.Src, SrcPort: p.DstPort, DstPort: p.SrcPort, In: p.Out, Out: p.In}
	switch {
	case p.Protocol == unix.IPPROTO_UDP && g.percent(35):
		out.state = related
		out.Quoted = &p.Packet
		out.SrcPort, out.DstPort = 0, 0
		out.Protocol, out.ICMPType, out.ICMPCode = unix.IPPROTO_ICMP, 3, 3
		if p.Src.Is6() {
			out.Protocol, out.ICMPType, out.ICMPCode = unix.IPPROTO_ICMPV6, 1, 4
		}
	case p.Protocol == unix.IPPROTO_TCP:
		out.TCPFlags = flagSYN | flagACK
	case p.ICMPType == 128:
		out.ICMPType, out.ICMPCode = 129, p.ICMPCode
	case p.ICMPType == 8:
		out.ICMPCode = p.ICMPCode
	case p.Protocol != unix.IPPROTO_UDP:
		return out, false
	}
	return out, true
}
