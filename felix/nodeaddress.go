package felix

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/routing/link"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// NextAddress is link.NextAddress.
func NextAddress(m nodeaddr.Method, present netip.Prefix) (nodeaddr.Choice, error) {
	return link.NextAddress(m, present)
}
