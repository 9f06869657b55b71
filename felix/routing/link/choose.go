package link

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// NextAddress returns the address that m selects on this host in the place of present. m must not be can-reach.
func NextAddress(m nodeaddr.Method, present netip.Prefix) (nodeaddr.Choice, error) {
	seen, err := readLinks()
	if err != nil {
		return nodeaddr.Choice{}, err
	}
	return nodeaddr.Choose(m, present.Addr().Is6(), nodeaddr.View{Links: bare(seen), Prefer: present})
}
