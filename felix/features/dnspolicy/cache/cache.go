// Package cache holds the addresses that each client has resolved, and expands rules with DNS names to rules with sets
// of those addresses. It is pure: callers pass the time. A Cache is not safe for concurrent use.
package cache

import (
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// Host is the Interface of the client that represents the host. No interface has that name.
const Host = "/host"

// Cache is the state of all clients of a node.
type Cache struct {
	limits  Limits
	allPods bool
	epoch   int
	// extraTTL is the part of each lifetime that dnsExtraTTL has added. It is nil until the setting is known.
	extraTTL *time.Duration

	// The policy, as the engine has compiled it.
	chains    map[policy.ChainID]*namedChain // only chains with DNS names
	endpoints map[string]policy.Endpoint
	host      hostPolicy

	clients  map[string]*Client // by interface
	byAddr   map[netip.Addr]*Client
	departed map[netip.Addr]*departed
	expiries expiryHeap
	usage    Usage
	evicted  uint64

	aliasCount  int // of all clients
	expiredSets map[expiredKey]*addressSet

	// The changes since the last Flush.
	version     uint64 // of the next Flush
	dirtySets   map[*addressSet]bool
	dirtyChains map[policy.ChainID]bool

	journal []Record // the changes since the last Journal
}

// New returns an empty Cache.
func New(limits Limits) *Cache {
	return &Cache{
		limits: limits, version: 1, chains: map[policy.ChainID]*namedChain{}, endpoints: map[string]policy.Endpoint{},
		clients: map[string]*Client{}, byAddr: map[netip.Addr]*Client{}, departed: map[netip.Addr]*departed{},
		dirtySets: map[*addressSet]bool{}, dirtyChains: map[policy.ChainID]bool{}, expiredSets: map[expiredKey]*addressSet{},
	}
}

// Client is a pod or the host. A pod that gets other addresses is another Client.
type Client struct {
	Interface string
	ID        model.PolicyEndpointID // zero for the host
	// Watched is set if the client's answers are needed. Another client stays until its entries are swept, so that a
	// policy can be replaced without a loss.
	Watched bool
	// LimitReached is the last time that a limit ended or refused an allowed entry.
	LimitReached time.Time

	addrs   []netip.Addr // nil for the host
	chains  map[policy.ChainID]bool
	lists   map[string]*list // the DNS names of those chains, by domain.Set.ID
	entries map[netip.Addr][]*entry
	usage   Usage

	aliases    map[string][]*alias // by target
	aliasCount int
}

func (c *Client) String() string {
	switch {
	case c.Interface == Host:
		return "the host"
	case c.ID.Name == "":
		return "the pod on " + c.Interface
	}
	return c.ID.String()
}

// HasRules reports whether a policy with DNS names applies to the client. It may be staged.
func (c *Client) HasRules() bool { return len(c.chains) > 0 }

// Enforced reports whether a policy with DNS names that is not staged applies to the client.
func (c *Client) Enforced() bool {
	for id := range c.chains {
		if !id.Policy.Kind.Staged() {
			return true
		}
	}
	return false
}

// list is the DNS names of a rule, with the addresses that one client has resolved them to.
type list struct {
	names *domain.Set
	sets  [2]*addressSet // of IPv4 and IPv6; nil until the first address
}

var families = [2]policy.Family{policy.IPv4, policy.IPv6}

func familyIndex(a netip.Addr) int {
	if a.Is4() {
		return 0
	}
	return 1
}
