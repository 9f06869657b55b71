package status

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func egressStatus() Status {
	return Status{Node: "n1", Ready: true, Egress: &Egress{
		Addresses: []EgressAddress{
			{Address: netip.MustParseAddr("203.0.113.1"), Gateway: "a/red", Active: "n1", Held: true, Changes: 2, Pods: []string{"a/web"}},
			{Address: netip.MustParseAddr("203.0.113.2"), Gateway: "a/red", Active: "n2", Held: true},
			{Address: netip.MustParseAddr("2001:db8::1"), Gateway: "a/red", Pods: []string{"a/web"}},
		},
		Blocked: []EgressBlocked{{Pod: "a/db", To: netip.MustParsePrefix("0.0.0.0/0")}, {Pod: "a/db", To: netip.MustParsePrefix("::/0")}},
		Dropped: map[string]uint64{"blocked": 7},
	}}
}

func TestEgressMetrics(t *testing.T) {
	gather := func(st Status) (out []string) {
		reg := prometheus.NewPedanticRegistry()
		reg.MustRegister(collector{read: func() Status { return st }})
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if name, ok := strings.CutPrefix(f.GetName(), "causeway_egress_"); ok {
				for _, m := range f.Metric { // sorted by address, IPv6 first
					name += fmt.Sprint(" ", m.GetGauge().GetValue()+m.GetCounter().GetValue())
				}
				out = append(out, name)
			}
		}
		return out
	}
	want := []string{"address_active 1 0", "address_reachable 0 1 1", "blocked_pods 1", "clients 1 1 0", "dropped_total 7", "holder_changes_total 0 2 0"}
	if got := gather(egressStatus()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := gather(Status{}); got != nil {
		t.Errorf("while disabled: %q", got)
	}
}

func TestEgressRows(t *testing.T) {
	st := egressStatus()
	if want := (Row{"Egress", "active for 1 address, standby for 1; 1 client pod"}); !slices.Contains(st.Rows(), want) {
		t.Errorf("%v lacks %v", st.Rows(), want)
	}
	want := []Trouble{
		{Warned, "no holder of the egress address 2001:db8::1 replies; see causewayctl egress"},
		{Warned, "1 pod has no usable egress gateway; see causewayctl egress"},
	}
	if got := st.Troubles(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
