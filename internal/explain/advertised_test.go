package explain

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// advertising is a world whose nodes advertise the Service address 198.51.100.1.
type advertising struct {
	world
	ads Advertisements
}

func (w *advertising) Advertisements(context.Context, netip.Addr) (Advertisements, error) {
	return w.ads, nil
}

func (w *advertising) WhyNotAdvertised(context.Context, netip.Addr) (string, map[string]string) {
	return "", nil
}

func TestAdvertised(t *testing.T) {
	router, node := netip.MustParseAddr("10.0.0.254"), netip.MustParseAddr("10.0.0.3")
	route := func(prefix string, peer netip.Addr, sent bool) []model.RouteReasons {
		return []model.RouteReasons{{Prefix: netip.MustParsePrefix(prefix), Origin: "a Service", Advertised: []model.AdvertisedRoute{{Peers: []netip.Addr{peer}, Advertised: sent, Why: "a filter"}}}}
	}
	host, all := route("198.51.100.1/32", router, true), route("198.51.100.0/24", router, true)
	type routes = map[string][]model.RouteReasons
	for _, c := range []struct {
		name        string
		routes      routes
		unreachable map[string]string
		want        string
	}{
		{"the longest prefix", routes{"n1": all, "n2": host}, nil, "[n2] passes all checked steps; not checked: 192.0.2.1 is outside the cluster: the path from it to n2, which advertises 198.51.100.1/32"},
		{"a node without a rule", routes{"n2": all, "n3": all}, nil, "[n2 n3] depends on the selected node and backend|On n3 no kube-proxy rule"},
		{"a reply that bypasses the node", routes{"n1": all}, nil, "[n1] does not arrive|the reply bypasses n1"},
		{"only to nodes", routes{"n2": route("198.51.100.1/32", node, true)}, nil, "[n2] uncertain: 198.51.100.1/32 is advertised only to other nodes"},
		{"filtered", routes{"n2": route("198.51.100.1/32", router, false)}, nil, "[] does not arrive|no node advertises 198.51.100.1: on n2 198.51.100.1/32 is sent to no peer: a filter"},
		{"in no range", routes{"n2": nil}, nil, "[] does not arrive|no range of the BGPConfiguration"},
		{"an unreachable node", routes{"n2": nil}, map[string]string{"n1": "timeout"}, "[] uncertain: no node that was queried advertises"},
	} {
		w := &advertising{ads: Advertisements{Routes: c.routes, Unreachable: c.unreachable, NodeAddresses: map[netip.Addr]bool{node: true}}}
		w.change = func(node string, q HopRequest, h *Hop) {
			if q.To == netip.MustParseAddr("198.51.100.1") && node != "n3" {
				h.Backends = []netip.AddrPort{netip.MustParseAddrPort("10.1.2.1:8080")}
			}
		}
		a, err := Follow(t.Context(), w, "", ping("192.0.2.1", "198.51.100.1"))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		got := fmt.Sprint(a.Entries, " ", a.Text().Summary, a.Text().Trips)
		for want := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(got, want) {
				t.Errorf("%s: lacks %q: %s", c.name, want, got)
			}
		}
	}
	if _, err := Follow(t.Context(), &advertising{ads: Advertisements{Routes: routes{"n1": nil}}}, "", ping("192.0.2.1", "192.0.2.2")); err == nil {
		t.Error("no error for an address that is unrelated to the cluster")
	}
}
