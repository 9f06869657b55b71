package transfer

import (
	"cmp"
	"net/netip"
	"slices"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/takeover/detect"
)

// claim holds the fields by which two IPPools or two BGPPeers can conflict.
type claim struct {
	cidr       netip.Prefix // of a pool
	node, peer string       // of a BGPPeer; empty if a selector decides
	generation int
}

func (c *claim) conflicts(o *claim) bool {
	if c.cidr.IsValid() || o.cidr.IsValid() {
		return c.cidr.Overlaps(o.cidr)
	}
	either := func(a, b string) bool { return a == b || a == "" || b == "" }
	return either(c.node, o.node) && either(c.peer, o.peer)
}

// generations splits the objects of one kind into groups that must get increasing creation times. Of two pools or peers
// that conflict the older applies, and of equal age the first by name. The groups keep each such decision.
func generations(objects []Object) [][]Object {
	if len(objects) == 0 || objects[0].GetKind() != v3.KindIPPool && objects[0].GetKind() != v3.KindBGPPeer {
		return [][]Object{objects}
	}
	objects = slices.SortedFunc(slices.Values(objects), func(a, b Object) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.GetName(), b.GetName()))
	})
	var out [][]Object
	claims := make([]claim, len(objects))
	for i, o := range objects {
		c := &claims[i]
		*c = claim{node: detect.Field(o.Unstructured, "spec", "node"), peer: detect.Field(o.Unstructured, "spec", "peerIP")}
		c.cidr, _ = netip.ParsePrefix(detect.Field(o.Unstructured, "spec", "cidr"))
		for j := range i {
			// Writes of one generation are concurrent and can span two seconds, so conflicting objects never share one.
			if c.conflicts(&claims[j]) {
				c.generation = max(c.generation, claims[j].generation+1)
			}
		}
		if c.generation == len(out) {
			out = append(out, nil)
		}
		out[c.generation] = append(out[c.generation], o)
	}
	return out
}
