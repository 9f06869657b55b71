package main

import "testing"

func TestCheckShort(t *testing.T) {
	s := suite{short: []string{"ingress", "egress"}}
	ingress := spec{name: "[sig-network] allows ingress", outcome: "passed"}
	for name, c := range map[string]struct {
		other    spec
		complete bool
	}{
		"both ran":            {spec{name: "[sig-network] allows egress", outcome: "passed"}, true},
		"one was renamed":     {spec{name: "[sig-network] allows outgoing packets", outcome: "passed"}, false},
		"one skipped itself":  {spec{name: "[sig-network] allows egress", outcome: notRun}, false},
		"one has two matches": {spec{name: "[sig-network] denies ingress", outcome: "passed"}, false},
	} {
		if err := s.checkShort([]spec{ingress, c.other}); (err == nil) != c.complete {
			t.Errorf("%s: %v", name, err)
		}
	}
}
