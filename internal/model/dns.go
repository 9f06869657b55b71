package model

import (
	"net/netip"
	"slices"
	"time"
)

// DNS holds the fields of a FelixConfiguration for policies with DNS names.
type DNS struct {
	// ExtraTTL is added to the lifetime of each learned address (dnsExtraTTL).
	ExtraTTL time.Duration `json:"ExtraTTL,omitempty"`
	// CacheEpoch is dnsCacheEpoch. A change ends the lifetime of all learned addresses.
	CacheEpoch int `json:"CacheEpoch,omitempty"`
	// AllPods learns the names of all pods, for flow records (flowLogsDestDomainsByClient). It is never set without them.
	AllPods bool `json:"AllPods,omitempty"`
}

// DNSServers is dnsTrustedServers, with each Service replaced by its cluster IPs.
type DNSServers struct {
	// Trusted is sorted.
	Trusted []netip.AddrPort `json:"Trusted,omitempty"`
	// NodeLocal servers are trusted only if the node itself sends the answer.
	NodeLocal []netip.AddrPort `json:"NodeLocal,omitempty"`
	// Pending is set until the Services were read. The kernel keeps its servers meanwhile (I4).
	Pending bool `json:"Pending,omitempty"`
}

// HasDomains reports whether a rule of the policy has DNS names.
func (p *Policy) HasDomains() bool {
	for i := range p.Egress {
		if len(p.Egress[i].Destination.Domains) > 0 {
			return true
		}
	}
	return false
}

// AllNetworks returns 0.0.0.0/0 and ::/0. A rule with these NotNets matches nothing.
func AllNetworks() []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
}

// guardDomains prepares a policy for storage. Earlier releases ignore the key Domains, and would allow every address.
// Each rule with that key therefore gets AllNetworks at the start of its NotNets.
func (p *Policy) guardDomains() {
	if !p.HasDomains() {
		return
	}
	p.Egress = slices.Clone(p.Egress)
	for i := range p.Egress {
		if dst := &p.Egress[i].Destination; len(dst.Domains) > 0 {
			dst.NotNets = append(AllNetworks(), dst.NotNets...)
		}
	}
}

// unguardDomains reverses guardDomains.
func (p *Policy) unguardDomains() {
	guard := AllNetworks()
	for i := range p.Egress {
		if dst := &p.Egress[i].Destination; len(dst.Domains) > 0 && slices.Equal(dst.NotNets[:min(len(dst.NotNets), len(guard))], guard) {
			dst.NotNets = slices.Concat(dst.NotNets[len(guard):]) // nil if none is left
		}
	}
}
