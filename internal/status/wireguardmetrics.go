package status

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	descEncryptionRequired = desc("wireguard_required", "1 while clear packets between pods are dropped, 0 while WireGuard is enabled without that.")
	descEncryptionUp       = desc("wireguard_up", "1 when the WireGuard device of an enabled IP family is up.", "family")
	descEncryptionNodes    = desc("wireguard_nodes", "Other nodes by state: encrypted, no_key or no_handshake.", "family", "state")

	descWireGuardMeta = calicoDesc("wireguard_meta", "1 for each WireGuard device.", "iface", "listen_port")
	descHandshake     = calicoDesc("wireguard_latest_handshake_seconds", "Unix time of the last handshake with the peer, or 0.", "peer_key", "peer_endpoint")
	descBytesSent     = calicoDesc("wireguard_bytes_sent", "Bytes sent to the peer.", "peer_key", "peer_endpoint")
	descBytesReceived = calicoDesc("wireguard_bytes_rcvd", "Bytes received from the peer.", "peer_key", "peer_endpoint")
)

// calicoDesc describes a metric that has Calico's name and labels.
func calicoDesc(name, help string, labels ...string) *prometheus.Desc {
	return register(name, help, append([]string{"hostname", "public_key"}, labels...)...)
}

func collectWireGuard(ch chan<- prometheus.Metric, node string, w *WireGuard) {
	if w == nil {
		return
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(descEncryptionRequired, truth(w.Required))
	for _, d := range w.Devices {
		if !d.Draining {
			gauge(descEncryptionUp, truth(d.Up), d.Family)
			gauge(descEncryptionNodes, float64(d.Encrypted), d.Family, "encrypted")
			gauge(descEncryptionNodes, float64(len(d.NoKey)), d.Family, "no_key")
			gauge(descEncryptionNodes, float64(len(d.NoHandshake)), d.Family, "no_handshake")
		}
		if w.NoMetrics || !d.Up {
			continue
		}
		gauge(descWireGuardMeta, 1, node, d.PublicKey, d.Name, strconv.Itoa(d.Port))
		for _, p := range d.Counters {
			labels := []string{node, d.PublicKey, p.PublicKey, p.Endpoint.String()}
			gauge(descHandshake, float64(max(p.Handshake.Unix(), 0)), labels...)
			ch <- prometheus.MustNewConstMetric(descBytesSent, prometheus.CounterValue, float64(p.Sent), labels...)
			ch <- prometheus.MustNewConstMetric(descBytesReceived, prometheus.CounterValue, float64(p.Received), labels...)
		}
	}
}
