package campaign

import (
	"net/netip"
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestExcusesFollowAWorkload has a workload that moves from n1 to n2 in second 5.
func TestExcusesFollowAWorkload(t *testing.T) {
	n1, n2 := &host{}, &host{}
	w := &workload{}
	w.stays.events = []event{{host: n1, begin: at(0), end: at(5)}, {host: n2, begin: at(5)}}
	p := newProbe(traffic.UDPFlow, &host{}, nil, "vm", netip.AddrPortFrom(netip.IPv6Loopback(), portAllowed))
	p.workload, p.steered = w, false
	sent := packet{traffic.Packet{Sent: at(7), Last: at(7)}, p}
	for name, c := range map[string]struct {
		fault           event
		loss, forbidden bool
	}{
		"its node":           {event{kind: rulesRemoved, host: n2}, true, true},
		"its previous node":  {event{kind: rulesRemoved, host: n1}, false, false},
		"its switch":         {event{kind: guestSwitch, workload: w}, true, false},
		"another switch":     {event{kind: guestSwitch, workload: &workload{}}, false, false},
		"transit":            {event{kind: migrationFailure, workload: w, filter: transitFilter}, true, false},
		"transit for IPv4":   {event{kind: migrationFailure, workload: w, filter: transitFilterIPv4}, false, false},
		"a failed migration": {event{kind: migrationFailure, workload: w}, false, false},
	} {
		x, excused := excuseFor(c.fault, []event{c.fault})
		open := window{excuse: x, fault: c.fault, begin: at(0), end: at(10)}
		loss, forbidden := excused && open.covers(sent, true), excused && open.covers(sent, false)
		if loss != c.loss || forbidden != c.forbidden {
			t.Errorf("%s excuses a loss: %t, and a forbidden packet: %t", name, loss, forbidden)
		}
	}
}

func TestPersistentAddressIsLeakedOrLost(t *testing.T) {
	book := newAddressBook()
	var block v3.IPAMBlock
	block.Spec.CIDR = "10.244.0.0/32"
	block.Spec.Allocations = []*int{new(0)}
	block.Spec.Attributes = []v3.AllocationAttribute{{HandleID: new("causeway.vmi.persistent.vm")}}
	if book.compare([]v3.IPAMBlock{block}) == nil {
		t.Error("the vacant address of a deleted machine is no leak")
	}
	block.Spec.Allocations[0] = nil
	book.reserved[netip.MustParseAddr("10.244.0.0")] = newWorkload("vmi", "vm")
	if book.compare([]v3.IPAMBlock{block}) == nil {
		t.Error("the address of an existing machine may be free")
	}
}
