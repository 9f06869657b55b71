package hop

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// TestSidecar checks that a sidecar's answer to a SYN does not count as a listening server.
func TestSidecar(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "cali1"}, Host: []netip.Addr{addr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", "ip address add 10.0.0.1/24 dev eth0; ip route add 10.1.0.1/32 dev cali1")
	n := New(Config{
		Name: "n1", Policy: rules{}, Routes: table{},
		Snapshot: func() *model.Snapshot { return &model.Snapshot{} }, Guards: func() (none [2]model.EncapGuard) { return none },
		Label: func(_ model.PolicyEndpointID, key string) string {
			return map[string]string{"security.istio.io/tlsMode": "istio", "networking.istio.io/tunnel": "http"}[key]
		},
	})
	q := explain.HopRequest{Packet: explain.Packet{From: addr("10.0.0.2"), To: addr("10.1.0.1"), Protocol: model.ProtocolTCP, Port: 80, FromPort: 49152}}
	var h *explain.Hop
	kerneltest.Must(t, lab.Within(func() (err error) { h, err = n.Evaluate(t.Context(), q); return err }))
	if !strings.Contains(h.Mesh, "Istio, whose sidecar") || !strings.Contains(h.Unchecked, "every port") || h.Verdict() != explain.Passes ||
		h.Ambient != (explain.Ambient{ToSidecar: true}) {
		t.Errorf("%+v", h)
	}
}
