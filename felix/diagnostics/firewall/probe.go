package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Probe is a sample packet for a kind of traffic that the host must allow. Fields that vary within that traffic are
// left unspecified.
type Probe struct {
	trace.Packet
	What string // "new connections of pods"
	// Proxied is set if kube-proxy has translated and masqueraded the packet. A host without kube-proxy has no such packet.
	Proxied bool
}

// Checker checks the host's firewall and caches the results, for callers that poll.
type Checker struct {
	// IgnoredTables lists the nftables tables to skip. Optional.
	IgnoredTables []string

	drops Cache[[]string]
	cidrs Cache[[]netip.Prefix]
}

// Drops returns a message for each chain that certainly drops one of the probes.
func (w *Checker) Drops(ctx context.Context, probes ...Probe) []string {
	return w.drops.Get(func() (out []string) {
		rules, err := Read(ctx, w.IgnoredTables...)
		if err != nil {
			return []string{fmt.Sprintf("cannot read its rules: %v", err)}
		}
		for _, p := range probes {
			if p.Proxied && !rules.hasKubeProxy() {
				continue
			}
			rules.Masqueraded = p.Proxied
			for _, f := range rules.Evaluate(p.Packet) {
				if text := f.Where + " drops " + p.What; f.Drops && !slices.Contains(out, text) {
					out = append(out, text)
				}
			}
		}
		return out
	})
}

// hasKubeProxy reports whether the host has kube-proxy's rules, in nftables or in iptables.
func (r *Rules) hasKubeProxy() bool {
	for _, c := range r.chains {
		if c.Name == "KUBE-FORWARD" {
			return true
		}
	}
	return r.tables[[2]string{"ip", kubeProxyTable}] || r.tables[[2]string{"ip6", kubeProxyTable}]
}

// ClusterCIDRs returns the result of ClusterCIDR for each IP family that has one.
func (w *Checker) ClusterCIDRs(ctx context.Context) []netip.Prefix {
	return w.cidrs.Get(func() (out []netip.Prefix) {
		for _, v6 := range []bool{false, true} {
			if cidr, _ := ClusterCIDR(ctx, v6); cidr.IsValid() { // Drops reports rules that cannot be read
				out = append(out, cidr)
			}
		}
		return out
	})
}
