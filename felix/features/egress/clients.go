package egress

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// clients are the sources for which this node translates.
type clients struct {
	remote, local map[netip.Prefix]*model.EgressClient
	all           map[netip.Prefix]*model.EgressClient // a local pod hides an outdated remote one with its address
	changed       map[netip.Prefix]bool                // since the last pass

	permitted    map[string]map[netip.Addr]int // by node, the number of its clients that may use each address
	nodesChanged bool                          // a node has gained or lost an address since the last pass
}

func newClients() clients {
	type bySource = map[netip.Prefix]*model.EgressClient
	return clients{bySource{}, bySource{}, bySource{}, map[netip.Prefix]bool{}, map[string]map[netip.Addr]int{}, false}
}

// setRemote replaces a client on another node. nil deletes it.
func (c *clients) setRemote(source netip.Prefix, client *model.EgressClient) {
	setOrDelete(c.remote, source, client)
	c.merge(source)
}

// setLocal replaces the egress addresses that the pod with the address source uses on this node.
func (c *clients) setLocal(source netip.Addr, self string, addrs []netip.Addr) {
	key := hostPrefix(source)
	switch old := c.local[key]; {
	case old == nil && len(addrs) == 0, old != nil && slices.Equal(old.Addresses, addrs):
		return
	case len(addrs) == 0:
		delete(c.local, key)
	default:
		c.local[key] = &model.EgressClient{Node: self, Addresses: addrs}
	}
	c.merge(key)
}

func (c *clients) merge(source netip.Prefix) {
	next := cmp.Or(c.local[source], c.remote[source])
	if local, remote := c.local[source], c.remote[source]; local != nil && remote != nil && slices.Equal(local.Addresses, remote.Addresses) {
		// A virtual machine can be migrating from or to this node.
		next = &model.EgressClient{Node: local.Node, Addresses: local.Addresses}
		next.OtherNodes = append(slices.Clone(remote.OtherNodes), remote.Node)
		slices.Sort(next.OtherNodes)
	}
	c.count(next, 1)
	c.count(c.all[source], -1)
	setOrDelete(c.all, source, next)
	c.changed[source] = true
}

// count adds a client to permitted, or removes it. client may be nil.
func (c *clients) count(client *model.EgressClient, delta int) {
	if client == nil {
		return
	}
	c.countNode(client.Node, client.Addresses, delta)
	for _, node := range client.OtherNodes {
		c.countNode(node, client.Addresses, delta)
	}
}

func (c *clients) countNode(node string, addrs []netip.Addr, delta int) {
	counts := c.permitted[node]
	if counts == nil {
		counts = map[netip.Addr]int{}
	}
	for _, a := range addrs {
		c.nodesChanged = c.nodesChanged || counts[a] == 0 || counts[a]+delta == 0
		if counts[a] += delta; counts[a] == 0 {
			delete(counts, a)
		}
	}
	if c.permitted[node] = counts; len(counts) == 0 {
		delete(c.permitted, node)
	}
}

// addressesOf returns the addresses of one family that the clients of a node may use, sorted.
func (c *clients) addressesOf(node string, f family) []netip.Addr {
	all := slices.SortedFunc(maps.Keys(c.permitted[node]), netip.Addr.Compare)
	return slices.DeleteFunc(all, func(a netip.Addr) bool { return familyOf(a) != f })
}

// ranges returns the sources of one family that are not single addresses, the longest first.
func (c *clients) ranges(f family) (out []netip.Prefix) {
	for source := range c.all {
		if !source.IsSingleIP() && familyOf(source.Addr()) == f {
			out = append(out, source)
		}
	}
	slices.SortFunc(out, func(a, b netip.Prefix) int { return cmp.Or(b.Bits()-a.Bits(), a.Addr().Compare(b.Addr())) })
	return out
}

// lookup returns the client with the longest source that contains addr, or nil.
func (c *clients) lookup(addr netip.Addr) *model.EgressClient {
	for bits := addr.BitLen(); bits >= 0; bits-- {
		if client := c.all[netip.PrefixFrom(addr, bits).Masked()]; client != nil {
			return client
		}
	}
	return nil
}
