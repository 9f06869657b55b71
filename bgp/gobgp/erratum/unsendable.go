package erratum

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, sendMessageloop, names no prefix when it drops an UPDATE.
//
// The correction records the paths that bgp/speaker withdraws because they fit no message.
//
// Test: TestUnsendable in bgp/gobgp.

// UnsendableKey is the gRPC metadata key with which a ListPeer call requests a trailer of the same name. Each value of the
// trailer is a peer's address, a space, and the first prefixes that cannot be sent to that peer.
const UnsendableKey = "causeway-unsendable-bin"

const maxNamedPrefixes = 5

// SetUnsendable records whether the last path that was queued for a peer fits no message. id is 0 without ADD-PATH.
func (r *Routes) SetUnsendable(peer string, nlri bgp.AddrPrefixInterface, id uint32, unsendable bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.peers[parseAddr(peer)]
	if n == nil {
		return
	}
	s := r.out.session(n.addr)
	prefix := prefixOf(nlri)
	ids := slices.DeleteFunc(s.unsendable[prefix], func(x uint32) bool { return x == id })
	if unsendable {
		ids = append(ids, id)
	}
	s.unsendable[prefix] = ids
	if len(ids) == 0 {
		delete(s.unsendable, prefix)
	}
}

// unsendable returns the values of the trailer UnsendableKey.
func (r *Routes) unsendable() (out []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for peer, s := range r.out.sessions {
		var prefixes []string
		for _, prefix := range slices.SortedFunc(maps.Keys(s.unsendable), netip.Prefix.Compare) {
			prefixes = append(prefixes, prefix.String())
		}
		if len(prefixes) > 0 {
			out = append(out, peer.String()+" "+plural.List(prefixes, maxNamedPrefixes))
		}
	}
	return out
}
