package announce

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestAnnotatedAddressMustBeTheNodes(t *testing.T) {
	delivered := false
	a, err := New(Config{Node: "n1", Port: DefaultPort, Log: slog.New(slog.DiscardHandler), Deliver: func(string, Pod) { delivered = true }})
	if err != nil {
		t.Fatal(err)
	}
	snap := cluster("192.0.2.1", "192.0.2.2", "192.0.2.3")
	snap.Blocks = []model.Block{{CIDR: netip.MustParsePrefix("10.9.2.0/26"), Node: "n2"}, {CIDR: netip.MustParsePrefix("10.9.3.0/26"), Node: "n3"}}
	a.Set(snap)
	for address, want := range map[string]bool{"10.9.2.1": true, "10.9.3.1": false, "192.0.2.3": false} {
		delivered = false
		a.Annotated("n2", Pod{Namespace: "default", Name: "web", UID: "u", Addresses: []netip.Addr{addr(address)}})
		if delivered != want {
			t.Errorf("%s: delivered %v, want %v", address, delivered, want)
		}
	}
}
