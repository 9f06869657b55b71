package node

import (
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestHostInterfaces(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	sandbox.Run(t, "ip", "link", "add", "eth1", "type", "veth", "peer", "name", "cali0123456789a")
	sandbox.Run(t, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "docker0")
	sandbox.Run(t, "ip", "address", "add", "192.0.2.1/24", "dev", "eth1")
	sandbox.Run(t, "ip", "address", "add", "2001:db8::1/64", "dev", "eth1")
	for v6, want := range map[bool]string{
		false: `[{"name":"eth0"},{"name":"eth1","addresses":["192.0.2.1"]}]`,
		true:  `[{"name":"eth0"},{"name":"eth1","addresses":["192.0.2.1","2001:db8::1"]}]`,
	} {
		if got, err := hostInterfaces(true, v6); err != nil || got != want {
			t.Errorf("IPv6 %v: %s, %v; want %s", v6, got, err, want)
		}
	}
}
