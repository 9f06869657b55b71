package link

import (
	"fmt"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestNetworks checks that subnets and default routes are listed under their links.
func TestNetworks(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	for _, c := range []string{
		"link add eth0 type veth peer name far0", "link add eth1 type veth peer name far1", "link add cali1234567890a type veth peer name far2",
		"addr add 192.0.2.1/24 dev eth0", "addr add 192.0.2.2/32 dev eth0", "addr add 198.51.100.1/24 dev eth1", "addr add 10.0.0.1/24 dev cali1234567890a",
		"addr add 2001:db8::1/64 dev eth1 nodad", "link set eth0 up", "link set eth1 up", "link set far0 up", "link set far1 up",
		"route add default nexthop via 192.0.2.254 nexthop via 198.51.100.254", "-6 route add default via 2001:db8::2",
	} {
		(&rig{T: t}).ip(c)
	}
	got, err := (&Uplinks{}).Networks()
	if want := "map[eth0:[192.0.2.0/24 0.0.0.0/0] eth1:[198.51.100.0/24 2001:db8::/64 0.0.0.0/0 ::/0]]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v; want %s", got, err, want)
	}
}
