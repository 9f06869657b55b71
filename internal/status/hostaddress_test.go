package status

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestHostAddressMetrics(t *testing.T) {
	st := Status{HostAddresses: []HostAddress{
		{Address: netip.MustParseAddr("192.0.2.10"), Healthy: true, Peers: make([]netip.Addr, 2)},
		{Address: netip.MustParseAddr("2001:db8::10")},
	}}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector{read: func() Status { return st }})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []any
	for _, f := range families {
		if name, ok := strings.CutPrefix(f.GetName(), "causeway_host_address_"); ok {
			got = append(got, name, f.Metric[0].GetGauge().GetValue(), f.Metric[1].GetGauge().GetValue())
		}
	}
	if want := "[healthy 1 0 peers 2 0]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
