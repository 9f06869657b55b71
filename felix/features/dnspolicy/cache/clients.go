package cache

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// namedChain is a chain with DNS names.
type namedChain struct {
	policy.Chain
	names []*domain.Set
}

// hostPolicy is the part of the policy that comes from host endpoints.
type hostPolicy struct {
	forward map[policy.ChainID]bool // chains with DNS names that apply to the traffic of all pods
	addrs   map[netip.Addr]struct{}
	sets    [2]*addressSet // addrs in the kernel; nil unless a rule needs them
}

// Update applies a delta of the engine. Flush must follow with the same delta. It reports whether the watched clients
// may have changed.
func (c *Cache) Update(d *policy.Delta) (changed bool) {
	all := c.updateChains(d)
	touched := slices.Clone(d.GoneEndpoints)
	for _, name := range d.GoneEndpoints {
		all = all || c.endpoints[name].ID.Kind == model.EndpointHost
		delete(c.endpoints, name)
	}
	for _, ep := range d.Endpoints {
		all = all || ep.ID.Kind == model.EndpointHost
		c.endpoints[ep.Interface], touched = ep, append(touched, ep.Interface)
	}
	if all {
		return c.Resync()
	}
	for _, name := range touched {
		changed = c.updatePod(name) || changed
	}
	return changed
}

// UpcomingClients returns the interfaces of the running clients that Update would start to watch. It changes nothing.
func (c *Cache) UpcomingClients(d *policy.Delta) (out []string) {
	newNames := slices.ContainsFunc(d.Chains, func(chain policy.Chain) bool { return len(chain.Domains()) > 0 })
	if !newNames && (len(c.chains) == 0 || len(d.Endpoints) == 0) {
		return nil
	}
	next := New(c.limits)
	next.chains, next.endpoints = maps.Clone(c.chains), maps.Clone(c.endpoints)
	next.Update(d)
	next.Resync()
	for _, client := range next.Clients() {
		name := client.Interface
		running := name == Host || len(c.endpoints[name].Addresses) > 0
		if now := c.clients[name]; running && (now == nil || !now.Watched) {
			out = append(out, name)
		}
	}
	return out
}

// updateChains reports whether the DNS names of a chain have changed.
func (c *Cache) updateChains(d *policy.Delta) (changed bool) {
	set := func(chain policy.Chain) {
		var old []*domain.Set
		if had := c.chains[chain.ID]; had != nil {
			old = had.names
		}
		names := chain.Domains()
		changed = changed || !slices.EqualFunc(old, names, func(a, b *domain.Set) bool { return a.ID() == b.ID() })
		if len(names) == 0 {
			delete(c.chains, chain.ID)
			return
		}
		c.chains[chain.ID] = &namedChain{chain, names}
		c.dirtyChains[chain.ID] = true
	}
	for _, chain := range d.Chains {
		set(chain)
	}
	for _, id := range d.GoneChains {
		set(policy.Chain{ID: id})
	}
	if changed || len(c.dirtyChains) > 0 {
		c.updateExpiredSets()
	}
	return changed
}

// SetAllPods sets whether pods are watched although no rule for them has DNS names. Resync applies it.
func (c *Cache) SetAllPods(on bool) { c.allPods = on }

// Resync derives all clients from the policy, and removes restored clients without an endpoint. It reports whether the
// watched clients may have changed.
func (c *Cache) Resync() (changed bool) {
	own := map[policy.ChainID]bool{}
	c.host.forward = map[policy.ChainID]bool{}
	for _, ep := range c.endpoints {
		if ep.ID.Kind == model.EndpointHost {
			c.addChains(own, &ep.Egress)
			c.addChains(c.host.forward, &ep.ForwardEgress)
		}
	}
	changed = c.setChains(&policy.Endpoint{Interface: Host}, own, len(own) > 0)
	c.updateHostSets()
	for name := range c.clients {
		if _, known := c.endpoints[name]; !known && name != Host {
			changed = c.updatePod(name) || changed
		}
	}
	for name := range c.endpoints {
		changed = c.updatePod(name) || changed
	}
	return changed
}

func (c *Cache) addChains(to map[policy.ChainID]bool, path *policy.Path) {
	if len(c.chains) == 0 {
		return
	}
	for _, tier := range path.Tiers {
		for _, id := range tier.Chains {
			if c.chains[id] != nil {
				to[id] = true
			}
		}
	}
}

