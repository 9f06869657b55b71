package link

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

func TestLinkTo(t *testing.T) {
	l := func(name string, addrs ...string) seenLink {
		s := seenLink{Link: nodeaddr.Link{Name: name, Loopback: name == "lo"}}
		for _, a := range addrs {
			s.Addrs = append(s.Addrs, nodeaddr.Addr{Prefix: netip.MustParsePrefix(a)})
		}
		return s
	}
	links := []seenLink{
		l("lo", "192.0.2.1/24"), l("eth0", "10.0.0.1/8", "10.1.0.1/24", "10.7.0.1/32"), l("eth1", "10.2.0.1/31", "fd00::1/64"),
		l("cali0123456789a", "10.3.0.1/24"),
	}
	for addr, want := range map[string]string{
		"10.1.0.9": "eth0", "10.2.0.0": "eth1", "10.2.0.9": "eth0", "10.3.0.9": "eth0", "fd00::9": "eth1",
		"10.1.0.1": "", "192.0.2.9": "", "203.0.113.1": "", "fd01::1": "",
	} {
		if got := linkTo(links, netip.MustParseAddr(addr), netip.Addr{}); got != want {
			t.Errorf("%s is on %q, want %q", addr, got, want)
		}
	}
	for local, want := range map[string]string{"10.1.0.1": "eth0", "10.7.0.1": "eth0", "192.0.2.1": "", "10.2.0.1": ""} {
		if got := linkTo(links, netip.MustParseAddr("10.1.0.9"), netip.MustParseAddr(local)); got != want {
			t.Errorf("from %s the neighbour is on %q, want %q", local, got, want)
		}
	}
}
