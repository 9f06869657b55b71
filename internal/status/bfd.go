package status

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// BFD is the state of the BFD session with a BGP peer.
type BFD struct {
	State string    `json:"state"` // RFC 5880 section 4.1; empty if there is no session, see Error
	Since time.Time `json:"since,omitzero"`
	Peer  string    `json:"peer,omitempty"` // the session state that the peer reports
	// Interval is the negotiated transmit interval of this node, and Detection the negotiated detection time.
	Interval  time.Duration `json:"interval,omitempty"`
	Detection time.Duration `json:"detection,omitempty"`
	Multihop  bool          `json:"multihop,omitempty"`
	Losses    uint64        `json:"losses"`          // number of times that the session went down
	LostAt    time.Time     `json:"lostAt,omitzero"` // time of the last loss
	Reason    string        `json:"reason,omitempty"`
	Error     string        `json:"error,omitempty"`
}

// String summarizes the session for a table cell.
func (b *BFD) String() string {
	if b == nil {
		return "-"
	}
	out := b.State
	if b.State == "Up" {
		out += " " + b.Detection.String()
	} else if b.Peer == "AdminDown" {
		out += " (AdminDown at the peer)"
	}
	if b.Error != "" {
		if out != "" {
			out += ", "
		}
		out += b.Error
	}
	if b.Losses > 0 {
		out += fmt.Sprintf(", lost %s, last %s: %s", plural.Count(b.Losses, "time", "times"), b.LostAt.Format(time.RFC3339), b.Reason)
	}
	return out
}

var (
	descBFDUp        = desc("bfd_session_up", "1 when the BFD session with the peer is Up.", "peer")
	descBFDLosses    = desc("bfd_path_losses_total", "Number of times that the BFD session with the peer went down.", "peer")
	descBFDDetection = desc("bfd_detection_seconds", "Negotiated BFD detection time.", "peer")
)

func collectBFD(ch chan<- prometheus.Metric, addr string, b *BFD) {
	if b == nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(descBFDUp, prometheus.GaugeValue, truth(b.State == "Up"), addr)
	ch <- prometheus.MustNewConstMetric(descBFDLosses, prometheus.CounterValue, float64(b.Losses), addr)
	ch <- prometheus.MustNewConstMetric(descBFDDetection, prometheus.GaugeValue, b.Detection.Seconds(), addr)
}
