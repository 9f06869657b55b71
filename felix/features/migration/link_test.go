package migration

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func frameOf(etherType uint16, sender, target string) []byte {
	const broadcast, mac = "\xff\xff\xff\xff\xff\xff", "\x52\x54\x00\x12\x34\x56"
	return slices.Concat(
		[]byte(broadcast+mac), []byte{byte(etherType >> 8), byte(etherType), 0, 1, 8, 0, 6, 4, 0, 1},
		[]byte(mac), netip.MustParseAddr(sender).AsSlice(), []byte(mac), netip.MustParseAddr(target).AsSlice(),
	)
}

func TestLink(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	for _, line := range []string{
		"link add cali1 type veth peer name pod", "link set cali1 up", "link set pod up", "neigh add 10.0.0.1 dev cali1 lladdr 02:00:00:00:00:01 nud stale",
	} {
		sandbox.Run(t, strings.Fields("ip "+line)...)
	}
	awaitTransmit(t)
	host, err := openARPSocket("cali1")
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	guest, err := openARPSocket("pod")
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Close()
	for _, c := range []struct {
		name  string
		frame []byte
		want  bool
	}{
		{"request for the gateway", frameOf(0x0806, "10.0.0.1", "169.254.1.1"), false},
		{"gratuitous ARP for another address", frameOf(0x0806, "10.0.0.2", "10.0.0.2"), false},
		{"short frame", frameOf(0x0806, "10.0.0.1", "10.0.0.1")[:30], false},
		{"gratuitous ARP", frameOf(0x0806, "10.0.0.1", "10.0.0.1"), true},
		{"RARP", frameOf(0x8035, "0.0.0.0", "0.0.0.0"), true},
	} {
		// The filter must drop the first frame.
		for _, frame := range [][]byte{frameOf(0x0800, "10.0.0.1", "10.0.0.1"), c.frame} {
			if _, err := guest.Write(frame); err != nil {
				t.Fatal(err)
			}
		}
		got := make([]byte, 100)
		n, err := host.Read(got)
		if err != nil || isAnnouncement(got[:n], addresses) != c.want {
			t.Errorf("%s: received %x, %v; want announcement=%v", c.name, got[:n], err, c.want)
		}
	}
	if err := (kernelLink{}).forgetNeighbours(model.Endpoint{HostInterface: "cali1", Addresses: addresses}); err != nil {
		t.Error(err)
	}
	if left := sandbox.Run(t, "ip", "-4", "neigh"); strings.Contains(left, "lladdr") {
		t.Errorf("neighbours are left: %s", left)
	}
}

// TestNoFalseConflict sends a guest's gratuitous ARP to a node with no rp_filter and no route to the pod.
func TestNoFalseConflict(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	for _, line := range []string{
		"ip link add cali1 type veth peer name pod", "ip link set cali1 up", "ip link set pod up", "ip route add default dev lo",
		"sysctl net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.cali1.rp_filter=0 net.ipv4.conf.cali1.proxy_arp=1 net.ipv4.neigh.cali1.proxy_delay=0",
	} {
		sandbox.Run(t, strings.Fields(line)...)
	}
	guest, err := openARPSocket("pod")
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Close()
	awaitTransmit(t)
	// firstReply sends ARP requests, and returns the address of the first reply.
	firstReply := func(targets ...string) string {
		for _, target := range targets {
			if _, err := guest.Write(frameOf(0x0806, "10.0.0.1", target)); err != nil {
				t.Fatal(err)
			}
		}
		reply := make([]byte, arpFrameSize)
		if _, err := guest.Read(reply); err != nil {
			t.Fatal(err)
		}
		return netip.AddrFrom4([4]byte(reply[senderOffset:])).String()
	}
	if got := firstReply("10.0.0.1"); got != "10.0.0.1" {
		t.Fatalf("without the setting, the node answered for %s", got)
	}
	if err := (kernelLink{}).ignoreGratuitousARP(model.Endpoint{HostInterface: "cali1"}); err != nil {
		t.Fatal(err)
	}
	if got := firstReply("10.0.0.1", "169.254.1.1"); got != "169.254.1.1" {
		t.Errorf("the node answered for %s, want only the gateway", got)
	}
}

// awaitTransmit waits until the kernel has activated the queues of both ends.
func awaitTransmit(t *testing.T) {
	sandbox.Until(t, "both ends are up", func() bool { return strings.Count(sandbox.Run(t, "ip", "link"), "state UP") == 2 })
}
