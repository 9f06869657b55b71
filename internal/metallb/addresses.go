package metallb

import (
	"net/netip"
	"strings"
)

// parseAddresses returns the fewest CIDRs that have exactly the addresses of a CIDR or of a range "first-last".
// It returns nil for any other text.
func parseAddresses(text string) (out []netip.Prefix) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil
		}
		return []netip.Prefix{p.Masked()}
	}
	first, _ := netip.ParseAddr(strings.TrimSpace(from))
	last, _ := netip.ParseAddr(strings.TrimSpace(to))
	if first.BitLen() != last.BitLen() || first.Zone() != "" || last.Zone() != "" {
		return nil
	}
	// Next returns an invalid address after the highest one.
	for first.IsValid() && !last.Less(first) {
		p := widestFrom(first, last)
		out = append(out, p)
		first = lastAddress(p).Next()
	}
	return out
}

// widestFrom returns the widest CIDR that begins at first and does not end after last.
func widestFrom(first, last netip.Addr) netip.Prefix {
	for bits := 0; ; bits++ {
		p := netip.PrefixFrom(first, bits)
		if p == p.Masked() && !last.Less(lastAddress(p)) {
			return p
		}
	}
}

func lastAddress(p netip.Prefix) netip.Addr {
	bytes := p.Addr().AsSlice()
	for bit := p.Bits(); bit < p.Addr().BitLen(); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}

// buggyAddresses returns the addresses of the IPv4 prefix p that end in .0 or .255.
func buggyAddresses(p netip.Prefix) (out []string) {
	for next := p.Addr(); p.Contains(next); {
		network := netip.PrefixFrom(next, 24).Masked()
		last := lastAddress(network)
		for _, a := range []netip.Addr{network.Addr(), last} {
			if p.Contains(a) {
				out = append(out, a.String()+"/32")
			}
		}
		next = last.Next()
	}
	return out
}
