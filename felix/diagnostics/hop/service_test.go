package hop

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// TestNoRouteToService checks that a new route is suggested only if it would help.
func TestNoRouteToService(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0"}, Host: []netip.Addr{addr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", `ip address add 10.0.0.1/24 dev eth0
ip route add 10.2.0.0/26 via 10.0.0.2
ip route add blackhole 10.96.0.2
ip rule add to 10.96.0.3 prohibit`)
	n := New(Config{
		Name: "n1", Policy: rules{}, Routes: table{},
		Snapshot: func() *model.Snapshot { return &model.Snapshot{} },
		Guards:   func() [2]model.EncapGuard { return [2]model.EncapGuard{} },
	})
	for service, want := range map[string]string{
		"10.96.0.1": "add a route for the range",
		"10.96.0.2": "if the route 10.96.0.2/32 is not meant",
		"10.96.0.3": "if the rule is not meant",
	} {
		q := explain.HopRequest{
			Packet: explain.Packet{From: addr("10.0.0.1"), To: addr("10.2.0.9"), Protocol: model.ProtocolTCP, Port: 80, FromPort: 49152},
			First:  netip.AddrPortFrom(addr(service), 80),
		}
		var h *explain.Hop
		kerneltest.Must(t, lab.Within(func() (err error) { h, err = n.Evaluate(t.Context(), q); return err }))
		if len(h.Steps) == 0 || !strings.Contains(h.Steps[len(h.Steps)-1].Remedy, want) {
			t.Errorf("%s: the last remedy lacks %q: %+v", service, want, h.Steps)
		}
	}
}
