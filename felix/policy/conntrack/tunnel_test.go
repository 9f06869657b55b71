package conntrack_test

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// TestTunnelsAreNotCut checks the outer flows of tunnels behind a host endpoint that denies everything.
func TestTunnelsAreNotCut(t *testing.T) {
	r := newRules(t)
	if err := r.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Kind: model.EndpointHost, Name: "h"}, Interface: "eth0"}); err != nil {
		t.Fatal(err)
	}
	r.flush(t)
	guard := model.EncapGuard{IPIP: true, VXLANPort: 4789, Sources: []netip.Prefix{netip.MustParsePrefix("10.9.0.2/32")}}
	if !r.SetEncapsulation(guard, model.EncapGuard{}).All || r.SetEncapsulation(guard, model.EncapGuard{}).All {
		t.Error("a change of the peers, and only that, must concern all flows")
	}
	for name, c := range map[string]struct {
		protocol uint8
		from, to string
		toHost   bool
		want     conntrack.Verdict
	}{
		"VXLAN out":               {model.ProtocolUDP, "10.9.0.1:999", "10.9.0.2:4789", false, conntrack.Pass},
		"VXLAN to no node":        {model.ProtocolUDP, "10.9.0.1:999", "10.9.0.3:4789", false, conntrack.Cut},
		"IPIP to no node":         {4, "10.9.0.1:0", "10.9.0.3:0", false, conntrack.Cut},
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
		if p := f.Packet(); !c.toHost {
			p.Out = "eth0"
			if got := r.Trace(p).Allowed; got != (c.want == conntrack.Pass) {
				t.Errorf("%s: the trace has allowed=%v", name, got)
			}
		}
	}
}
