package status

import (
	"errors"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// TestAddProblems checks that two parts report a field once, and that one part may report it twice.
func TestAddProblems(t *testing.T) {
	web := model.Object{Kind: "NetworkPolicy", Namespace: "shop", Name: "web"}
	read := model.Problem{Object: web, Source: "web.yaml", Field: ".spec.ingress[0].http", Message: "is ignored", Ignored: true}
	engine := model.Problem{Object: web, Field: read.Field, Message: "is not supported", Ignored: true}
	tier := model.Problem{Object: web, Field: ".spec.tier", Message: "is nosuch"}
	other := tier
	other.Message = "is empty"
	var st Status
	for _, part := range [][]model.Problem{{read}, nil, {engine, tier, other}, {tier}} {
		st.AddProblems(part)
	}
	if want := []model.Problem{read, tier, other}; !slices.Equal(st.Problems, want) {
		t.Errorf("got %v, want %v", st.Problems, want)
	}
}

// countingPart counts the calls that may read the kernel.
type countingPart struct{ slowReads int }

func (p *countingPart) AddStatus(st *Status, detailed bool) {
	st.MTU = 1500
	if detailed {
		p.slowReads++
	}
}

func (p *countingPart) Faults() fault.List {
	p.slowReads++
	return fault.List{faultMetrics.New(fault.ThisNode, "warning")}
}

func TestCollector(t *testing.T) {
	part := new(countingPart)
	fails := func(text string) Check { return func() error { return errors.New(text) } }
	c := Collector{Parts: []Part{part}, Ready: All(func() error { return nil }, fails("first"), fails("second"))}
	for range 3 {
		if st := c.Summary(); st.MTU != 1500 || st.Ready || st.NotReady != "first" || len(st.Warnings) != 1 {
			t.Errorf("summary %+v", st)
		}
	}
	if part.slowReads != 1 {
		t.Errorf("three summaries made %d slow reads, want 1", part.slowReads)
	}
	if c.Status(); part.slowReads != 3 {
		t.Errorf("a status made %d slow reads, want 2", part.slowReads-1)
	}
}
