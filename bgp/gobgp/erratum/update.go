package erratum

import (
	"net"
	"net/netip"

	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

const defaultLocalPref = 100

// update is an UPDATE message from a log line. GoBGP's paths point to the same prefixes and attributes, so a change
// of their contents changes the paths. Attributes cannot be added or removed.
type update struct {
	attrs                []bgp.PathAttributeInterface
	announced, withdrawn []bgp.AddrPrefixInterface // including those of MP_REACH_NLRI and MP_UNREACH_NLRI
}

func updateOf(f log.Fields) update {
	var u update
	u.attrs, _ = f["attributes"].([]bgp.PathAttributeInterface)
	list := func(field string) []bgp.AddrPrefixInterface {
		prefixes, _ := f[field].([]*bgp.IPAddrPrefix)
		out := make([]bgp.AddrPrefixInterface, len(prefixes))
		for i, p := range prefixes {
			out[i] = p
		}
		return out
	}
	u.announced, u.withdrawn = list("nlri"), list("withdrawals")
	if a := find[*bgp.PathAttributeMpReachNLRI](u.attrs); a != nil {
		u.announced = append(u.announced, a.Value...)
	}
	if a := find[*bgp.PathAttributeMpUnreachNLRI](u.attrs); a != nil {
		u.withdrawn = append(u.withdrawn, a.Value...)
	}
	return u
}

// find returns the attribute of type T, or nil.
func find[T bgp.PathAttributeInterface](attrs []bgp.PathAttributeInterface) (none T) {
	for _, a := range attrs {
		if x, ok := a.(T); ok {
			return x
		}
	}
	return none
}

// prefixOf converts an IPv4 or IPv6 unicast NLRI. For other families it returns the zero Prefix.
func prefixOf(nlri bgp.AddrPrefixInterface) netip.Prefix {
	switch n := nlri.(type) {
	case *bgp.IPAddrPrefix:
		return netip.PrefixFrom(addrOf(n.Prefix), int(n.Length))
	case *bgp.IPv6AddrPrefix:
		a, _ := netip.AddrFromSlice(n.Prefix.To16())
		return netip.PrefixFrom(a, int(n.Length))
	}
	return netip.Prefix{}
}

func keyOf(nlri bgp.AddrPrefixInterface) pathKey {
	return pathKey{prefixOf(nlri), nlri.PathIdentifier()}
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// countAS returns how often an AS number occurs in the AS_PATH, which may be nil.
func countAS(path *bgp.PathAttributeAsPath, asn uint32) (n int) {
	if path == nil {
		return 0
	}
	for _, segment := range path.Value {
		for _, x := range segment.GetAS() {
			if x == asn {
				n++
			}
		}
	}
	return n
}
