package reach

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// TestConfirm uses four nodes without BGP. n0 is in another subnet, and n3 has no pod.
func TestConfirm(t *testing.T) {
	c := newCluster(4)
	c[0].moveToOtherSubnet()
	statuses := map[string]status.Status{}
	for i, n := range c {
		if i < 3 {
			n.Endpoints = []model.Endpoint{{Addresses: []netip.Addr{n.Blocks[0].Addr(), n.Blocks[1].Addr()}}}
		}
		statuses[n.Node] = n.Status
	}
	findings, _ := c.check()
	probes := New(statuses).Probes(findings)
	if len(findings) != 4 || len(probes) != 10 {
		t.Fatalf("findings %q, probes %v", findings, probes)
	}
	for _, x := range []struct {
		name    string
		arrives func(Probe) bool
		want    []int // the number of blocks in each finding
	}{
		{"static routes", func(Probe) bool { return true }, nil},
		{"no routes", func(Probe) bool { return false }, []int{2, 2, 2, 2}},
		{"static routes for IPv4", func(p Probe) bool { return p.Pod.Is4() }, []int{1, 1, 1, 1}},
		{"static routes within a subnet", func(p Probe) bool { return p.From != "n0" && p.Owner != "n0" }, []int{2, 2, 2, 2}},
		{"one static route is missing", func(p Probe) bool { return p.Pod != c[1].Blocks[0].Addr() }, []int{1, 1}},
		{"old agents", nil, []int{2, 2, 2, 2}},
	} {
		arrived := map[Probe]bool{}
		for _, p := range probes {
			if x.arrives != nil {
				arrived[p] = x.arrives(p)
			}
		}
		var got []int
		for _, f := range Confirm(findings, arrived) {
			got = append(got, len(f.Blocks))
		}
		if !slices.Equal(got, x.want) {
			t.Errorf("%s: got %v, want %v", x.name, got, x.want)
		}
	}
}
