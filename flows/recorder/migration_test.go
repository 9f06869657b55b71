package recorder

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

// A machine leaves the node and returns.
func TestLeasesOfAMigration(t *testing.T) {
	l, a := newLeases(), netip.MustParseAddr("10.0.0.1")
	set := func(pod string, standby bool, now flows.Millis) {
		ep := model.PolicyEndpoint{Interface: "cali1", Addresses: []netip.Addr{a}, Owner: "VirtualMachine/vm", Standby: standby}
		l.setPod(model.PolicyEndpointID{Namespace: "shop", Name: pod}, []model.PolicyEndpoint{ep}, now)
	}
	set("first", false, 0)
	set("first", true, 10_000)
	set("second", true, 20_000)
	if got := l.owner(a, 25_000); got.id != 0 {
		t.Errorf("a standby pod has a lease: %+v", got.Identity)
	}
	set("second", false, 30_000)
	for at, want := range map[flows.Millis]string{5000: "first", 25_000: "second", 35_000: "second"} {
		if got := l.owner(a, at); got.id == 0 || got.Name != want || got.Owner != "VirtualMachine/vm" {
			t.Errorf("a connection of %d ms belongs to %+v, want %s", at, got.Identity, want)
		}
	}
}
