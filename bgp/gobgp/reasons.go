package gobgp

import (
	"fmt"
	"regexp"
	"strings"
)

// reasons are what the normal rules say, by how their statements' names begin, without the policy's.
var reasons = map[bool][]struct{ statement, why string }{
	false: {
		{"unusable-next-hop", "its next hop is an address of this node, or cannot be a router's"},
		{"loop", "its AS path is the reserved AS 4294967295"},
		{"own-", "it is an address of this node, and is learned from nobody"},
		{"inside-", "it lies in an IPPool, or in what nodes pass on"},
		{"toward-", "it leads to nodes"},
		{"pods", "of a pod only those routes are taken that a BGPFilter of its BGPPeer accepts"},
		{"nodes", "from another node only routes to pods and Services are taken, and to nodes by way of a router of a BGPPeer"},
	},
	true: {
		{"no-transit", "another router told it: a node is no transit, unless a BGPFilter accepts the route"},
		{"no-advertise", "the route has the community NO_ADVERTISE"},
		{"no-export", "the route has the community NO_EXPORT or NO_EXPORT_SUBCONFED"},
		{"kept", "it leads neither to pods nor to nodes: other nodes are not told what a router tells"},
		{"no-reflection-within-the-cluster", "the peer reflects routes for the same cluster, and has it from the client"},
		{"nodes-no-transit", "the other node has it from a router: a node is no transit, unless a BGPFilter accepts the route"},
		{"direct-", "a BGPPeer gives the originating node its own session with the peer; causewayctl peers on that node shows its state"},
		{"here-only", "only the originating node serves the address, and this session would replace the next hop; nextHopMode Keep preserves it"},
	},
}

const nothingForbids = "no rule forbids it"

// of filters: the name, the family, and the place of the rule; or the name of one that is missing.
var (
	filterRule    = regexp.MustCompile(`^filter-(.+)-v([46])-(\d+)-\d+$`)
	filterMissing = regexp.MustCompile(`^no-filter-(.+)-\d+$`)
)

// reason says in words what a statement decided, and whether it is one of an operator's filters.
func reason(statement string, export, accepted bool) (why string, filter bool) {
	if m := filterRule.FindStringSubmatch(statement); m != nil {
		action := map[bool]string{false: "Reject", true: "Accept"}[accepted]
		list := map[bool]string{false: "importV", true: "exportV"}[export]
		return fmt.Sprintf("BGPFilter %s: .spec.%s%s[%s], %s", m[1], list, m[2], m[3], action), true
	}
	if m := filterMissing.FindStringSubmatch(statement); m != nil {
		return fmt.Sprintf("BGPFilter %s does not exist: nothing passes until it does", m[1]), true
	}
	for _, r := range reasons[export] {
		if strings.HasPrefix(statement, r.statement) {
			return r.why, false
		}
	}
	return nothingForbids, false
}
