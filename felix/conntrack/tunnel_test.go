package conntrack_test

import (
	"testing"

	"github.com/causeway-net/causeway/felix/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// TestTunnelsAreNotCut checks the outer flows of tunnels behind a host endpoint that denies everything.
func TestTunnelsAreNotCut(t *testing.T) {
	r := newRules(t)
	if err := r.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Kind: model.EndpointHost, Name: "h"}, Interface: "eth0"}); err != nil {
		t.Fatal(err)
	}
	r.flush(t)
	r.SetEncapsulation(model.EncapGuard{IPIP: true, VXLANPort: 4789}, model.EncapGuard{})
	for name, c := range map[string]struct {
		protocol uint8
		from, to string
		toHost   bool
		want     conntrack.Verdict
	}{
		"VXLAN out":               {model.ProtocolUDP, "10.9.0.1:999", "10.9.0.2:4789", false, conntrack.Pass},
		"VXLAN in":                {model.ProtocolUDP, "10.9.0.2:999", "10.9.0.1:4789", true, conntrack.Pass},
		"IPIP in":                 {4, "10.9.0.2:0", "10.9.0.1:0", true, conntrack.Pass},
		"another port":            {model.ProtocolUDP, "10.9.0.2:4789", "10.9.0.1:999", true, conntrack.Cut},
		"a family without tunnel": {model.ProtocolUDP, "[fd00::2]:999", "[fd00::1]:4789", true, conntrack.Cut},
		"from a pod":              {model.ProtocolUDP, "10.0.0.1:999", "10.9.0.1:4789", true, conntrack.Cut},
	} {
		f := flow(c.from, c.to, "")
		f.Protocol, f.FromHost, f.ToHost = c.protocol, !c.toHost, c.toHost
		if got := r.Verdict(f); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}
