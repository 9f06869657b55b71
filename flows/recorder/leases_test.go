package recorder

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

// TestReusedAddress gives an address to a new pod while late events of the previous pod are still accepted.
func TestReusedAddress(t *testing.T) {
	l, a := newLeases(), netip.MustParseAddr("10.0.0.1")
	attached := []model.PolicyEndpoint{{Interface: "cali1", Addresses: []netip.Addr{a}}}
	first := model.PolicyEndpointID{Namespace: "shop", Name: "first"}
	second := model.PolicyEndpointID{Namespace: "shop", Name: "second"}
	l.setPod(first, attached, 5000)
	l.setPod(first, nil, 10_000)
	l.setPod(second, attached, 11_000)
	l.setPod(second, nil, 20_000)
	check := func(at flows.Millis, want string) {
		t.Helper()
		got := ""
		if owner := l.owner(a, at); owner.id != 0 {
			got = owner.Name
		}
		if got != want {
			t.Errorf("a connection of %d ms belongs to %q, want %q", at, got, want)
		}
	}
	check(1000, "first")
	check(10_999, "first")
	check(11_000, "second")
	check(20_000+lateEvent, "second")
	check(20_001+lateEvent, "")

	l.prune(10_000 + linger)
	check(6000, "first")
	l.prune(10_001 + linger)
	check(6000, "second")
	l.prune(20_001 + linger)
	check(15_000, "")
}