func (c *Cache) updatePod(name string) (changed bool) {
	ep := c.endpoints[name]
	if old := c.clients[name]; old != nil && !slices.Equal(old.addrs, ep.Addresses) {
		c.addDeparted(old)
		c.removeClient(old)
		changed = true
	}
	for _, a := range ep.Addresses {
		delete(c.departed, a)
	}
	if len(ep.Addresses) == 0 { // removed, not attached yet, or a host endpoint
		return changed
	}
	chains := map[policy.ChainID]bool{}
	maps.Copy(chains, c.host.forward)
	c.addChains(chains, &ep.Egress)
	return c.setChains(&ep, chains, len(chains) > 0 || c.allPods) || changed
}

// setChains sets the chains with DNS names of an endpoint's client, and reports whether Watched has changed.
func (c *Cache) setChains(ep *policy.Endpoint, chains map[policy.ChainID]bool, watched bool) (changed bool) {
	client := c.clients[ep.Interface]
	if client == nil && !watched {
		return false
	} else if client == nil {
		client = c.addClient(ep.Interface, ep.Addresses)
	}
	changed = client.Watched != watched
	client.ID, client.Watched = ep.ID, watched
	c.setLists(client, chains)
	return changed
}

// setLists replaces the chains of a client, and matches its entries against their names.
func (c *Cache) setLists(client *Client, chains map[policy.ChainID]bool) {
	old, oldChains := client.lists, client.chains
	client.chains = chains
	client.lists = map[string]*list{}
	for id := range chains {
		for _, names := range c.chains[id].names {
			kept := old[names.ID()]
			if kept == nil {
				kept = &list{names: names}
			}
			client.lists[names.ID()] = kept
		}
	}
	for _, either := range []map[policy.ChainID]bool{oldChains, chains} {
		for id := range either {
			if oldChains[id] != chains[id] && c.hasRules(id, old) {
				c.dirtyChains[id] = true
			}
		}
	}
	if maps.Equal(old, client.lists) {
		return
	}
	for _, entries := range client.entries {
		for _, e := range entries {
			c.match(e)
		}
	}
	for id, l := range old {
		if client.lists[id] == nil {
			c.removeSets(&l.sets)
		}
	}
}

// hasRules reports whether the chain expands to a rule for one of a client's lists.
func (c *Cache) hasRules(id policy.ChainID, lists map[string]*list) bool {
	return c.chains[id] != nil && slices.ContainsFunc(c.chains[id].names, func(names *domain.Set) bool {
		l := lists[names.ID()]
		return l != nil && l.sets != [2]*addressSet{}
	})
}

func (c *Cache) addClient(name string, addrs []netip.Addr) *Client {
	client := &Client{Interface: name, addrs: addrs, entries: map[netip.Addr][]*entry{}}
	c.clients[name] = client
	for _, a := range addrs {
		c.byAddr[a] = client
	}
	c.journal = append(c.journal, client.record())
	return client
}

func (c *Cache) removeClient(client *Client) {
	for _, e := range client.all() {
		e.saved = false // the client's record removes it
		c.remove(e)
	}
	c.aliasCount -= client.aliasCount
	c.setLists(client, nil)
	client.Watched = false
	delete(c.clients, client.Interface)
	for _, a := range client.addrs {
		if c.byAddr[a] == client {
			delete(c.byAddr, a)
		}
	}
	c.journal = append(c.journal, Record{Client: client.Interface, Removed: true})
}

// SetHostAddresses sets the source addresses of the client Host.
func (c *Cache) SetHostAddresses(addrs map[netip.Addr]struct{}) {
	c.host.addrs = addrs
	c.updateHostSets()
}

func (c *Cache) updateHostSets() {
	if !c.WatchesHost() {
		c.removeSets(&c.host.sets)
		return
	}
	for i, f := range families {
		if c.host.sets[i] == nil {
			c.host.sets[i] = c.addSet("host", "addresses of the host", f)
		}
		for a := range c.host.sets[i].members {
			if _, stays := c.host.addrs[a]; !stays {
				c.count(c.host.sets[i], a, -1)
			}
		}
	}
	for a := range c.host.addrs {
		if s := c.host.sets[familyIndex(a)]; s.members[a].entries == 0 {
			c.count(s, a, 1)
		}
	}
}
