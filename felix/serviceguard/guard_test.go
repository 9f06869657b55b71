package serviceguard

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/nftables/owned"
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
		sh(t, fmt.Sprintf(`ip -n %[1]s link add eth0 type veth peer name %[2]s netns %[3]s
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
	expectPing := func(what string, want bool, from, to string) {
		t.Helper()
		out, err := exec.Command("ip", "netns", "exec", from, "ping", "-c1", "-W1", to).CombinedOutput()
		if got := err == nil; got != want {
			t.Errorf("%s: %s from %s to %s: got through %v, want %v: %s", what, "ping", from, to, got, want, out)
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
	expectPing("before", true, client, "192.0.2.7")
	ranges := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("192.0.2.7/32"), netip.MustParsePrefix("2001:db8::/64")}
	for _, again := range []bool{false, true} {
		if existed := write(ranges...); existed != again {
			t.Errorf("there was a table: %v, want %v", existed, again)
		}
		expectPing("an unused address", false, client, "192.0.2.7")
		expectPing("an unused IPv6 address", false, client, "2001:db8::7")
	}
	reject = true
	write(ranges...)
	for _, to := range []string{"192.0.2.7", "2001:db8::7"} {
		out, _ := exec.Command("ip", "netns", "exec", client, "ping", "-c1", "-W5", to).CombinedOutput()
		if !strings.Contains(strings.ToLower(string(out)), "port unreachable") {
			t.Errorf("no ICMP error for %s: %s", to, out)
		}
	}
	expectPing("a Service", true, client, "192.0.2.9")
	expectPing("an address outside the ranges", true, client, "198.51.100.7")
	expectPing("a pod", true, pod, "192.0.2.7")
	if !write() {
		t.Error("there was no table")
	}
	expectPing("after", true, client, "192.0.2.7")
	if out, _ := exec.Command("ip", "netns", "exec", node, "nft", "list", "tables").CombinedOutput(); strings.Contains(string(out), owned.Services.Name) {
		t.Errorf("left: %s", out)
	}
}
