package gobgp

import (
	"github.com/causeway-net/causeway/internal/model"
)

// rank holds the attributes that all paths of an ECMP set have in common.
type rank struct {
	localPref uint32
	length    int // of AS_PATH
	origin    uint8
}

const defaultLocalPref = 100

// selected reports whether a path of the Loc-RIB is one of the best paths, and if so, whether the kernel lacks its next
// hop. first is the first path of the prefix. The flag Best of ListPath is wrong for the other members of an ECMP
// set, so the route table decides.
func (q *inquiry) selected(p, first *path) (best, notInstalled bool) {
	from := q.from(p)
	if from == nil || q.kernel == nil {
		return p == first, false
	}
	hop := model.NextHop{Addr: p.hop}
	if linkLocal(from.Addr) && (!from.IBGP() || !p.hop.IsGlobalUnicast()) { // as appendNextHops does
		hop = model.NextHop{Addr: from.Addr.WithZone(""), Device: from.Addr.Zone()}
	}
	installed, chosen := q.kernel(p.prefix)[hop]
	best = p == first || chosen && p.rank == first.rank
	return best, best && !installed
}
