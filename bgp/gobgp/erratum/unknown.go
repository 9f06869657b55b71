package erratum

import (
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// Upstream defect: GoBGP v3.37.0, internal/pkg/table/adj.go, AdjRib.Update, creates a table entry for the withdrawal
// of an unknown prefix and never deletes it. The prefix limit does not count these entries.
//
// Upstream defect: table_manager.go, ProcessMessage, applies an UPDATE's withdrawals after its announcements. A
// prefix that is in both must stay (RFC 4271, section 4.3).
//
// The correction changes the prefix of such a withdrawal to one that no peer can send, so that all share one entry.
//
// Tests: TestUnknownWithdrawals, TestWithdrawnAndAnnounced.

// trackWithdrawals records the withdrawals of the UPDATE that GoBGP processes next.
func (r *Routes) trackWithdrawals(u update) {
	r.withdrawn = nil
	if len(u.withdrawn) == 0 {
		return
	}
	announced := make(map[pathKey]bool, len(u.announced))
	for _, nlri := range u.announced {
		announced[keyOf(nlri)] = true
	}
	r.withdrawn = make(map[bgp.AddrPrefixInterface]struct{}, len(u.withdrawn))
	for _, nlri := range u.withdrawn {
		if announced[keyOf(nlri)] {
			neutralize(nlri)
		} else {
			r.withdrawn[nlri] = struct{}{}
		}
	}
}

// createDestination is called when a table has no entry for a prefix, before GoBGP computes the new entry's key.
func (r *Routes) createDestination(f log.Fields) {
	if r.withdrawn == nil {
		return
	}
	nlri, _ := f["Nlri"].(bgp.AddrPrefixInterface)
	if _, ok := r.withdrawn[nlri]; ok {
		delete(r.withdrawn, nlri)
		neutralize(nlri)
	}
}

// neutralize changes a prefix to length 0 with all address bits set. GoBGP's parser clears the host bits.
func neutralize(nlri bgp.AddrPrefixInterface) {
	var p *bgp.IPAddrPrefixDefault
	switch n := nlri.(type) {
	case *bgp.IPAddrPrefix:
		p = &n.IPAddrPrefixDefault
	case *bgp.IPv6AddrPrefix:
		p = &n.IPAddrPrefixDefault
	default:
		return
	}
	p.Length = 0
	for i := range p.Prefix {
		p.Prefix[i] = 0xff
	}
}
