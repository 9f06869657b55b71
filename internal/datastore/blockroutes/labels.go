package blockroutes

import "net/netip"

// The labels by which the API server selects the blocks that may overlap a block.
const (
	LabelFamily = "causeway-net.github.io/ip-family"  // see Family
	LabelSize   = "causeway-net.github.io/block-size" // the prefix length
)

// Family returns the value of LabelFamily: "4" or "6".
func Family(block netip.Prefix) string {
	if block.Addr().Is4() {
		return "4"
	}
	return "6"
}
