package flowtable

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRefreshNeighbours needs no flowtable. It creates the entries that offloaded flows leave behind.
func TestRefreshNeighbours(t *testing.T) {
	sandbox.Unshare(t)
	peer := sandbox.NetNS(t)
	sandbox.Run(t, "sh", "-ec", `ip link add eth0 up type veth peer eth0 netns `+peer+`; ip link add other up type veth peer other1
		cd /proc/sys/net; echo 0 | tee ipv4/neigh/eth0/delay_first_probe_time ipv6/neigh/eth0/delay_first_probe_time
		echo 100 >ipv4/neigh/eth0/retrans_time_ms
		ip address add 10.0.0.1/24 dev eth0; ip address add fe80::1/64 dev eth0 nodad
		ip -n `+peer+` link set eth0 up address 02:00:00:00:00:02
		for a in 10.0.0.2/24 10.0.0.3/24; do ip -n `+peer+` address add $a dev eth0; done; ip -n `+peer+` address add fe80::2/64 dev eth0 nodad
		for a in 10.0.0.2 fe80::2 10.0.0.9; do ip neighbour add $a dev eth0 nud none; done
		ip neighbour add 10.0.0.3 dev eth0 lladdr 02:00:00:00:00:02 nud stale
		ip neighbour add 10.0.0.4 dev eth0 lladdr 02:00:00:00:00:04 nud stale extern_learn
		ip neighbour add 10.0.0.5 dev eth0 lladdr 02:00:00:00:00:05 nud permanent
		ip neighbour add 10.0.0.6 dev other lladdr 02:00:00:00:00:06 nud stale`)
	link, err := netlink.LinkByName("eth0")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := openNeighbours()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var plan neighbourPlan
	sandbox.Eventually(t, func() string {
		if err := socket.refresh(&plan, map[int]string{link.Attrs().Index: "eth0"}); err != nil {
			t.Fatal(err)
		}
		table := sandbox.Run(t, "sh", "-c", "ip neighbour show nud all | sed 's/ dev [a-z0-9]*//; s/ lladdr [0-9:]*//'")
		for _, want := range []string{"10.0.0.2 REACHABLE", "fe80::2 REACHABLE", "10.0.0.3 REACHABLE", "10.0.0.4 extern_learn STALE", "10.0.0.5 PERMANENT", "10.0.0.6 STALE"} {
			if !strings.Contains(table, want) || strings.Contains(table, "10.0.0.9") {
				return table
			}
		}
		return ""
	})
}

// TestLargeNeighbourTable checks that the kernel can collect stale entries of a large subnet, and that foreign failures stay.
func TestLargeNeighbourTable(t *testing.T) {
	const uplink, pod = 1, 2
	at := func(index, i int) neighbour {
		return neighbour{index, netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})}
	}
	states := map[neighbour]uint16{at(pod, 0): unix.NUD_STALE}
	for i := range maxRefreshed {
		states[at(uplink, i)] = unix.NUD_STALE
	}
	states[at(uplink, 1000)], states[at(uplink, 1001)] = unix.NUD_NONE, unix.NUD_FAILED
	var plan neighbourPlan
	if resolve, remove := plan.next(states, map[int]string{uplink: "eth0", pod: "cali1"}); len(resolve) != 2 || len(remove) > 0 || !plan.probed[at(pod, 0)] || !plan.probed[at(uplink, 1000)] {
		t.Errorf("resolve %v, remove %v", resolve, remove)
	}
}
