package controller

import (
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// errNoFreeAddress is returned when all candidate pools are exhausted.
var errNoFreeAddress = errors.New("no free address")

// choice is a free address and its block. If entry is nil, the block must be claimed first.
type choice struct {
	entry *entry
	cidr  netip.Prefix
	addr  netip.Addr
}

// choose picks a free address of the first pool that has one. blocks must be all blocks of the cluster, sorted by
// address. It never picks a used address, and picks an undesirable one only if no pool has another.
func choose(pools []*model.Pool, v *view, blocks []*entry, now time.Time, used, undesirable func(netip.Addr) bool) (choice, error) {
	either := func(a netip.Addr) bool { return used(a) || undesirable(a) }
	for _, skip := range []func(netip.Addr) bool{either, used} {
		for _, pool := range pools {
			if c, ok := anyOf(pool, loadBalancerAffinity, v, blocks, now, skip); ok {
				return c, nil
			}
		}
	}
	var names []string
	for _, pool := range pools {
		names = append(names, pool.Name)
	}
	return choice{}, fmt.Errorf("%w in IPPool %v", errNoFreeAddress, names)
}

// resemblesSubnet reports whether a looks like the network or broadcast address of a /24, which some routers drop, or
// like the Subnet-Router anycast address of a /64 (RFC 4291, section 2.6.1).
func resemblesSubnet(a netip.Addr) bool {
	if a.Is4() {
		last := a.As4()[3]
		return last == 0 || last == 255
	}
	return netip.PrefixFrom(a, 64).Masked().Addr() == a
}

// smallestBlock returns the longest prefix length of a block in the pool. A widened LoadBalancer pool inherits blocks of
// any size, and fills the space around them with smaller ones. No route depends on those blocks.
func smallestBlock(pool *model.Pool) int {
	if pool.Allows(model.UseLoadBalancer) {
		return pool.CIDR.Addr().BitLen()
	}
	return pool.BlockSize
}

// locate is exact for an address that Services may already have.
func locate(pool *model.Pool, a netip.Addr, blocks []*entry) (choice, error) {
	if c, ok := slotOf(blocks, a); ok {
		return c, nil
	}
	return exact(pool, a, blocks)
}

// exact returns a as the choice if it is free. It ignores IPReservations, which only restrict automatic assignment.
func exact(pool *model.Pool, a netip.Addr, blocks []*entry) (choice, error) {
	for _, e := range blocks {
		if !e.cidr.IsValid() || !e.cidr.Contains(a) {
			continue
		}
		if e.block == nil {
			return choice{}, fmt.Errorf("address %s: its IPAMBlock %s is malformed", a, e.cidr)
		}
		if s := e.block.Slots[e.block.Ordinal(a)]; s.Handle != "" {
			return choice{}, fmt.Errorf("address %s is in use by %s", a, holder(s))
		}
		if e.cidr.Bits() != pool.BlockSize && !pool.Allows(model.UseLoadBalancer) {
			return choice{}, fmt.Errorf("address %s is in block %s, but IPPool %s has blockSize %d; delete that block once it is unused", a, e.cidr, pool.Name, pool.BlockSize)
		}
		return choice{e, e.cidr, a}, nil
	}
	for size := pool.BlockSize; size <= smallestBlock(pool); size++ {
		cidr := netip.PrefixFrom(a, size).Masked()
		if !slices.ContainsFunc(blocks, func(e *entry) bool { return e.cidr.Overlaps(cidr) }) {
			return choice{nil, cidr, a}, nil
		}
	}
	return choice{}, fmt.Errorf("address %s: its block overlaps a block of another size than that of IPPool %s", a, pool.Name)
}

// holder describes the owner of an allocated slot, for error messages.
func holder(s ipam.Slot) string {
	switch {
	case s.Attrs[attrService] != "":
		return "Service " + s.Attrs[ipam.AttrNamespace] + "/" + s.Attrs[attrService]
	case isEgress(s):
		return "EgressGateway " + gatewayOf(s).String()
	case s.Attrs[ipam.AttrPod] != "":
		return "Pod " + s.Attrs[ipam.AttrNamespace] + "/" + s.Attrs[ipam.AttrPod]
	case s.Attrs[ipam.AttrNode] != "":
		return "Node " + s.Attrs[ipam.AttrNode]
	}
	return s.Handle
}

// anyOf picks the longest-unused address in one of the pool's blocks with this affinity. If there is none, it picks
// the first address of an unclaimed block. It omits reserved addresses, and those for which skip is true.
func anyOf(pool *model.Pool, affinity string, v *view, blocks []*entry, now time.Time, skip func(netip.Addr) bool) (choice, bool) {
	available := func(a netip.Addr) bool { return pool.CIDR.Contains(a) && !reserved(v.snap.Reservations, a) && !skip(a) }
	var taken []netip.Prefix
	for _, e := range blocks {
		if !e.cidr.IsValid() || !e.cidr.Overlaps(pool.CIDR) {
			continue
		}
		taken = append(taken, e.cidr)
		if e.block == nil || e.block.Affinity != affinity || e.cidr.Bits() != pool.BlockSize && !pool.Allows(model.UseLoadBalancer) {
			continue
		}
		for _, i := range e.block.Unallocated {
			if a := e.block.Addr(i); !coolingDown(e.block.Slots[i], v.cooldown(), now) && available(a) {
				return choice{e, e.cidr, a}, true
			}
		}
	}
	for _, r := range v.snap.Reservations {
		if r.Overlaps(pool.CIDR) && r.Bits() <= pool.BlockSize {
			taken = append(taken, r)
		}
	}
	for size := pool.BlockSize; size <= smallestBlock(pool); {
		cidr, ok := firstGap(pool.CIDR, size, taken)
		if !ok {
			size++
			continue
		}
		for a := cidr.Addr(); cidr.Contains(a); a = a.Next() {
			if available(a) {
				return choice{nil, cidr, a}, true
			}
		}
		taken = append(taken, cidr)
	}
	return choice{}, false
}

// firstGap returns the first block of a pool that overlaps none of taken.
func firstGap(pool netip.Prefix, size int, taken []netip.Prefix) (netip.Prefix, bool) {
	taken = slices.Clone(taken)
	slices.SortFunc(taken, func(x, y netip.Prefix) int { return x.Addr().Compare(y.Addr()) })
	next := pool.Masked().Addr()
	for _, t := range taken {
		cidr := netip.PrefixFrom(next, size)
		if end := after(t); !cidr.Overlaps(t) && t.Addr().Compare(next) > 0 {
			break
		} else if !end.IsValid() {
			return netip.Prefix{}, false
		} else if end.Compare(next) > 0 {
			// Skip to the first block boundary at or after the end of t.
			next = boundary(end, size)
			if !next.IsValid() || !pool.Contains(next) {
				return netip.Prefix{}, false
			}
		}
	}
	return netip.PrefixFrom(next, size), pool.Contains(next)
}

// after returns the first address after p, or the zero Addr if p ends the address space.
func after(p netip.Prefix) netip.Addr {
	host := p.Addr().BitLen() - p.Bits()
	return plus(p.Masked().Addr(), new(big.Int).Lsh(big.NewInt(1), uint(host)))
}

// boundary rounds a up to the start of a block with prefix length size.
func boundary(a netip.Addr, size int) netip.Addr {
	p := netip.PrefixFrom(a, size).Masked()
	if p.Addr() == a {
		return a
	}
	return after(p)
}

func plus(a netip.Addr, n *big.Int) netip.Addr {
	sum := new(big.Int).Add(new(big.Int).SetBytes(a.AsSlice()), n)
	b := sum.Bytes()
	size := a.BitLen() / 8
	if len(b) > size {
		return netip.Addr{}
	}
	out, _ := netip.AddrFromSlice(append(make([]byte, size-len(b)), b...))
	return out
}
