package link

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// LinkTo returns the name of the link with the most specific subnet that contains neighbour. It ignores pod links and
// tunnel devices. The name is empty if no subnet matches, or if local is valid and is not an address of that link. If
// Run has not read the links yet, the call reads them from the kernel.
func (u *Uplinks) LinkTo(neighbour, local netip.Addr) (string, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.seen == nil {
		seen, err := readLinks()
		if err != nil {
			return "", err
		}
		u.seen = seen
	}
	return linkTo(u.seen, neighbour, local), nil
}

func linkTo(links []seenLink, a, local netip.Addr) (name string) {
	best := -1
	for _, l := range links {
		if l.stub() || nodeaddr.Ours(l.Name) {
			continue
		}
		for _, p := range l.Addrs {
			if p.Addr() == a {
				return ""
			}
			if !p.IsSingleIP() && p.Contains(a) && p.Bits() > best {
				name, best = "", p.Bits()
				if !local.IsValid() || l.has(func(x netip.Addr) bool { return x == local }) {
					name = l.Name
				}
			}
		}
	}
	return name
}
