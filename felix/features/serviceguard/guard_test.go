package serviceguard

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/test/sandbox"
)

func sh(t *testing.T, commands string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", commands).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, commands)
	}
}

// TestUnserved checks that a node forwards packets into a Service range only if they were DNATed or come from a pod.
// The node is between a client and the rest of the network, and has a DNAT rule like kube-proxy's.
func TestUnserved(t *testing.T) {
	client, pod, node, net := sandbox.NetNS(t), sandbox.NetNS(t), sandbox.NetNS(t), sandbox.NetNS(t)
	for i, l := range []struct{ at, dev string }{{client, "eth0"}, {pod, "cali1"}, {net, "eth1"}} {
		sh(t, fmt.Sprintf(`for ns in %[1]s %[3]s; do ip netns exec $ns sysctl -qw net.ipv6.conf.default.accept_dad=0; done
			ip -n %[1]s link add eth0 type veth peer name %[2]s netns %[3]s
			ip -n %[1]s addr add 10.0.%[4]d.2/24 dev eth0; ip -n %[3]s addr add 10.0.%[4]d.1/24 dev %[2]s
			ip -n %[1]s addr add fd00:%[4]d::2/64 dev eth0 nodad; ip -n %[3]s addr add fd00:%[4]d::1/64 dev %[2]s nodad
			ip -n %[1]s link set eth0 up; ip -n %[3]s link set %[2]s up
			ip -n %[1]s route add default via 10.0.%[4]d.1; ip -n %[1]s route add default via fd00:%[4]d::1`, l.at, l.dev, node, i))
	}
	// The upstream namespace replies on every test address, so a reply shows that the node forwarded the packet.
	sh(t, `ip netns exec `+node+` sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
		ip -n `+node+` route add default via 10.0.2.2; ip -n `+node+` route add default via fd00:2::2
		ip -n `+net+` addr add 192.0.2.7/32 dev lo; ip -n `+net+` addr add 192.0.2.9/32 dev lo; ip -n `+net+` addr add 198.51.100.7/32 dev lo; ip -n `+net+` addr add 2001:db8::7/128 dev lo
		printf 'table ip proxy { chain pre { type nat hook prerouting priority dstnat; ip daddr 192.0.2.9 dnat to 192.0.2.7; }; }' | ip netns exec `+node+` nft -f -`)
	sandbox.In(t, net, "nft", "table inet arrivals { chain c { type filter hook input priority 0; ip daddr 192.0.2.7 counter; ip6 daddr 2001:db8::7 counter; }; }")
	expectReply := func(what, from, to string) {
		t.Helper()
		if out, err := exec.Command("ip", "netns", "exec", from, "ping", "-c1", "-W60", to).CombinedOutput(); err != nil {
			t.Errorf("%s: no reply to %s from %s: %s", what, from, to, out)
		}
	}
	// barrier is an address outside the ranges, on the same path.
	expectDrop := func(what, to, barrier string) {
		t.Helper()
		before := sandbox.In(t, net, "nft", "list table inet arrivals")
		_ = exec.Command("ip", "netns", "exec", client, "ping", "-c1", "-W0.01", to).Run()
		expectReply("the barrier", client, barrier)
		if after := sandbox.In(t, net, "nft", "list table inet arrivals"); after != before {
			t.Errorf("%s: the packet to %s was forwarded", what, to)
		}
	}
	table := owned.New(owned.Services, slog.New(slog.DiscardHandler), func() {})
	defer table.Close()
	reject := false
	write := func(ranges ...netip.Prefix) (existed bool) {
		err := sandbox.Do(node, func() (err error) {
			if existed, err = owned.Services.Exists(); err != nil {
				return err
			}
			return table.Sync(t.Context(), objects(ranges, reject), true)
		})
		if err != nil {
			t.Fatal(err)
		}
		return existed
	}
	expectReply("before", client, "192.0.2.7")
	ranges := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("192.0.2.7/32"), netip.MustParsePrefix("2001:db8::/64")}
	for _, again := range []bool{false, true} {
		if existed := write(ranges...); existed != again {
			t.Errorf("there was a table: %v, want %v", existed, again)
		}
		expectDrop("an unused address", "192.0.2.7", "198.51.100.7")
		expectDrop("an unused IPv6 address", "2001:db8::7", "fd00:2::2")
	}
	reject = true
	write(ranges...)
	for _, to := range []string{"192.0.2.7", "2001:db8::7"} {
		out, _ := exec.Command("ip", "netns", "exec", client, "ping", "-c1", "-W60", to).CombinedOutput()
		if !strings.Contains(strings.ToLower(string(out)), "port unreachable") {
			t.Errorf("no ICMP error for %s: %s", to, out)
		}
	}
	expectReply("a Service", client, "192.0.2.9")
	expectReply("an address outside the ranges", client, "198.51.100.7")
	expectReply("a pod", pod, "192.0.2.7")
	if !write() {
		t.Error("there was no table")
	}
	expectReply("after", client, "192.0.2.7")
	if out, _ := exec.Command("ip", "netns", "exec", node, "nft", "list", "tables").CombinedOutput(); strings.Contains(string(out), owned.Services.Name) {
		t.Errorf("left: %s", out)
	}
}
