package felix

import (
	"slices"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
)

// The parts that request tunnel addresses.
const (
	byOverlay = iota
	byWireGuard
	requesters
)

// tunnelRequests joins their requests. IPAM frees each address that a request omits, so nothing is passed on until
// every part has made its first request (I3).
type tunnelRequests struct {
	set func([]model.Tunnel)

	mu      sync.Mutex
	tunnels [requesters][]model.Tunnel
	made    [requesters]bool
}

func (r *tunnelRequests) of(part int) func([]model.Tunnel) {
	return func(tunnels []model.Tunnel) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.tunnels[part], r.made[part] = tunnels, true
		if !slices.Contains(r.made[:], false) {
			r.set(slices.Concat(r.tunnels[:]...))
		}
	}
}
