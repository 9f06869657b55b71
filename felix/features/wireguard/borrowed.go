package wireguard

import (
	"net/netip"
	"slices"
)

// A local pod's address in another node's block has a throw route, so its packets follow the main table. Once the pod is
// deleted, that table leads them to the block's owner in clear text. A rule drops them for as long as the throw route exists.

// borrowedAddrs returns the addresses of this node outside its blocks, and earlier, in order.
func (p *plan) borrowedAddrs(local, earlier []netip.Addr) []netip.Addr {
	if p.required || !p.enabled { // required mode drops all clear packets
		return nil
	}
	all := slices.DeleteFunc(slices.Concat(p.borrowed, local, earlier), func(a netip.Addr) bool { return !p.inPods(a) })
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// addBorrowed extends t.borrowed before the routes change. At first it also adds the addresses of the previous agent's routes.
func (t *tunnel) addBorrowed(local []netip.Addr) (err error) {
	if p := t.plan; !t.adopted && p.complete && !p.required {
		var have map[routeKey]routeType
		have, err = t.listRoutes()
		want := p.routes(nil, local)
		for key, kind := range have {
			if kind == throw && key.prefix.IsSingleIP() && want[key] != throw {
				t.borrowed = append(t.borrowed, key.prefix.Addr())
			}
		}
	}
	t.borrowed = t.plan.borrowedAddrs(local, t.borrowed)
	return err
}

// pruneBorrowed removes the returned addresses from t.borrowed, after their routes were removed.
func (t *tunnel) pruneBorrowed(local []netip.Addr) {
	if current := t.plan.borrowedAddrs(local, nil); !slices.Equal(current, t.borrowed) {
		t.borrowed = current
		t.loop.Poke()
	}
}
