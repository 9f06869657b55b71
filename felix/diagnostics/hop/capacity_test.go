package hop

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/diagnostics/capacity"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// TestHostLimits checks the findings for full tables and for forwarding that is off.
func TestHostLimits(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "cali1"}, Host: []netip.Addr{addr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", "ip address add 10.0.0.1/24 dev eth0; ip route add 10.1.0.1/32 dev cali1; ip route add 10.2.0.0/26 via 10.0.0.2")
	for _, c := range []struct {
		full, sysctl string
		reply        bool
		verdict      explain.Verdict
		want         string
	}{
		{full: capacity.Conntrack, verdict: explain.Stops, want: "nf_conntrack_max"},
		{full: capacity.Conntrack, reply: true, verdict: explain.Passes},
		{full: capacity.Neighbour4, verdict: explain.Unknown, want: "net.ipv4.neigh.default.gc_thresh3"},
		{full: capacity.Neighbour6, verdict: explain.Passes},
		{sysctl: "net.ipv4.conf.cali1.forwarding", verdict: explain.Stops, want: "net.ipv4.conf.cali1.forwarding is 0"},
		{sysctl: "net.ipv4.ip_forward", verdict: explain.Stops, want: "net.ipv4.ip_forward is 0"},
	} {
		if c.sysctl != "" {
			lab.Run(t, "sysctl", "-qw", c.sysctl+"=0")
		}
		n := New(Config{
			Name: "n1", Policy: rules{}, Routes: table{}, ReceivedFrom: func(context.Context, netip.Prefix) []netip.Addr { return nil },
			Snapshot: func() *model.Snapshot { return &model.Snapshot{} },
			Guards:   func() (none [2]model.EncapGuard) { return none },
			Tables:   func() []capacity.Table { return []capacity.Table{{Name: c.full, Full: true}} },
		})
		q := explain.HopRequest{Reply: c.reply, Packet: explain.Packet{From: addr("10.1.0.1"), To: addr("10.2.0.9"), Protocol: model.ProtocolTCP, Port: 80}}
		var h *explain.Hop
		kerneltest.Must(t, lab.Within(func() (err error) { h, err = n.Evaluate(t.Context(), q); return err }))
		if h.Verdict() != c.verdict || !strings.Contains(fmt.Sprint(h.Steps), c.want) {
			t.Errorf("%+v: %v", c, h.Steps)
		}
	}
}
