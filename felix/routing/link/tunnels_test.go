package link

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// TestHostTunnels checks that an IPIP device counts as a host tunnel if it is up and has a local or remote address.
func TestHostTunnels(t *testing.T) {
	ipip := func(name, local, remote string, up bool) seenLink {
		return seenLink{Link: nodeaddr.Link{Name: name, Up: up}, tunnel: ipipEnds(&netlink.Iptun{Local: net.ParseIP(local), Remote: net.ParseIP(remote)})}
	}
	got := hostTunnels([]seenLink{
		ipip("tunl0", "0.0.0.0", "0.0.0.0", true), ipip("both", "192.0.2.1", "192.0.2.2", true), ipip("down", "192.0.2.1", "192.0.2.3", false),
		ipip("remote", "0.0.0.0", "192.0.2.4", true), ipip("local", "192.0.2.5", "", true),
		{Link: nodeaddr.Link{Name: "eth0", Up: true}, tunnel: ipipEnds(&netlink.Device{})},
	})
	a := netip.MustParseAddr
	if want := []model.HostTunnel{{Local: a("192.0.2.1"), Remote: a("192.0.2.2")}, {Remote: a("192.0.2.4")}, {Local: a("192.0.2.5")}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
