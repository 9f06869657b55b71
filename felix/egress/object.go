package egress

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/nftables/owned"
)

// object is something in the kernel that belongs to one family. All objects are comparable.
type object interface{ key() key }

// key identifies an object. Writing an object replaces the one with its key.
type key struct {
	kind   kind
	name   string
	prefix netip.Prefix
	number int
	nft    owned.Key
}

// kind is the type of an object. Objects are written in the order of their kinds.
type kind uint8

const (
	kindNeighbour kind = iota
	kindRoute
	kindRule
	kindGuard
	kindNFTables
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

// aliasRule is the routing rule that selects the table of slotReturn for the aliases. A holder's reverse path check and its
// ICMP errors need a route to them without a mark.
type aliasRule struct{ priority int }

func (r aliasRule) key() key { return key{kind: kindRule, name: "aliases", number: r.priority} }

// nftObject is the nftables table, or one of its sets, chains and elements.
type nftObject struct{ owned.Object }

func (o nftObject) key() key { return key{kind: kindNFTables, nft: o.Key} }

// activeTable is the nftables table itself.
var activeTable = nftObject{owned.Active()}

// element returns an element of a set, with its verdict if the set is a map.
func element(set, member, verdict string) nftObject {
	return nftObject{owned.Element(set, member, verdict)}
}

func chainKey(name string) key { return nftObject{owned.Chain(name, "")}.key() }

// nftPart returns the zero Object unless o belongs to nftables.
func nftPart(o object) owned.Object {
	n, _ := o.(nftObject)
	return n.Object
}

// satisfies reports whether an object in the kernel is the desired one with its key. have may be nil.
func satisfies(have, want object) bool {
	if n, ok := want.(nftObject); ok {
		return nftPart(have).Satisfies(n.Object)
	}
	return have == want
}
