package firewall

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// maxServiceChains limits the chains of Services that ClusterCIDR reads in one table. Nearly each has the rule.
const maxServiceChains = 8

// ClusterCIDR returns the range outside of which kube-proxy masquerades the clients of cluster IPs, from its rules for
// one IP family. It is the zero Prefix if kube-proxy does not run, has no Service with endpoints, or does not recognize
// pods by their addresses.
func ClusterCIDR(ctx context.Context, v6 bool) (cidr netip.Prefix, err error) {
	family := map[bool]iptables.Family{false: iptables.IPv4, true: iptables.IPv6}[v6]
	// iptables-nft is read through netlink too, because iptables-save takes seconds with thousands of Services.
	err = nft.With(func(conn *nft.Conn) error {
		cidr, err = nftClusterCIDR(conn, map[bool]nft.Family{false: nft.IP, true: nft.IP6}[v6])
		return err
	})
	if err != nil && !nft.Unsupported(err) {
		return cidr, fmt.Errorf("read kube-proxy's rules: %w", err)
	}
	if cidr.IsValid() {
		return cidr, nil
	}
	saved, err := iptables.Saved(ctx, family, iptables.Legacy, iptables.NAT)
	cache := optionCache{}
	for name, c := range saved {
		for i := 0; testsClusterCIDR(name) && i < len(c.Rules); i++ {
			if cidr = clusterCIDROf(cache.translate(familyName(family), name, c.Rules[i])); cidr.IsValid() {
				return cidr, nil
			}
		}
	}
	return cidr, err
}

func nftClusterCIDR(conn *nft.Conn, family nft.Family) (none netip.Prefix, err error) {
	all, err := conn.Chains(family)
	if err != nil {
		return none, err
	}
	read := map[nft.Table]int{}
	for _, listed := range all {
		t, shared := listed.Table, listed.Name == "KUBE-SERVICES" || listed.Name == "services"
		if t.Name != "nat" && t.Name != kubeProxyTable || !testsClusterCIDR(listed.Name) || !shared && read[t] >= maxServiceChains {
			continue
		}
		read[t]++
		c := newChain(listed)
		if err := decodeRules(conn, t, c.Name, nil, map[string]*chain{c.Name: c}); err != nil {
			return none, err
		}
		for _, rule := range c.rules {
			if cidr := clusterCIDROf(rule); cidr.IsValid() {
				return cidr, nil
			}
		}
	}
	return none, nil
}

// testsClusterCIDR reports whether kube-proxy puts the rule of clusterCIDROf in a chain: that of each Service, or in
// mode IPVS and in newer versions of mode nftables the common one (pkg/proxy/*/proxier.go of Kubernetes).
func testsClusterCIDR(chain string) bool {
	return chain == "KUBE-SERVICES" || chain == "services" || strings.HasPrefix(chain, "KUBE-SVC-") || strings.HasPrefix(chain, "KUBE-SVL-") ||
		!strings.HasSuffix(chain, "-check") && (strings.HasPrefix(chain, "service-") || strings.HasPrefix(chain, "local-"))
}

// clusterCIDROf returns CIDR if the rule is "source not in CIDR: mark for masquerading", and otherwise the zero Prefix.
func clusterCIDROf(rule []statement) (cidr netip.Prefix) {
	masquerades := slices.ContainsFunc(rule, func(s statement) bool {
		var to struct{ Target string }
		_ = json.Unmarshal(s["jump"], &to) // any other statement leaves the target empty
		return s["set mark"] != nil || to.Target == "KUBE-MARK-MASQ" || to.Target == "mark-for-masquerade"
	})
	for i := 0; masquerades && i < len(rule); i++ {
		var m struct {
			Op    string
			Left  struct{ Payload struct{ Field string } }
			Right struct {
				Prefix struct{ Addr, Len string }
				Range  [2]netip.Addr
			}
		}
		if json.Unmarshal(rule[i]["match"], &m) != nil || m.Op != "!=" || m.Left.Payload.Field != "saddr" {
			continue
		}
		if p, err := netip.ParsePrefix(m.Right.Prefix.Addr + "/" + m.Right.Prefix.Len); err == nil {
			return p
		}
		for bits := m.Right.Range[0].BitLen(); bits > 0; bits-- {
			if p := netip.PrefixFrom(m.Right.Range[0], bits); p.Contains(m.Right.Range[1]) {
				return p
			}
		}
	}
	return cidr
}
