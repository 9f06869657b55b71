package felix

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/diag/firewall"
	"github.com/causeway-net/causeway/felix/nftables"
	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// firewallProbe is a sample packet that the host's firewall must pass. Unlike those of felix/diag it has real addresses
// and links, because firewalld's zones depend on them.
type firewallProbe struct {
	trace.Packet
	what       string
	returnLink string       // of the route to the source; empty if unknown
	exempt     bool         // it has model.ExemptMark
	noTrack    string       // names the rules that exempt it from conntrack
	stray      *strayPacket // nil for the first packet of a connection
}

// evaluate returns the chains that drop or may drop the probe.
func (p *firewallProbe) evaluate(rules firewall.Rules) []firewall.Finding {
	rules.ReturnInterface = p.returnLink
	rules.Exempt = p.exempt
	rules.NoTrack = p.noTrack
	if p.stray != nil {
		return p.stray.evaluate(rules, p.Packet)
	}
	return rules.Evaluate(p.Packet)
}

// firewallView is the input of the probes of one family.
type firewallView struct {
	snap         *model.Snapshot
	self, uplink string
	family       int // 0 for IPv4, 1 for IPv6
	guard        model.EncapGuard
}

// samplePort is the TCP port of the probes that stand for any connection.
const samplePort = 443

// podAddress returns an address in a block of this node or of another one, or the zero Addr.
func (v firewallView) podAddress(local bool) netip.Addr {
	for _, b := range v.snap.Blocks {
		if b.CIDR.Addr().Is6() == (v.family == 1) && b.Node != "" && (b.Node == v.self) == local && !b.CIDR.IsSingleIP() {
			return b.CIDR.Addr()
		}
	}
	return netip.Addr{}
}

// fromNode returns the probe of a tunnel's packet from another node, or nothing if there is no such node.
func (v firewallView) fromNode(protocol uint8, port int, what string) []firewallProbe {
	self, v6 := v.snap.Node(v.self), v.family == 1
	other := slices.IndexFunc(v.snap.Nodes, func(n model.Node) bool { return n.Name != v.self && n.Address(v6).IsValid() })
	if self == nil || !self.Address(v6).IsValid() || other < 0 {
		return nil
	}
	p := trace.Packet{Src: v.snap.Nodes[other].Address(v6), Dst: self.Address(v6), In: v.uplink, Protocol: protocol, DstPort: uint16(port)}
	return []firewallProbe{{Packet: p, what: what + " of other nodes", returnLink: v.uplink}}
}

// podProbes returns the probes of the traffic between pods.
func (v firewallView) podProbes() (out []firewallProbe) {
	if local := v.podAddress(true); local.IsValid() {
		const link = model.WorkloadPrefix + "0"
		remote := cmp.Or(v.podAddress(false), local.Next())
		for _, p := range []trace.Packet{{Src: local, Dst: remote, In: link, Out: v.uplink}, {Src: remote, Dst: local, In: v.uplink, Out: link}} {
			p.Protocol, p.DstPort = model.ProtocolTCP, samplePort
			out = append(out, firewallProbe{Packet: p, what: "new connections of pods", returnLink: p.In})
		}
	}
	if v.guard.IPIP {
		out = append(out, v.fromNode(unix.IPPROTO_IPIP, 0, "IPIP")...)
	}
	if v.guard.VXLANPort != 0 {
		out = append(out, v.fromNode(model.ProtocolUDP, int(v.guard.VXLANPort), "VXLAN")...)
	}
	return out
}

