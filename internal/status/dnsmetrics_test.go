package status

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestDNSMetricsAndRows(t *testing.T) {
	var st Status
	gather := func() (out []string) {
		reg := prometheus.NewPedanticRegistry()
		reg.MustRegister(collector{read: func() Status { return st }})
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if name, ok := strings.CutPrefix(f.GetName(), "causeway_dns_"); ok {
				for _, m := range f.Metric {
					name += fmt.Sprint(" ", m.GetGauge().GetValue()+m.GetCounter().GetValue())
				}
				out = append(out, name)
			}
		}
		return slices.Concat(out, formatDNSPolicy(&st), formatDNSCounters(&st))
	}
	if got := gather(); len(got) > 0 {
		t.Errorf("while unused: %q", got)
	}
	st.DNSPolicy = &DNSPolicy{
		Learning: true, Servers: []netip.AddrPort{netip.MustParseAddrPort("10.96.0.10:53")}, Clients: 2, Allowed: 3, Other: 4,
		Answers: 9, Held: 8, Late: 7, Evicted: 6, Overruns: 5, Rejected: map[string]uint64{"malformed": 10},
	}
	want := []string{
		"answers_held_total 8", "answers_late_total 7", "answers_total 9", "clients 2", "evicted_total 6", "learning 1", "overruns_total 5", "rejected_total 10", "resolutions 3 4",
		"learning for 2 clients from 10.96.0.10:53",
		"3 addresses allowed, 4 other; 9 answers, 8 held, 7 late, evicted addresses: 6, overruns: 5, rejected (malformed): 10",
	}
	if got := gather(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if st.DNSPolicy.Servers = nil; !slices.Contains(gather(), "learning 0") {
		t.Errorf("without servers: %q", gather())
	}
}
