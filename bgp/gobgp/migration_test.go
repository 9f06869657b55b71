package gobgp

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// machine makes the node advertise egressPrefixes as the addresses of a migrating virtual machine.
func (l *lab) machine(preference model.Preference) {
	in := bgp.Input{Node: "n", Migrating: map[netip.Addr]model.Preference{}}
	in.Snapshot = &model.Snapshot{Nodes: []model.Node{{Name: "n", IPv4: netip.PrefixFrom(l.addr(1, 1), 24)}}}
	for _, p := range egressPrefixes {
		in.Migrating[p.Addr()] = preference
	}
	desired, _ := bgp.Desired(in)
	l.want.Adverts = desired.Adverts
	if l.node != nil {
		l.set()
	}
}

// TestMigrationOrder checks that a ToR without a policy sends all packets to the target while both nodes advertise.
func TestMigrationOrder(t *testing.T) { testMigrationOrder(t, birdRacks) }

func TestMigrationOrder_Slow(t *testing.T) { testMigrationOrder(t, frrRacks) }

func testMigrationOrder(t *testing.T, racks []rackKind) {
	t.Parallel()
	for _, c := range racks {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			first, second := newLab(t), newLab(t)
			tor := rackOf(t, c.asn, first, second)
			first.machine(model.PreferenceDemoted)
			first.start()
			second.start()
			c.start(tor, c.option, first, second)
			tor.awaitDelivery(first, "before the switch")
			learned := func() bool {
				found, err := first.node.HasTargetRoute(t.Context(), egressPrefixes[0].Addr())
				return err == nil && found
			}
			if learned() {
				t.Error("the source takes its own route for the target's")
			}
			second.machine(model.PreferenceElevated)
			tor.awaitDelivery(second, "after the switch")
			if c.option != "" { // otherwise the ToR's path has the nodes' AS
				first.eventually("the source has the target's route", learned)
			}

			second.machine(model.PreferenceDemoted)
			first.want.GracefulShutdown = true
			first.machine(model.PreferenceElevated)
			tor.awaitDelivery(first, "after a migration to a drained node")
		})
	}
}

// TestElevatedPriorityInFilters checks that an export rule distinguishes elevated routes from normal ones.
func TestElevatedPriorityInFilters(t *testing.T) {
	t.Parallel()
	for priority, c := range map[int]struct{ accepted, rejected model.Preference }{
		512:  {model.PreferenceElevated, model.PreferenceNormal},
		1024: {model.PreferenceNormal, model.PreferenceElevated},
	} {
		t.Run(string(c.accepted), func(t *testing.T) {
			t.Parallel()
			source, target := newLab(t), newLab(t)
			tor := rackOf(t, 65001, source, target)
			rules := []model.FilterRule{{Accept: true, Priority: priority}, {}}
			target.want.Filters = []model.BGPFilter{{Name: "f", ExportV4: rules, ExportV6: rules}}
			target.want.Priority4, target.want.Priority6 = 1024, 1024
			target.want.ElevatedPriorities = []int{512}
			for i := range target.want.Peers {
				target.want.Peers[i].Filters = "f"
			}
			source.machine(model.PreferenceDemoted)
			target.machine(c.accepted)
			source.start()
			target.start()
			tor.birdRack("", source, target)
			tor.awaitDelivery(target, "the priority matches")
			target.machine(c.rejected)
			tor.awaitDelivery(source, "the priority does not match")
		})
	}
}
