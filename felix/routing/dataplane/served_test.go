package dataplane

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestServed(t *testing.T) {
	snap := &model.Snapshot{
		Nodes: []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("192.0.2.1/24")}, {Name: "b", IPv6: netip.MustParsePrefix("2001:db8::1/128")}},
		BGP: model.BGPConfig{Services: model.ServiceRanges{
			ClusterIPs:      []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12"), netip.MustParsePrefix("2001:db8::/64")},
			ExternalIPs:     []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
			LoadBalancerIPs: []netip.Prefix{netip.MustParsePrefix("192.0.2.128/25"), netip.MustParsePrefix("10.96.0.0/12")},
		}},
	}
	if got := fmt.Sprint(Served(snap)); got != "[10.96.0.0/12 192.0.2.128/25]" {
		t.Errorf("Served = %s", got)
	}
}

func TestServiceRoutes(t *testing.T) {
	got := ServiceRoutes([]netip.Prefix{netip.MustParsePrefix("192.0.2.128/25"), netip.MustParsePrefix("2001:db8::/64")})
	want := []model.Route{{Prefix: netip.MustParsePrefix("192.0.2.128/25"), Type: model.RouteBlackhole}, {Prefix: netip.MustParsePrefix("2001:db8::/64"), Type: model.RouteBlackhole}}
	if !slices.EqualFunc(got, want, model.Route.Equal) {
		t.Errorf("%+v", got)
	}
}

// TestReserved checks that a Service range never blackholes pods. A range that is not advertised as a whole must not
// blackhole the addresses of another cluster either.
func TestReserved(t *testing.T) {
	p := netip.MustParsePrefix
	snap := &model.Snapshot{
		Pools: []model.Pool{
			{CIDR: p("10.97.64.0/18")}, {CIDR: p("fd00::/48")}, {CIDR: p("198.51.100.0/24"), Disabled: true},
			{CIDR: p("203.0.113.0/25"), AllowedUses: []model.Use{model.UseLoadBalancer}},
		},
		BGP: model.BGPConfig{Services: model.ServiceRanges{
			ClusterIPs: []netip.Prefix{p("10.97.0.0/16"), p("fd00::/108")}, ExternalIPs: []netip.Prefix{p("198.51.100.0/24")},
			LoadBalancerIPs: []netip.Prefix{p("203.0.113.0/24")}, Single: true,
		}},
	}
	for _, c := range []struct {
		name string
		got  []netip.Prefix
		want string
	}{
		{"Reserved", Reserved(snap), "[10.97.0.0/18 10.97.128.0/17 198.51.100.0/24 203.0.113.0/24]"},
		{"Blackholed", Blackholed(snap), "[10.97.0.0/18 10.97.128.0/17 198.51.100.0/24]"},
		{"ServedAggregates", ServedAggregates(snap), "[198.51.100.0/24]"},
	} {
		if fmt.Sprint(c.got) != c.want {
			t.Errorf("%s = %v, want %s", c.name, c.got, c.want)
		}
	}
}
