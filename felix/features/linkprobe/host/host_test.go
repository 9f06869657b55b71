package host

import (
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

// TestLowerQueues fills the queue of a bridge's port. The bridge itself counts no drop.
func TestLowerQueues(t *testing.T) {
	sandbox.Run(t, "sh", "-ec", `ip link add br0 up type bridge; ip link add port up master br0 type veth peer name unrelated
		ip link set unrelated up; tc qdisc add dev port root pfifo limit 0; ip address add 10.9.0.1/24 dev br0`)
	bridge, err := net.InterfaceByName("br0")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("udp", "10.9.0.255:9")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	links := []exchange.Link{{Index: bridge.Index, Name: "br0"}}
	sandbox.Until(t, "the port's qdisc has drops", func() bool {
		_, _ = conn.Write([]byte{0})
		return QueueDrops(links)["the qdisc of port"] > 0
	})
	if queues := strings.Join(slices.Sorted(maps.Keys(QueueDrops(links))), ", "); strings.Contains(queues, "unrelated") {
		t.Errorf("the uplink's queues are %s", queues)
	}
}

// TestSpeed uses the constant of drivers/net/veth.c, and a bridge without ports.
func TestSpeed(t *testing.T) {
	sandbox.Run(t, "sh", "-ec", "ip link add empty up type bridge; ip link add fast up type veth peer name other")
	for name, want := range map[string]float64{"fast": 10e9 / 8, "empty": 0} {
		link, err := net.InterfaceByName(name)
		if err != nil {
			t.Fatal(err)
		}
		if got := ReadCounters(exchange.Link{Index: link.Index, Name: name}); got.Speed != want || got.Errors == nil {
			t.Errorf("%s: %+v, want the speed %.0f", name, got, want)
		}
	}
}

// TestTruncated parses each prefix of an ICMP error, which any host can send.
func TestTruncated(t *testing.T) {
	for first, size := range map[byte]int{0x45: ipv4Header, 0x60: ipv6Header} {
		packet := append([]byte{first}, make([]byte, 60)...)
		for n := range packet {
			ip, ok := parseIP(packet[:n:n])
			if ok != (n >= size+icmpHeader) || ok && len(ip.payload) < icmpHeader {
				t.Errorf("%#x, %d bytes: %+v, %t", first, n, ip, ok)
			}
		}
	}
}
