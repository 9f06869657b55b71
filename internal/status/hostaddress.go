package status

import (
	"fmt"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// HostAddress is an address that the node serves while a local health check passes.
type HostAddress struct {
	Address netip.Addr   `json:"address"`
	Healthy bool         `json:"healthy"`         // the check passes, and the address is local
	Peers   []netip.Addr `json:"peers,omitempty"` // the BGP peers to which it is advertised
	Error   string       `json:"error,omitempty"` // why it is not advertised
}

var (
	descHostAddressHealthy = desc("host_address_healthy", "1 while the health check of a host address passes and the address is local.", "address")
	descHostAddressPeers   = desc("host_address_peers", "BGP peers to which the host address is advertised.", "address")
)

func collectHostAddresses(ch chan<- prometheus.Metric, addresses []HostAddress) {
	for _, a := range addresses {
		ch <- prometheus.MustNewConstMetric(descHostAddressHealthy, prometheus.GaugeValue, truth(a.Healthy), a.Address.String())
		ch <- prometheus.MustNewConstMetric(descHostAddressPeers, prometheus.GaugeValue, float64(len(a.Peers)), a.Address.String())
	}
}

func formatHostAddresses(st *Status) (rows []string) {
	for _, a := range st.HostAddresses {
		state := "unhealthy, withdrawn"
		if a.Healthy {
			state = "healthy, advertised to " + plural.Count(len(a.Peers), "peer", "peers")
		}
		rows = append(rows, fmt.Sprintf("%s: %s", a.Address, state))
	}
	return rows
}
