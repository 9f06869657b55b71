package flowtable

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// SetDNSServers excludes the ports of the trusted servers. A change of the ports deletes the table, which also ends
// the offload of existing connections. It does not block.
func (o *Offload) SetDNSServers(servers model.DNSServers) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ports := dnsPorts(servers)
	if servers.Pending {
		ports = dnsPorts(servers, o.settings.dnsPorts...)
	}
	if !slices.Equal(ports, o.settings.dnsPorts) {
		o.settings.dnsPorts = ports
		o.loop.Poke()
	}
}

// dnsPorts always includes 53, so that the first policy with names usually costs no deletion of the table.
func dnsPorts(servers model.DNSServers, others ...uint16) []uint16 {
	ports := append([]uint16{53}, others...)
	for _, server := range slices.Concat(servers.Trusted, servers.NodeLocal) {
		ports = append(ports, server.Port())
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
