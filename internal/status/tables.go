package status

import "github.com/prometheus/client_golang/prometheus"

// KernelTable is the usage of a kernel table that causes packet drops when it is full.
type KernelTable struct {
	Name    string `json:"name"` // conntrack, neighbour_ipv4 or neighbour_ipv6
	Entries uint64 `json:"entries"`
	Limit   uint64 `json:"limit"`
	Full    bool   `json:"full,omitempty"`
}

var (
	descTableEntries = desc("kernel_table_entries", "Entries of the kernel table: conntrack, neighbour_ipv4 or neighbour_ipv6. Includes permanent neighbours, which have no limit.", "table")
	descTableLimit   = desc("kernel_table_limit", "The limit of the kernel table: nf_conntrack_max or gc_thresh3.", "table")
	descTableFull    = desc("kernel_table_full", "1 while the kernel table is full and refuses entries.", "table")
)

func collectTables(ch chan<- prometheus.Metric, tables []KernelTable) {
	for _, t := range tables {
		ch <- prometheus.MustNewConstMetric(descTableEntries, prometheus.GaugeValue, float64(t.Entries), t.Name)
		ch <- prometheus.MustNewConstMetric(descTableLimit, prometheus.GaugeValue, float64(t.Limit), t.Name)
		ch <- prometheus.MustNewConstMetric(descTableFull, prometheus.GaugeValue, truth(t.Full), t.Name)
	}
}
