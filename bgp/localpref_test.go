package bgp

import (
	"slices"
	"testing"
)

// TestPriorityAsLocalPref checks the LOCAL_PREF beside Calico 3.32. A Service's own value stays.
func TestPriorityAsLocalPref(t *testing.T) {
	snap := base()
	snap.BGP.PriorityAsLocalPref, snap.BGP.RoutePriority4, snap.BGP.RoutePriority6 = true, 1024, 2000
	services := []Advert{{Prefix: prefix("192.0.2.1/32")}, {Prefix: prefix("192.0.2.2/32"), LocalPref: 7}, {Prefix: prefix("fd00:96::/108")}}
	var got []uint32
	for _, a := range WithServices(snap, nil, services) {
		got = append(got, a.LocalPref)
	}
	if want := []uint32{2147482623, 7, 2147481647}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
