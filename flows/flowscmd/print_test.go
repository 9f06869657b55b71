package flowscmd

import (
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
)

func TestRuleOfDefaultDecision(t *testing.T) {
	for d, want := range map[flows.Decision]string{
		{Place: flows.WorkloadIngress}:                            "no policy",
		{Place: "host ingress", Denied: true}:                     "no policy",
		{Place: flows.WorkloadIngress, Denied: true}:              "the pod's ingress policy is pending",
		{Place: flows.WorkloadEgress, Egress: true, Denied: true}: "the pod's egress policy is pending",
	} {
		d.Reason = flows.ByDefault
		pod := flows.End{Identity: &flows.Identity{Type: flows.Workload, Name: "web"}}
		cells := new(printer).row(&flows.Flow{Source: pod, Dest: pod, Decisions: []flows.Decision{d}}, time.Time{})
		if got := cells[len(cells)-1]; got != want {
			t.Errorf("%#v: rule %q, want %q", d, got, want)
		}
	}
}
