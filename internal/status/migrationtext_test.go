package status

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestMigrations(t *testing.T) {
	m := Migration{Namespace: "shop", Machine: "db", Pod: "p", Route: "none", Location: "arriving", OtherNode: "a", Connections: 2}
	st := Status{Migrations: []Migration{m, m}}
	if want := (Row{"Migration", "shop/db in pod p: arriving, route none; other pod on a, 2 connections copied"}); !slices.Contains(st.Rows(), want) {
		t.Errorf("%v lacks %v", st.Rows(), want)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector{read: func() Status { return st }})
	families, err := registry.Gather()
	pods := 0.0
	for _, f := range families {
		if f.GetName() == "causeway_migration_pods" {
			pods = f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	if err != nil || pods != 2 {
		t.Errorf("the metric is %v, want 2; error %v", pods, err)
	}
}
