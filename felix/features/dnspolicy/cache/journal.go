package cache

import (
	"errors"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// Record is a change in the stored format. It sets the epoch if it has no Client. Otherwise it adds or removes an entry
// if it has an Address, or else the client.
//
// A record with Alias or ExtraTTL has no Client, and repeats the epoch. An agent that lacks these fields then ignores it.
type Record struct {
	Epoch   int          `json:"epoch,omitempty"`
	Client  string       `json:"client,omitempty"`
	Sources []netip.Addr `json:"sources,omitempty"`
	Removed bool         `json:"removed,omitempty"`

	Address  netip.Addr   `json:"address,omitzero"`
	Chain    domain.Names `json:"chain,omitempty"`
	Lifetime int64        `json:"lifetime,omitempty"` // in seconds
	Resolved int64        `json:"resolved,omitempty"` // Unix time
	Expired  int64        `json:"expired,omitempty"`  // Unix time
	Evicted  bool         `json:"evicted,omitempty"`

	ExtraTTL *time.Duration `json:"extraTTL,omitempty"` // in nanoseconds
	Alias    *AliasRecord   `json:"alias,omitempty"`
}

// AliasRecord adds or removes the CNAME records that lead to the last name of Chain.
type AliasRecord struct {
	Client   string       `json:"client"`
	Chain    domain.Names `json:"chain"`
	Lifetime int64        `json:"lifetime,omitempty"` // in seconds
	Removed  bool         `json:"removed,omitempty"`
}

func (c *Cache) settingsRecord() Record { return Record{Epoch: c.epoch, ExtraTTL: c.extraTTL} }

func (c *Cache) aliasRecord(client *Client, a *alias, target string) Record {
	chain := domain.Join(string(a.chain), target)
	return Record{Epoch: c.epoch, Alias: &AliasRecord{Client: client.Interface, Chain: chain, Lifetime: int64(a.lifetime / time.Second)}}
}

func (c *Client) record() Record { return Record{Client: c.Interface, Sources: c.addrs} }

func (e *entry) record() Record {
	r := Record{
		Client: e.client.Interface, Address: e.addr, Chain: e.chain,
		Lifetime: int64(e.lifetime / time.Second), Resolved: e.resolved.Unix(), Evicted: e.evicted,
	}
	if e.expired {
		r.Expired = e.expires.Unix()
	}
	return r
}

// save journals an entry that a rule matches or that is already stored. A repeated answer needs no record, because
// Restore restarts the lifetime.
func (c *Cache) save(e *entry) {
	if e.saved || len(e.lists) > 0 {
		e.saved = true
		c.journal = append(c.journal, e.record())
	}
}

// Journal returns the changes since the last Journal or Snapshot.
func (c *Cache) Journal() []Record {
	out := c.journal
	c.journal = nil
	return out
}

// JournalLen returns the number of those changes.
func (c *Cache) JournalLen() int { return len(c.journal) }

// Snapshot returns the records that replace all earlier ones.
func (c *Cache) Snapshot() []Record {
	c.journal = nil
	out := append(make([]Record, 0, 1+len(c.clients)+c.usage.Allowed+c.usage.Other), c.settingsRecord())
	for _, client := range c.Clients() {
		out = append(out, client.record())
		for _, e := range client.all() {
			e.saved, out = true, append(out, e.record())
		}
		client.eachAlias(func(a *alias, target string) {
			a.saved = true
			out = append(out, c.aliasRecord(client, a, target))
		})
	}
	return out
}

// Restore applies a record of the previous agent. It must precede the first Update. An unexpired entry gets its whole
// lifetime again, as in Renew.
func (c *Cache) Restore(r Record, now time.Time) error {
	defer c.Journal()
	client := c.clients[r.Client]
	switch {
	case r.Alias != nil:
		return c.restoreAlias(r.Alias, now)
	case r.Client == "":
		c.epoch = r.Epoch
		if r.ExtraTTL != nil {
			c.SetExtraTTL(*r.ExtraTTL)
		}
	case !r.Address.IsValid():
		if !r.Removed && (r.Client == Host) != (len(r.Sources) == 0) {
			return errors.New("the client has invalid sources")
		}
		if client != nil {
			c.removeClient(client)
		}
		if !r.Removed {
			c.addClient(r.Client, r.Sources).Watched = true
		}
	case client == nil:
		return errors.New("the client is unknown")
	case r.Address.Is4In6() || r.Address.Zone() != "" || r.Address.IsUnspecified():
		return errors.New("the address is invalid")
	default:
		r.Chain = domain.WithoutSearchPath(r.Chain) // earlier releases stored the search path
		c.restoreEntry(client, &r, now)
	}
	return nil
}

func (c *Cache) restoreEntry(client *Client, r *Record, now time.Time) {
	if old := client.find(r.Address, r.Chain); old != nil {
		c.remove(old)
	}
	if r.Removed {
		return
	}
	e := &entry{
		client: client, addr: r.Address, chain: r.Chain, lifetime: time.Duration(r.Lifetime) * time.Second,
		resolved: time.Unix(r.Resolved, 0), expires: time.Unix(r.Expired, 0), expired: r.Expired != 0, evicted: r.Evicted, saved: true,
	}
	if !e.expired {
		e.expires = now.Add(e.lifetime)
	}
	c.add(e)
}

func (c *Cache) restoreAlias(r *AliasRecord, now time.Time) error {
	client := c.clients[r.Client]
	start, target := splitTarget(r.Chain)
	if client == nil || start == "" {
		return errors.New("the alias has an unknown client or no target")
	}
	if old := client.findAlias(start, target); old != nil {
		c.removeAlias(client, old, target)
	}
	if !r.Removed {
		a := c.addAlias(client, start, target)
		a.lifetime = time.Duration(r.Lifetime) * time.Second
		a.expires = now.Add(a.lifetime)
		a.saved = true
	}
	return nil
}