// featureProbes returns the probes of WireGuard and of egress addresses.
func (v firewallView) featureProbes() (out []firewallProbe) {
	wg := v.snap.Felix.WireGuard.Device(v.family)
	if wg.Enabled {
		out = v.fromNode(model.ProtocolUDP, wg.Port, fmt.Sprintf("WireGuard (UDP port %d)", wg.Port))
	}
	inFamily := func(a model.EgressAddress) bool { return a.Addr.Is6() == (v.family == 1) }
	if !v.snap.Felix.Egress.Enabled() || !slices.ContainsFunc(v.snap.Egress, inFamily) {
		return out
	}
	if port := v.snap.Felix.Egress.Defaulted().Port; !wg.Enabled { // otherwise it arrives inside WireGuard
		for _, p := range v.fromNode(model.ProtocolUDP, port, fmt.Sprintf("the egress tunnel (UDP port %d)", port)) {
			p.exempt = true
			out = append(out, p)
		}
	}
	client := cmp.Or(v.podAddress(false), v.podAddress(true))
	if client.IsValid() && slices.ContainsFunc(v.snap.Egress, func(a model.EgressAddress) bool { return inFamily(a) && slices.Contains(a.Holders, v.self) }) {
		anywhere := [2]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}[v.family]
		aliases := model.EgressAliases[v.family]
		for _, source := range []netip.Addr{client, aliases.Addr().Next()} { // protocols without ports keep the pod's address
			out = append(out, firewallProbe{
				Packet: trace.Packet{Src: source, Dst: anywhere, In: model.EgressDevice, Out: v.uplink, Protocol: model.ProtocolTCP, DstPort: samplePort},
				what: fmt.Sprintf("the packets of egress clients; allow them from egress.cali*, or from the pools and %s, "+
					"without a reverse path check (firewalld: IPv6_rpfilter=no)", aliases),
				returnLink: v.uplink,
			})
		}
	}
	return out
}

// balancerProbes returns the probes of the balancer's tunnel, and of a connection that arrives through it.
func (v firewallView) balancerProbes() (out []firewallProbe) {
	config := &v.snap.BGP.Balancer
	i := slices.IndexFunc(config.Ranges, func(p netip.Prefix) bool { return model.FamilyIndex(p.Addr().Is6()) == v.family })
	if i < 0 {
		return nil
	}
	if !v.snap.Felix.WireGuard.Device(v.family).Enabled { // otherwise it arrives inside WireGuard
		for _, p := range v.fromNode(model.ProtocolUDP, config.Port, fmt.Sprintf("the balancer's tunnel (UDP port %d)", config.Port)) {
			p.exempt = true
			p.noTrack = "the balancer"
			out = append(out, p)
		}
	}
	pod := v.podAddress(true)
	if !pod.IsValid() {
		return out
	}
	anywhere := [2]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}[v.family]
	return append(out, firewallProbe{
		Packet: trace.Packet{
			Src: anywhere, Dst: pod, In: model.BalancerDevice, Out: model.WorkloadPrefix + "0", Protocol: model.ProtocolTCP, DstPort: samplePort,
			FirstDst: config.Ranges[i].Addr(), FirstDstPort: samplePort,
		},
		what:       "balanced connections; allow forwarding from " + model.BalancerDevice + ", without a reverse path check (firewalld: IPv6_rpfilter=no)",
		returnLink: v.uplink,
	})
}

// hostFirewall finds the rules of the host's firewall that drop a probe. It reads no rules unless the host has firewalld,
// a machine migrates, or WireGuard, egress addresses or the balancer are enabled.
type hostFirewall struct{ cache firewall.Cache[[]string] }

var firewalldTable = nft.Table{Family: nft.INet, Name: "firewalld"}

func (f *hostFirewall) warnings(snap *model.Snapshot, self string, uplinks []string, guards [2]model.EncapGuard) []string {
	return f.cache.Get(func() (out []string) {
		firewalld, _ := firewalldTable.Exists() // felix/diag reports rules that cannot be read
		for family, guard := range guards {
			v := firewallView{snap, self, append(slices.Clip(uplinks), "*")[0], family, guard}
			probes := slices.Concat(v.featureProbes(), v.balancerProbes(), v.strayProbes(), v.transferProbes())
			if firewalld {
				probes = append(v.podProbes(), probes...)
			}
			out = union(out, droppedProbes(probes, family == 1))
		}
		return out
	})
}

// union appends the texts that a lacks.
func union(a, b []string) []string {
	for _, text := range b {
		if !slices.Contains(a, text) {
			a = append(a, text)
		}
	}
	return a
}

func droppedProbes(probes []firewallProbe, v6 bool) (out []string) {
	if len(probes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	rules, err := firewall.ReadAllHooks(ctx, v6, append(owned.Names(), nftables.TableName)...)
	if err != nil {
		return []string{"the host's firewall: cannot read its rules: " + err.Error()}
	}
	for _, p := range probes {
		for _, found := range p.evaluate(*rules) {
			if found.Drops {
				out = union(out, []string{"the host's firewall: " + found.Where + " drops " + p.what})
			}
		}
	}
	return out
}
