package policies

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/internal/model"
)

// This file has the differences of docs/reference/compatibility.md that no object can express. Each demands the
// documented verdict. The verdict is unknown only where it depends on policies that Calico has not evaluated.

// expectation derives Causeway's verdicts from Calico's.
type expectation struct {
	*Cluster
	probes []Probe
	calico Verdicts
	want   []byte
}

// expected returns the verdicts that Causeway must have for the translated objects.
func (c *Cluster) expected(probes []Probe, calico Verdicts) Verdicts {
	e := expectation{Cluster: c, probes: probes, calico: calico}
	for i, p := range probes {
		e.want = append(e.want, e.verdict(p, calico[i]))
	}
	return Verdicts(e.want)
}

func (e *expectation) verdict(p Probe, calico byte) byte {
	fromPodToHost := isPodLink(p.In) && p.Out == ""
	switch {
	case fromPodToHost && isICMPv6(p, routerAdvertisement):
		return dropped
	case fromPodToHost && isICMPv6(p, podLinkMessages...):
		return passed
	case p.loopback() && isTunnel(&e.guards[family(p)], p):
		return dropped // a node is not its own peer
	case p.follows() && e.causeDiffers(p):
		return unknown
	case e.reports(meaning.LinkMessages) && e.exempt(p) && staysAtHost(p):
		return passed
	case e.reports(meaning.LinkMessages) && e.exempt(p) && e.meetsEarlyPolicy(p.In):
		return unknown // it skips that policy, and meets the later ones
	case e.reports(meaning.LinkMessages) && calico == dropped && p.loopback() && e.bfdExemptOneWay(p):
		return unknown // it skips either the egress or the ingress policy
	case e.reports(meaning.Loopback) && p.loopback() && e.skipsPreDNATOnLoopback():
		return unknown
	case e.reports(meaning.InvalidAtPods) && calico != dropped && meetsPodPolicy(p) && e.invalid(p):
		return dropped
	}
	return calico
}

// reports is true if `takeover check` reports the difference for this set.
func (e *expectation) reports(d meaning.Difference) bool {
	return slices.ContainsFunc(e.findings, func(f meaning.Finding) bool { return f.Difference == d })
}

// causeDiffers reports whether conntrack can have another entry than in Calico for the connection of a reply or error.
func (e *expectation) causeDiffers(p Probe) bool {
	cause := e.probes[p.cause]
	skipsUntracked := e.exempt(cause) && (e.meetsUntrackedPolicy(cause.In) || e.meetsUntrackedPolicy(cause.Out))
	return e.want[p.cause] != e.calico[p.cause] || skipsUntracked
}

// staysAtHost reports whether the packet begins or ends at the host, and meets no pod's policy.
func staysAtHost(p Probe) bool { return p.In == "" || p.Out == "" && !isPodLink(p.In) }

func meetsPodPolicy(p Probe) bool { return isPodLink(p.In) || isPodLink(p.Out) && p.In != "" }

// invalid reports whether conntrack classifies the packet as INVALID.
func (e *expectation) invalid(p Probe) bool {
	if e.untracked(p) {
		return false
	}
	if !p.follows() {
		return p.state == stray && !isICMPv6(p, untrackedByKernel...)
	}
	if p.Protocol == unix.IPPROTO_UDP {
		return false // it opens a connection
	}
	// A reply is sent to the original source, so it does not belong to a connection with source NAT.
	return e.calico[p.cause] != passed || e.untracked(e.probes[p.cause])
}

// untracked reports whether a doNotTrack policy allows the packet.
func (e *expectation) untracked(p Probe) bool { return e.trial.World.Verdict(p.Packet).Untracked }

func (e *expectation) endpoint(link string) policy.Endpoint { return e.trial.Program.Endpoints[link] }

func (e *expectation) meetsUntrackedPolicy(link string) bool {
	host := e.endpoint(link)
	return len(host.UntrackedIngress.Tiers)+len(host.UntrackedEgress.Tiers) > 0
}

// meetsEarlyPolicy reports whether a doNotTrack or preDNAT policy applies to packets from a link.
func (e *expectation) meetsEarlyPolicy(link string) bool {
	host := e.endpoint(link)
	return len(host.UntrackedIngress.Tiers)+len(host.PreDNAT.Tiers)+len(e.endpoint(model.AllInterfaces).PreDNAT.Tiers) > 0
}

// skipsPreDNATOnLoopback reports whether the set's own HostEndpoint for lo leaves its packets to the preDNAT policies
// of "*", which Causeway does not apply there.
func (e *expectation) skipsPreDNATOnLoopback() bool {
	return len(e.endpoint("lo").PreDNAT.Tiers) == 0 && len(e.endpoint(model.AllInterfaces).PreDNAT.Tiers) > 0
}

// exempt reports whether the packet skips the policies of host endpoints only in Causeway.
func (e *expectation) exempt(p Probe) bool {
	if !isBFD(p) {
		return linkMessage(p)
	}
	in, out := e.failsafeBGP(p)
	switch {
	case p.loopback():
		return in && out
	case p.In == "":
		return out
	}
	return in
}

func (e *expectation) bfdExemptOneWay(p Probe) bool {
	in, out := e.failsafeBGP(p)
	return isBFD(p) && in != out
}

func isBFD(p Probe) bool { return p.Protocol == unix.IPPROTO_UDP && p.DstPort == bfdPort }

// failsafeBGP reports whether BGP is a failsafe port from the packet's source, and towards its destination.
func (e *expectation) failsafeBGP(p Probe) (in, out bool) {
	host := e.trial.World.Host
	return opensBGP(host.FailsafeIn, p.Src), opensBGP(host.FailsafeOut, p.Dst)
}

func opensBGP(failsafe []model.FailsafePort, peer netip.Addr) bool {
	return slices.ContainsFunc(failsafe, func(f model.FailsafePort) bool {
		return f.Protocol == unix.IPPROTO_TCP && f.Port == bgpPort && (!f.Net.IsValid() || f.Net.Contains(peer))
	})
}

const (
	bgpPort             = 179
	bfdPort             = 3784
	routerAdvertisement = 134
)

// ICMPv6 types of the probes.
var (
	// podLinkMessages always reach a pod's node: MLD reports, router solicitation and neighbour discovery.
	podLinkMessages   = []uint8{131, 133, 135, 136, 143}
	untrackedByKernel = append([]uint8{routerAdvertisement}, podLinkMessages...)
)

func isICMPv6(p Probe, types ...uint8) bool {
	return p.Protocol == unix.IPPROTO_ICMPV6 && slices.Contains(types, p.ICMPType)
}

// linkMessage reports whether the probe is one of the messages in RFC 4890, section 4.4.1, or of their IPv4 counterparts.
func linkMessage(p Probe) bool {
	switch p.Protocol {
	case unix.IPPROTO_IGMP:
		return p.Src.Is4()
	case unix.IPPROTO_ICMP:
		return p.ICMPType == 3 && p.ICMPCode == 4
	}
	return isICMPv6(p, 3) && p.ICMPCode == 0 || isICMPv6(p, 1, 2) || isICMPv6(p, untrackedByKernel...)
}
