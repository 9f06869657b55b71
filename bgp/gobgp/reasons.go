package gobgp

import (
	"fmt"
	"regexp"
	"strings"
)

// reasons holds the explanation of each built-in statement, for the import (false) and the export (true) policy.
// statement is matched as a prefix of the statement's name, after the policy's name is removed.
var reasons = map[bool][]struct{ statement, why string }{
	false: {
		{"unusable-next-hop", "the next hop is an address of this node, or is unspecified, loopback, link-local or multicast"},
		{"loop", "the AS path is the reserved AS 4294967295"},
		{"own-", "the prefix is an address of this node, which is never accepted from a peer"},
		{"inside-", "the prefix is inside an IPPool or another range that nodes re-advertise"},
		{"toward-", "the prefix covers node addresses"},
		{"pods", "a route from a pod is rejected unless a BGPFilter of its BGPPeer accepts it"},
		{"nodes", "other nodes may advertise only routes to pods and Services, and routes to nodes with a BGPPeer's router as next hop"},
	},
	true: {
		{"no-transit", "routes from an eBGP peer are not re-advertised to eBGP peers (no transit) unless a BGPFilter accepts them"},
		{"no-advertise", "the route has the community NO_ADVERTISE"},
		{"no-export", "the route has the community NO_EXPORT or NO_EXPORT_SUBCONFED"},
		{"pool-unexported", "the prefix is inside an IPPool with disableBGPExport"},
		{"outside-", "learned routes are re-advertised only if they lead to pods, Services or nodes on other subnets, unless a BGPFilter accepts them"},
		{"not-a-node-", "learned routes outside the IPPools, Service ranges and pass-on-routes are re-advertised only to nodes, unless a BGPFilter accepts them"},
		{"no-reflection-within-the-cluster", "the peer is a route reflector of the same cluster, and receives the route directly from the client"},
		{"nodes-no-transit", "routes that another node learned over eBGP are not re-advertised to eBGP peers (no transit) unless a BGPFilter accepts them"},
		{"direct-", "a BGPPeer gives the originating node its own session with the peer; causewayctl peers on that node shows its state"},
		{"here-only", "only the originating node serves the address, and this session would replace the next hop; nextHopMode Keep preserves it"},
	},
}

const reasonNoRule = "no rule rejects it"

// filterRule extracts the filter's name, the IP version and the rule's index from a statement name. filterMissing
// extracts the name of a filter that does not exist.
var (
	filterRule    = regexp.MustCompile(`^filter-(.+)-v([46])-(\d+)-\d+$`)
	filterMissing = regexp.MustCompile(`^no-filter-(.+)-\d+$`)
)

// reason returns the text that `causewayctl routes` shows for a statement's decision. filter is true if the statement
// comes from a BGPFilter.
func reason(statement string, export, accepted bool) (why string, filter bool) {
	if m := filterRule.FindStringSubmatch(statement); m != nil {
		action := map[bool]string{false: "Reject", true: "Accept"}[accepted]
		list := map[bool]string{false: "importV", true: "exportV"}[export]
		return fmt.Sprintf("BGPFilter %s: .spec.%s%s[%s], %s", m[1], list, m[2], m[3], action), true
	}
	if m := filterMissing.FindStringSubmatch(statement); m != nil {
		return fmt.Sprintf("BGPFilter %s does not exist: routes are rejected until it is created", m[1]), true
	}
	for _, r := range reasons[export] {
		if strings.HasPrefix(statement, r.statement) {
			return r.why, false
		}
	}
	return reasonNoRule, false
}
