package status

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

var faultConsequence = fault.Declare("test-consequence", fault.Critical, "", "").CausedBy(faultMetrics.Code)

type faultyPart struct{}

func (faultyPart) AddStatus(st *Status, _ bool) {
	pool := model.Object{Kind: "IPPool", Name: "a"}
	st.AddProblems([]model.Problem{
		{Object: pool, Field: ".spec.cidr", Message: "invalid"},
		{Object: pool, Message: "follows", Ignored: true, Code: faultConsequence.Code},
	})
}

func (faultyPart) Faults() fault.List {
	return fault.List{faultConsequence.New("link eth0", "second"), faultMetrics.New(fault.ThisNode, "first")}
}

func describeFaults(list fault.List) (out []string) {
	for _, f := range list {
		out = append(out, fmt.Sprintf("%s|%s|%s|%s|%v", f.Effect, f.Severity, f.Object, f, f.Consequences))
	}
	return out
}

// TestFaults checks the JSON of an agent. The released keys keep all entries, also the folded ones.
func TestFaults(t *testing.T) {
	c := Collector{Node: "n1", Parts: []Part{faultyPart{}}, Ready: All()}
	text, err := json.Marshal(c.Status())
	if err != nil {
		t.Fatal(err)
	}
	var st Status
	if err := json.Unmarshal(text, &st); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"Warning|warning|Node n1|first [metrics-not-served]|[second [test-consequence] IPPool a: follows [test-consequence]]",
		"Not applied|warning|IPPool a|IPPool a: .spec.cidr: invalid [object-not-applied]|[]",
	}
	if got := describeFaults(st.AllFaults()); !slices.Equal(got, want) || len(st.Warnings) != 2 || len(st.Problems) != 2 {
		t.Errorf("got %q\nwant %q\nJSON %s", got, want, text)
	}

	st.Faults = nil // as from release 0.6.0
	want = []string{"Warning||Node n1|second|[]", "Warning||Node n1|first|[]", want[1], "Ignored|info|IPPool a|IPPool a: follows [field-ignored]|[]"}
	if got := describeFaults(st.AllFaults()); !slices.Equal(got, want) {
		t.Errorf("an older agent: got %q\nwant %q", got, want)
	}
}
