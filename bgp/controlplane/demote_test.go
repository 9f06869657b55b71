package controlplane

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/bgp"
)

func TestDemote(t *testing.T) {
	balanced := []netip.Prefix{netip.MustParsePrefix("198.51.100.0/25")}
	for _, c := range []struct {
		prefix    string
		localOnly bool
		want      []string
	}{
		{"198.51.100.0/25", false, []string{"1:1", bgp.GracefulShutdown}},
		{"198.51.100.0/25", true, []string{"1:1", bgp.GracefulShutdown}},
		{"198.51.100.7/32", false, []string{"1:1", bgp.GracefulShutdown}},
		{"198.51.100.7/32", true, []string{"1:1"}},
		{"198.51.100.0/24", false, []string{"1:1"}},
		{"198.51.100.200/32", false, []string{"1:1"}},
	} {
		in := []bgp.Advert{{Prefix: netip.MustParsePrefix(c.prefix), LocalOnly: c.localOnly, Communities: []string{"1:1"}}}
		if got := demote(in, balanced)[0].Communities; !slices.Equal(got, c.want) || len(in[0].Communities) != 1 {
			t.Errorf("%+v: %q, and the input has %q", c, got, in[0].Communities)
		}
	}
}
