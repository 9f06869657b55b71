package status

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// FlowRecords is the state of the flow recorder.
type FlowRecords struct {
	// Inactive is the reason why the node does not record. The other fields are then empty.
	Inactive    string    `json:"inactive,omitempty"`
	Since       time.Time `json:"since,omitzero"` // the start of the history
	StoredBytes int64     `json:"storedBytes"`
	// LostStarts and LostEnds count the conntrack events that the kernel has dropped since this agent began to record.
	LostStarts uint64      `json:"lostStarts"`
	LostEnds   uint64      `json:"lostEnds"`
	Totals     []FlowTotal `json:"totals,omitempty"`
}

// FlowClass has the labels of the flow metrics.
type FlowClass struct {
	Namespace string `json:"namespace"` // of the local pod; empty for the host
	Direction string `json:"direction"`
	Action    string `json:"action"`
}

// FlowTotal counts the traffic of a class, with its replies.
type FlowTotal struct {
	FlowClass
	Connections uint64 `json:"connections"`
	Packets     uint64 `json:"packets"`
	Bytes       uint64 `json:"bytes"`
}

func formatFlowRecords(st *Status) []string {
	f := st.FlowRecords
	switch {
	case f == nil:
		return nil
	case f.Inactive != "":
		return row("inactive: %s", f.Inactive)
	}
	return row("since %s, %d KiB on disk, lost events: %d", f.Since.Format(time.RFC3339), f.StoredBytes>>10, f.LostStarts+f.LostEnds)
}

var (
	descFlowRecording   = desc("flow_recording", "1 while flows are recorded, 0 while recording is enabled but inactive.")
	descFlowStored      = desc("flow_stored_bytes", "Size of the flow history on disk.")
	descFlowLost        = desc("flow_lost_events_total", "Conntrack events that the kernel has dropped: new or destroy.", "event")
	descFlowConnections = desc("flow_connections_total", "Connections of local pods. The host has an empty namespace.", "namespace", "direction", "action")
	descFlowPackets     = desc("flow_packets_total", "Packets of local pods' connections, with replies.", "namespace", "direction", "action")
	descFlowBytes       = desc("flow_bytes_total", "Bytes of local pods' connections, with replies.", "namespace", "direction", "action")
)

func collectFlowRecords(ch chan<- prometheus.Metric, f *FlowRecords) {
	if f == nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(descFlowRecording, prometheus.GaugeValue, truth(f.Inactive == ""))
	if f.Inactive != "" {
		return
	}
	ch <- prometheus.MustNewConstMetric(descFlowStored, prometheus.GaugeValue, float64(f.StoredBytes))
	counter := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	counter(descFlowLost, f.LostStarts, "new")
	counter(descFlowLost, f.LostEnds, "destroy")
	for _, t := range f.Totals {
		counter(descFlowConnections, t.Connections, t.Namespace, t.Direction, t.Action)
		counter(descFlowPackets, t.Packets, t.Namespace, t.Direction, t.Action)
		counter(descFlowBytes, t.Bytes, t.Namespace, t.Direction, t.Action)
	}
}
