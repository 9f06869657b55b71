package wireguard

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRelayWithoutDevice sends a remote pod's packets to two NodePorts after the device was deleted. The backend of the
// first is behind a tunnel in use, so its packet must be dropped. The backend of the second is in no peer's block.
func TestRelayWithoutDevice(t *testing.T) {
	provideDevice(t)
	remote := sandbox.NetNS(t)
	sandbox.Run(t, "sh", "-ec", `ip link add up0 type veth peer name eth0 netns $0; ip link set up0 up
ip address add 172.16.0.1/16 dev up0; ip route add 10.0.0.0/8 via 172.16.0.3; sysctl -w net.ipv4.conf.up0.forwarding=1
ip -n $0 link set eth0 up; ip -n $0 address add 172.16.0.3/16 dev eth0; ip -n $0 address add 10.0.2.5/32 dev eth0
ip -n $0 route add 172.16.0.1 dev eth0 src 10.0.2.5
ip route add unreachable 10.0.1.0/26 table 7179 proto 82 metric 2048
nft 'table ip proxy {
chain nat { type nat hook prerouting priority -100; udp dport 30001 dnat to 10.0.1.5; udp dport 30009 dnat to 10.0.9.5; }
chain sent { type filter hook postrouting priority 500; ip daddr 10.0.1.5 counter; ip daddr 10.0.9.5 counter; }; }'`, remote)
	defer sandbox.Run(t, "sh", "-c", "ip link delete up0; nft delete table ip proxy")
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.apply(t, cluster(3, false))
	if err := a.Err(); err != nil {
		t.Fatal(err)
	}
	a.stop()
	sandbox.Run(t, "ip", "link", "delete", deviceName)

	var counters string
	sandbox.Until(t, "the second packet is forwarded", func() bool {
		sandbox.Run(t, "ip", "netns", "exec", remote, "bash", "-c", "echo >/dev/udp/172.16.0.1/30001; echo >/dev/udp/172.16.0.1/30009")
		counters = sandbox.Run(t, "nft", "list", "chain", "ip", "proxy", "sent")
		return !strings.Contains(counters, "10.0.9.5 counter packets 0 ")
	})
	if !strings.Contains(counters, "10.0.1.5 counter packets 0 ") {
		t.Errorf("a packet for the peer's pod has left in clear text:\n%s", counters)
	}
}
