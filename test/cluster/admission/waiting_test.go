package admission_test

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
)

// TestWaitingMark checks that admission lets an agent set and clear its waiting mark in another node's block,
// with and without an address there.
func TestWaitingMark(t *testing.T) {
	c := setUp(t)
	log := slog.New(slog.DiscardHandler)
	owner, err := kube.New(kube.Config{Clients: agentClients(t, c.admin, other), Node: other, Log: log})
	must(t, err)
	waits, err := kube.New(kube.Config{Clients: c.agent, Node: own, Log: log})
	must(t, err)
	b := ipam.NewBlock(netip.MustParsePrefix("10.78.0.0/30"), other, time.Now().Truncate(time.Second))
	must(t, owner.Create(t.Context(), b))
	setAndClear := func() {
		t.Helper()
		for _, marks := range [][]string{{model.NodeMark(own)}, nil} {
			mine, err := waits.Get(t.Context(), b.CIDR)
			must(t, err)
			mine.Waiting = marks
			must(t, waits.Update(t.Context(), mine))
			b, err = owner.Get(t.Context(), b.CIDR)
			must(t, err)
			if !slices.Equal(b.Waiting, marks) {
				t.Errorf("the owner reads the marks %v, want %v; borrowers: %v", b.Waiting, marks, b.Borrowers())
			}
		}
	}
	setAndClear()
	b, err = waits.Get(t.Context(), b.CIDR)
	must(t, err)
	b.Slots[0] = ipam.Slot{Handle: ipam.StashPrefix + own, Attrs: map[string]string{ipam.AttrNode: own}}
	b.Unallocated = b.Unallocated[1:]
	must(t, waits.Update(t.Context(), b))
	setAndClear()
}
