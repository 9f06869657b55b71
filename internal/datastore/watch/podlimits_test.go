package watch

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestReadLimits checks the parsing of QoS annotations against Calico's "Configure QoS Controls".
func TestReadLimits(t *testing.T) {
	for name, x := range map[string]struct {
		annotations string // NAME=VALUE, without the prefix
		want        model.Limits
		bad         string // part of the message
	}{
		"none":      {},
		"bandwidth": {annotations: "ingressBandwidth=10M", want: model.Limits{Ingress: model.Limit{Rate: 10e6, Burst: 4 << 30}}},
		"all of egress": {
			annotations: "egressBandwidth=100M egressBurst=200M egressPeakrate=1G egressMinburst=2k egressPacketRate=1k egressPacketBurst=20 egressMaxConnections=1Ki",
			want:        model.Limits{Egress: model.Limit{Rate: 100e6, Burst: 200e6, Peak: 1e9, MinBurst: 2000, Packets: 1000, PacketBurst: 20, Connections: 1024}},
		},
		"packets":              {annotations: "ingressPacketRate=100", want: model.Limits{Ingress: model.Limit{Packets: 100, PacketBurst: 5}}},
		"too small":            {annotations: "ingressBandwidth=10", want: model.Limits{Ingress: model.Limit{Rate: 1000, Burst: 4 << 30}}, bad: "from 1000 to"},
		"too large":            {annotations: "egressPacketRate=1M", want: model.Limits{Egress: model.Limit{Packets: 10000, PacketBurst: 5}}, bad: "to 10000"},
		"no number":            {annotations: "ingressBandwidth=fast egressPacketRate=7", want: model.Limits{Egress: model.Limit{Packets: 7, PacketBurst: 5}}, bad: `"fast"`},
		"tiny exponent":        {annotations: "ingressBandwidth=1e-2000000000", bad: "must be a number"},
		"huge exponent":        {annotations: "ingressBandwidth=0.1234567890123456789E+02000000000", bad: "must be a number"},
		"exponent":             {annotations: "ingressBandwidth=1e007", want: model.Limits{Ingress: model.Limit{Rate: 10e6, Burst: 4 << 30}}},
		"burst alone":          {annotations: "ingressBurst=1M", bad: "without a bandwidth"},
		"peak below bandwidth": {annotations: "ingressBandwidth=10M ingressPeakrate=5M", want: model.Limits{Ingress: model.Limit{Rate: 10e6, Burst: 4 << 30}}, bad: "above the bandwidth"},
		"minburst alone":       {annotations: "egressMinburst=2k", bad: "without a peak rate"},
		"packet burst alone":   {annotations: "egressPacketBurst=2", bad: "without a packet rate"},
		"DSCP name":            {annotations: "dscp=af11", want: model.Limits{DSCP: model.DSCP{Set: true, Value: 10}}},
		"DSCP 0":               {annotations: "dscp=0", want: model.Limits{DSCP: model.DSCP{Set: true}}},
		"DSCP 63":              {annotations: "dscp=63", want: model.Limits{DSCP: model.DSCP{Set: true, Value: 63}}},
		"DSCP 64":              {annotations: "dscp=64", bad: "0 to 63"},
		"DSCP AF14":            {annotations: "dscp=AF14", bad: "0 to 63"},
		"empty DSCP":           {annotations: "dscp=", bad: "0 to 63"},
		"unknown":              {annotations: "tos=AF11 ingressPacketRate=7", want: model.Limits{Ingress: model.Limit{Packets: 7, PacketBurst: 5}}, bad: "not a supported"},
		"no direction":         {annotations: "Bandwidth=10M", bad: "not a supported"},
	} {
		annotations := map[string]string{"other": "x"}
		for _, a := range strings.Fields(x.annotations) {
			k, v, _ := strings.Cut(a, "=")
			annotations[annotationLimits+k] = v
		}
		got, bad := readLimits(annotations)
		if got != x.want {
			t.Errorf("%s: %+v, want %+v", name, got, x.want)
		}
		if (bad.message == "") != (x.bad == "") || !strings.Contains(bad.message, x.bad) {
			t.Errorf("%s: message %q, want %q", name, bad.message, x.bad)
		}
	}
}
