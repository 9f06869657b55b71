package egress

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"
)

// object is something in the kernel that belongs to one family. All objects are comparable.
type object interface{ key() key }

// key identifies an object. Writing an object replaces the one with its key.
type key struct {
	kind   kind
	name   string
	prefix netip.Prefix
	number int
}

// kind is the type of an object. Objects are written in the order of their kinds.
type kind uint8

const (
	kindNeighbour kind = iota
	kindRoute
	kindRule
	kindGuard
	kindTable // this and the following kinds belong to nftables
	kindSet
	kindChain
	kindElement
)

// neighbour is a permanent entry of the neighbour table.
type neighbour struct {
	device string
	addr   netip.Addr
	mac    string
}

func (n neighbour) key() key {
	return key{kind: kindNeighbour, name: n.device, prefix: hostPrefix(n.addr)}
}

// route is a route in the table of a slot. Without a device it is a blackhole or a throw route.
type route struct {
	slot      slot
	to        netip.Prefix
	device    string
	gateway   netip.Addr
	blackhole bool
	// The outer header, if the device is linkTunnel.
	local, remote netip.Addr
	vni           int
}

func (r route) key() key { return key{kind: kindRoute, prefix: r.to, number: int(r.slot)} }

// rule is the routing rule that selects the table of a slot by the packet's mark.
type rule struct {
	slot     slot
	priority int
}

func (r rule) key() key { return key{kind: kindRule, number: r.priority<<16 | int(r.slot)} }

// table is the nftables table.
type table struct{ flags uint32 }

func (table) key() key { return key{kind: kindTable} }

// set is a set or verdict map, named by one of the keys of setTypes.
type set string

func (s set) key() key { return key{kind: kindSet, name: string(s)} }

// chain is an nftables chain. One that was read from the kernel has only a name and a digest.
type chain struct {
	name   string
	hook   string // empty for a regular chain
	rules  string // one on each line
	digest string // the comment of each rule; it ends with their number. It is empty if the chain was altered.
}

func newChain(name, hook string, rules []string) chain {
	c := chain{name: name, hook: hook, rules: strings.Join(rules, "\n")}
	c.digest = fmt.Sprintf("%s/%d", digest(hook+c.rules), len(rules))
	return c
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}

func (c chain) key() key { return chainKey(c.name) }

func chainKey(name string) key { return key{kind: kindChain, name: name} }

// element is an element of a set, with its verdict if the set is a map. member is in the syntax of nft(8).
type element struct {
	set             set
	member, verdict string
}

func (e element) key() key { return key{kind: kindElement, name: string(e.set) + " " + e.member} }

// same reports whether two objects with one key are equal. a may be nil.
func same(a, b object) bool {
	if c, ok := a.(chain); ok {
		return c.digest == b.(chain).digest
	}
	return a == b
}
