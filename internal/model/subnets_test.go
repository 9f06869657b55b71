package model

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestSubnets(t *testing.T) {
	s := Snapshot{Connected: []netip.Prefix{netip.MustParsePrefix("10.2.0.0/16")}}
	for _, a := range []string{"10.1.0.1/16", "10.1.0.2/16", "10.1.0.3/24", "10.1.1.3/24", "10.1.0.4/32", "10.2.0.1/16", "10.1.0.5/16"} {
		s.Nodes = append(s.Nodes, Node{IPv4: netip.MustParsePrefix(a)})
	}
	s.Nodes[1].IPv6 = netip.MustParsePrefix("fd00::1/64")
	if got, want := fmt.Sprint(s.Subnets()), "[10.2.0.0/16 10.1.0.0/16 fd00::/64 10.1.0.0/24 10.1.1.0/24]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
