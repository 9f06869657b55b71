package blockroutes

import (
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestWaiting checks that only a labelled node without an address counts as waiting, and never the block's owner.
func TestWaiting(t *testing.T) {
	b := model.Block{Node: "a", Lent: []model.Loan{{Node: "b"}}}
	labels := map[string]string{"x": "", BorrowerLabel("a"): "", BorrowerLabel("b"): "b", BorrowerLabel("c"): "c"}
	if got, want := Waiting(labels, b), []string{model.NodeMark("c")}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	delete(labels, BorrowerLabel("c"))
	if got := Waiting(labels, b); got != nil {
		t.Errorf("%v, want none", got)
	}
}
