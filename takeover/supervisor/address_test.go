package supervisor

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestAddressChanges(t *testing.T) {
	sandbox.Run(t, "sh", "-ec", `for i in 1 2; do ip link add nic$i up type veth peer peer$i; ip addr add 198.18.$i.1/24 dev nic$i; done`)
	defer sandbox.Run(t, "sh", "-ec", "ip link del nic1; ip link del nic2")
	self := &model.Node{IPv4: netip.MustParsePrefix("198.18.2.1/24")} // Calico selects the last link
	for method, want := range map[string]int{"first-found": 1, "interface=nic": 1, "interface=nic2": 0, "cidr=198.18.2.0/24": 0, "": 0} {
		if got := addressChanges([2]string{method, method}, self); len(got) != want {
			t.Errorf("%q: %v", method, got)
		}
	}
}
