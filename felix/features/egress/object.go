package egress

import (
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
)

// object is something in the kernel that belongs to one family. All objects are comparable.
type object interface{ key() key }

// key identifies an object. Writing an object replaces the one with its key.
type key struct {
	kind    kind
	routing rtnl.Object
	nft     owned.Key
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
