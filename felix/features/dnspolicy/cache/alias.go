package cache

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// A caching resolver keeps each record for its own TTL. When the address of a CNAME's target expires, the resolver
// queries only the target. The cache therefore remembers the CNAME records that each client has received.

const (
	// aliasesPerTarget limits a client's aliases of one name. All buckets of an object store can have one target.
	aliasesPerTarget = 8
	// entriesPerAlias relates the limits of aliases to those of entries.
	entriesPerAlias = 10
)

// alias is the start of a CNAME chain, without its target.
type alias struct {
	chain    domain.Names
	expires  time.Time
	lifetime time.Duration
	saved    bool // the alias is in the journal
}

// Inherited is the chain of an answer, continued backwards by a CNAME record of an earlier answer.
type Inherited struct {
	Chain domain.Names
	// Remaining is the time until that record expires.
	Remaining time.Duration
}

// Inherit returns the chains by which the client's unexpired aliases lead into the chain of an answer.
func (c *Client) Inherit(chain domain.Names, maxBytes int, now time.Time) (out []Inherited) {
	if len(c.aliases) == 0 {
		return nil
	}
	own := c.matching(chain)
	for rest := string(chain); rest != ""; _, rest, _ = strings.Cut(rest, " ") {
		for _, a := range c.aliases[domain.Names(rest).First()] {
			longer := domain.Join(string(a.chain), rest)
			if !a.expires.After(now) || len(longer) > maxBytes || loops(a.chain, rest) {
				continue
			}
			// An alias of a later name is another name of the same servers. It matters only if it has another rule.
			if rest == string(chain) || !subset(c.matching(a.chain), own) {
				out = append(out, Inherited{longer, a.expires.Sub(now)})
			}
		}
	}
	return out
}

func loops(start domain.Names, rest string) bool {
	names := strings.Fields(rest)
	return slices.ContainsFunc(strings.Fields(string(start)), func(name string) bool { return slices.Contains(names, name) })
}

func subset(a, b []*list) bool {
	return !slices.ContainsFunc(a, func(l *list) bool { return !slices.Contains(b, l) })
}

// LearnAlias records that the CNAME records of a chain lead to its last name for the given time.
func (c *Cache) LearnAlias(client *Client, chain domain.Names, lifetime time.Duration, now time.Time) {
	start, target := splitTarget(chain)
	matched := len(client.matching(start)) > 0
	a := client.findAlias(start, target)
	if a == nil {
		if !c.admitAlias(client, matched) {
			if matched {
				client.LimitReached = now
			}
			return
		}
		a = c.addAlias(client, start, target)
	}
	if expires := now.Add(lifetime); expires.After(a.expires) {
		a.expires = expires
	}
	changed := !a.saved || lifetime > a.lifetime
	a.lifetime = max(a.lifetime, lifetime)
	if matched && changed {
		a.saved = true
		c.journal = append(c.journal, c.aliasRecord(client, a, target))
	}
	if len(client.aliases[target]) > aliasesPerTarget {
		c.removeAlias(client, client.leastUseful(target, now), target)
	}
}

func splitTarget(chain domain.Names) (start domain.Names, target string) {
	at := strings.LastIndexByte(string(chain), ' ')
	return chain[:max(at, 0)], string(chain[at+1:])
}

func (c *Client) findAlias(start domain.Names, target string) *alias {
	for _, a := range c.aliases[target] {
		if a.chain == start {
			return a
		}
	}
	return nil
}

// admitAlias reports whether a new alias fits. Aliases without a rule get half of the room.
func (c *Cache) admitAlias(client *Client, matched bool) bool {
	ofClient, ofNode := c.limits.Client/entriesPerAlias, c.limits.Node/entriesPerAlias
	if !matched {
		ofClient, ofNode = ofClient/2, ofNode/2
	}
	belowShare := client.aliasCount < ofNode/len(c.clients)
	return client.aliasCount < ofClient && (c.aliasCount < ofNode || belowShare)
}

// leastUseful returns the alias of a target whose removal closes the fewest addresses.
func (c *Client) leastUseful(target string, now time.Time) *alias {
	all := c.aliases[target]
	needed := func(a *alias) int {
		lists := c.matching(a.chain)
		covered := slices.ContainsFunc(all, func(o *alias) bool {
			return o != a && !o.expires.Before(a.expires) && subset(lists, c.matching(o.chain))
		})
		if covered || len(lists) == 0 || !a.expires.After(now) {
			return 0
		}
		return 1
	}
	return slices.MinFunc(all, func(a, b *alias) int { return cmp.Or(needed(a)-needed(b), a.expires.Compare(b.expires)) })
}

func (c *Cache) addAlias(client *Client, start domain.Names, target string) *alias {
	if client.aliases == nil {
		client.aliases = map[string][]*alias{}
	}
	a := &alias{chain: start}
	client.aliases[target] = append(client.aliases[target], a)
	client.aliasCount++
	c.aliasCount++
	return a
}

func (c *Cache) removeAlias(client *Client, a *alias, target string) {
	client.aliases[target] = slices.DeleteFunc(client.aliases[target], func(o *alias) bool { return o == a })
	if len(client.aliases[target]) == 0 {
		delete(client.aliases, target)
	}
	client.aliasCount--
	c.aliasCount--
	if a.saved {
		r := c.aliasRecord(client, a, target)
		r.Alias.Removed = true
		c.journal = append(c.journal, r)
	}
}

// eachAlias calls visit for all aliases of a client. visit may remove the alias.
func (c *Client) eachAlias(visit func(a *alias, target string)) {
	for target, all := range c.aliases {
		for _, a := range slices.Clone(all) {
			visit(a, target)
		}
	}
}

// sweepAliases removes a client's expired aliases.
func (c *Cache) sweepAliases(client *Client, now time.Time) {
	client.eachAlias(func(a *alias, target string) {
		if !a.expires.After(now) {
			c.removeAlias(client, a, target)
		}
	})
}
