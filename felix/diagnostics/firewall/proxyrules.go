package firewall

import (
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// kubeProxyTable is kube-proxy's table in nftables mode.
const kubeProxyTable = "kube-proxy"

// addKubeProxy adds the chains of kube-proxy's nftables tables. A packet visits few of the thousands of chains, so
// their rules are read on first use.
func (r *Rules) addKubeProxy(all []nft.Chain) {
	sets := map[nft.Table]map[string]nft.Set{}
	for _, listed := range all {
		if listed.Table.Name != kubeProxyTable {
			continue
		}
		c, t := newChain(listed), listed.Table
		c.load = func() error {
			return nft.With(func(conn *nft.Conn) error {
				if sets[t] == nil {
					found, err := conn.Sets(t)
					if err != nil {
						return err
					}
					sets[t] = found
				}
				c.rules = nil
				return decodeRules(conn, t, c.Name, sets[t], map[string]*chain{c.Name: c})
			})
		}
		r.chains[c.sibling(c.Name)] = c
		switch c.Type {
		case "filter":
			r.bases = append(r.bases, c)
		case "nat":
			r.proxyNAT = append(r.proxyNAT, c)
		}
	}
}

// isServiceChain reports whether kube-proxy uses an iptables chain to select an endpoint or to translate to it.
func isServiceChain(name string) bool {
	return slices.ContainsFunc([]string{"KUBE-SVC-", "KUBE-SVL-", "KUBE-SEP-"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

// Refusal is the reason why kube-proxy drops or rejects a packet. The zero value means that it does not.
type Refusal uint8

// The refusals.
const (
	NoEndpoints      Refusal = iota + 1
	NoLocalEndpoints         // the traffic policy is Local
	SourceRanges             // the source is outside of loadBalancerSourceRanges
	NoSuchPort
	NoSuchService
)

// refusalOf returns the meaning of the verdict drop or reject in a chain (pkg/proxy/*/proxier.go of Kubernetes).
func refusalOf(c *chain, verdict string) Refusal {
	if c.program == "" && c.Table != kubeProxyTable {
		return 0
	}
	rejects := verdict == "reject"
	switch c.Name {
	case "KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "service-endpoints-check", "nodeport-endpoints-check", "reject-chain":
		return map[bool]Refusal{true: NoEndpoints, false: NoLocalEndpoints}[rejects]
	case "KUBE-PROXY-FIREWALL", "KUBE-SOURCE-RANGES-FIREWALL":
		return SourceRanges
	case "KUBE-IPVS-FILTER", "cluster-ips-check":
		return map[bool]Refusal{true: NoSuchPort, false: NoSuchService}[rejects]
	}
	if c.Table == kubeProxyTable && strings.HasPrefix(c.Name, "firewall-") {
		return SourceRanges
	}
	return 0
}
