package wireguard

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// programmed is the input of the last pass that left the kernel exactly as planned.
type programmed struct {
	plan      *plan
	device    *device
	local     []netip.Addr
	keepAlive time.Duration
}

// growth returns the peers and claims that now adds to last. It returns nil if now also changes or removes anything.
// Most passes follow a probe, a new node or a new block, and then compare only that part with the kernel (I8).
func (now programmed) growth(last programmed) *plan {
	p, old := now.plan, last.plan
	if old == nil || now.device != last.device || now.keepAlive != last.keepAlive || !slices.Equal(now.local, last.local) ||
		!p.enabled || !old.enabled || !p.complete || p.required != old.required || len(p.hosts)+len(old.hosts)+len(p.subnets)+len(old.subnets) > 0 ||
		!slices.Equal(p.pods, old.pods) || !slices.Equal(p.shared, old.shared) {
		return nil
	}
	if p == old {
		return p.part(nil, nil)
	}
	joined := map[string]bool{}
	for node, q := range p.peers {
		if was, ok := old.peers[node]; !ok {
			joined[node] = true
		} else if was != q {
			return nil
		}
	}
	var claims []claim
	rest := old.claims // both lists have the order of the snapshot's blocks
	for _, c := range p.claims {
		if len(rest) > 0 && rest[0] == c {
			rest = rest[1:]
		} else {
			claims = append(claims, c)
		}
	}
	if len(rest) > 0 || !maps.Equal(p.missing, old.missing) || len(p.peers) != len(old.peers)+len(joined) {
		return nil
	}
	return p.part(joined, claims)
}

// part returns p with only the given peers and claims, the claims of those peers, and the owners of those claims.
func (p *plan) part(nodes map[string]bool, claims []claim) *plan {
	out := *p
	out.peers, out.claims = map[string]peer{}, slices.Clip(claims)
	if len(nodes) > 0 {
		for _, c := range p.claims {
			if nodes[c.node] {
				out.claims = append(out.claims, c)
			}
		}
	}
	for node := range nodes {
		out.peers[node] = p.peers[node]
	}
	for _, c := range claims {
		if q, ok := p.peers[c.node]; ok {
			out.peers[c.node] = q
		}
	}
	return &out
}
