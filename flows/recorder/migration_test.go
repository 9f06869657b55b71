package recorder

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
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

func TestCopiedConnections(t *testing.T) {
	c, copied := newCounting(), *flow
	copied.Edited = true
	used := conntrack.Usage{ID: 1, Start: int64(epoch) * 1e6, Open: true, Answered: true}
	unused := used
	unused.ID = 2
	c.started(&copied, used, epoch)
	c.started(&copied, unused, epoch)
	c.dumpAll(epoch+1000, used, unused)
	c.destroyed(flow, unused, epoch+2000)
	if c.observations != 0 {
		t.Errorf("copies without packets are recorded: %+v", c.total)
	}
	used.Packets = [2]uint64{3, 3}
	c.destroyed(flow, used, epoch+3000)
	if c.total.Started != 0 || c.total.Packets != 3 || len(c.copies) != 0 {
		t.Errorf("got %+v and %d copies, want only 3 packets", c.total, len(c.copies))
	}
}
