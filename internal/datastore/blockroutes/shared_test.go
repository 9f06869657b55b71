package blockroutes

import (
	"net/netip"
	"slices"
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// TestShared checks that the target of a migration is neither a borrower for routes nor a waiting node.
func TestShared(t *testing.T) {
	affinity := "host:a"
	b := Of(netip.MustParsePrefix("10.0.0.0/31"), &v3.IPAMBlockSpec{
		Affinity: &affinity, Allocations: []*int{nil, new(int)},
		Attributes: []v3.AllocationAttribute{{
			ActiveOwnerAttrs:    map[string]string{"node": "a", "pod": "source"},
			AlternateOwnerAttrs: map[string]string{"node": "b", "pod": "target", "vmim-uid": "m"},
		}},
	})
	want := []model.SharedAddress{{
		Addr: netip.MustParseAddr("10.0.0.1"), Active: model.Holder{Node: "a", Pod: "source"}, Alternate: model.Holder{Node: "b", Pod: "target", MigrationUID: "m"},
	}}
	if !slices.Equal(b.Shared, want) || len(b.Lent) > 0 {
		t.Errorf("shared %v and lent %v, want %v and none", b.Shared, b.Lent, want)
	}
	if waiting := Waiting(map[string]string{BorrowerLabel("b"): "b"}, b); len(waiting) > 0 {
		t.Errorf("waiting nodes %v, want none", waiting)
	}
}
