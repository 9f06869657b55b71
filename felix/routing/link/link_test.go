package link

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestUplinks(t *testing.T) {
	a := netip.MustParseAddr
	lo := seen("lo", "loopback", 65536, "10.9.9.9/32", "10.0.0.1/32")
	lo.Loopback = true
	eth0 := seen("eth0", "device", 1500, "10.0.0.1/24", "10.0.0.77/32", "fd00::1/64")
	eth1 := seen("eth1", "device", 1400, "10.0.1.1/23")
	down := seen("eth2", "device", 1200, "10.0.2.1/24")
	down.Up = false
	cut := seen("eth4", "device", 1440)
	cut.Up = false
	all := []seenLink{
		lo, eth0, eth1, down, seen("eth3", "device", 1450), cut,
		seen("dummy0", "dummy", 1000, "10.8.8.8/32"),
		seen("cali0", "veth", 900, "10.0.3.1/32"),
		seen("docker0", "bridge", 1280, "172.17.0.1/16"),
		seen("vxlan.calico", "vxlan", 1350, "10.0.3.7/32"),
		seen("vxlan-v6.calico", "vxlan", 1330, "fd00::3:7/128"),
		seen("tunl0", "ipip", 1380, "10.0.3.8/32"),
		seen("wireguard.cali", "wireguard", 1340, "10.0.3.9/32"),
	}
	for _, c := range []struct {
		name    string
		node    []netip.Addr
		pattern string
		names   []string
		mtu     int
		routed  []string
	}{
		{"one uplink", []netip.Addr{a("10.0.0.1"), a("fd00::1")}, "", []string{"eth0"}, 1500, nil},
		{"two families on two links", []netip.Addr{a("10.0.1.1"), a("fd00::1")}, "", []string{"eth0", "eth1"}, 1400, nil},
		{"loopback", []netip.Addr{a("10.9.9.9")}, "", []string{"eth0", "eth1"}, 1400, nil},
		{"dummy", []netip.Addr{a("10.8.8.8")}, "", []string{"eth0", "eth1"}, 1400, nil},
		{"address nowhere", []netip.Addr{a("192.0.2.1")}, "", nil, 0, nil},
		{"an address of a tunnel", []netip.Addr{a("10.0.3.7")}, "", nil, 0, nil},
		{"a pattern, wherever the address is", []netip.Addr{a("10.0.0.1")}, "^eth[12]", []string{"eth1"}, 1400, nil},
		{"a pattern for all", nil, ".*", []string{"lo", "eth0", "eth1", "eth3", "dummy0", "docker0"}, 1000, nil},
		{"a pattern for a link that is down", nil, "eth2", []string{"eth2"}, 1200, nil},
		{"a pattern for tunnels", nil, "cali|tunl", nil, 0, nil},
		{"loopback and unnumbered links", []netip.Addr{a("10.9.9.9")}, "", []string{"eth3"}, 1450, []string{"eth3", "eth4"}},
		{"loopback and unnumbered links that are down", []netip.Addr{a("10.9.9.9")}, "", []string{"eth4"}, 1440, []string{"eth4"}},
		{"an uplink, and unnumbered ones", []netip.Addr{a("10.0.0.1")}, "", []string{"eth0", "eth3"}, 1450, []string{"eth3", "eth4"}},
	} {
		var pattern *regexp.Regexp
		if c.pattern != "" {
			pattern = regexp.MustCompile(c.pattern)
		}
		names, mtu := uplinks(all, c.node, c.routed, pattern)
		if !slices.Equal(names, c.names) || mtu != c.mtu {
			t.Errorf("%s: %v %d, want %v %d", c.name, names, mtu, c.names, c.mtu)
		}
	}
	inner := []seenLink{lo, seen("docker0", "bridge", 1280, "172.17.0.1/16")}
	if names, mtu := uplinks(inner, []netip.Addr{a("10.9.9.9")}, nil, nil); mtu != 1280 {
		t.Errorf("a link that is no uplink by its name, and no other: %v %d", names, mtu)
	}
}

// seen is a link that is up.
func seen(name, kind string, mtu int, addrs ...string) seenLink {
	l := seenLink{mtu: mtu, Link: nodeaddr.Link{Name: name, Kind: kind, Up: true, Running: true}}
	for _, s := range addrs {
		l.Addrs = append(l.Addrs, nodeaddr.Addr{Prefix: netip.MustParsePrefix(s)})
	}
	return l
}

// TestSubnets: the length comes from the link that holds the address, and never shrinks to
// that of a copy on the loopback.
func TestSubnets(t *testing.T) {
	p := netip.MustParsePrefix
	lo := seen("lo", "loopback", 65536, "10.0.0.1/32", "10.9.9.9/32")
	lo.Loopback = true
	got := subnets([]seenLink{lo, seen("eth0", "device", 1500, "10.0.0.1/24", "10.0.0.77/32", "fd00::1/64"), seen("cali0", "veth", 1500, "10.5.0.1/16")})
	for a, want := range map[string]string{"10.0.0.1": "10.0.0.1/24", "10.9.9.9": "10.9.9.9/32", "10.0.0.77": "10.0.0.77/32", "fd00::1": "fd00::1/64"} {
		if have := got[netip.MustParseAddr(a)]; have != p(want) {
			t.Errorf("%s: %v, want %s", a, have, want)
		}
	}
	if _, ok := got[netip.MustParseAddr("10.5.0.1")]; ok {
		t.Error("an address of a pod's link counts as the node's")
	}
}

// TestApply looks at a real uplink in a network namespace: forwarding is switched on, and
// the MTU is the uplink's, also after it changed.
func TestApply(t *testing.T) {
	sandbox.Unshare(t)
	ip := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", args, err, out)
		}
	}
	ip("link", "add", "up0", "mtu", "1450", "type", "veth", "peer", "name", "far0")
	ip("link", "set", "up0", "up")
	ip("addr", "add", "192.0.2.1/24", "dev", "up0")

	u := New(Config{Log: slog.New(slog.NewTextHandler(os.Stderr, nil)), Resync: time.Minute})
	if err := u.apply(context.Background(), true); err != nil {
		t.Fatal(err)
	}
	if u.Ready() == nil {
		t.Error("ready before anybody knows the node's addresses")
	}
	u.SetNodeAddrs(netip.MustParseAddr("192.0.2.1"))
	if u.Ready() == nil {
		t.Error("ready before the links were read")
	}
	// Apply and ip run on this thread, in the namespace; TestRun has a process of its own.
	apply := func() {
		t.Helper()
		if err := u.apply(context.Background(), true); err != nil {
			t.Fatal(err)
		}
	}
	if p, err := u.Subnet(netip.MustParseAddr("192.0.2.1")); err != nil || p != netip.MustParsePrefix("192.0.2.1/24") {
		t.Errorf("subnet: %v %v", p, err)
	}
	if p, err := u.Subnet(netip.MustParseAddr("192.0.2.77")); err == nil {
		t.Errorf("subnet of an address that no link has: %v", p)
	}
	apply()
	if u.MTU() != 1450 || !slices.Equal(u.Names(), []string{"up0"}) {
		t.Errorf("uplinks %v, MTU %d", u.Names(), u.MTU())
	}
	if ready, trouble := u.Ready(), u.Trouble(); ready != nil || trouble != nil {
		t.Errorf("ready: %v, trouble: %v", ready, trouble)
	}
	ip("link", "set", "up0", "mtu", "1300")
	apply()
	if u.MTU() != 1300 {
		t.Errorf("MTU %d after a change to 1300", u.MTU())
	}
	u.SetNodeAddrs(netip.MustParseAddr("192.0.2.77"))
	apply()
	if ready, trouble := u.Ready(), u.Trouble(); ready != nil || trouble == nil {
		t.Errorf("an address that no link has: ready: %v, trouble: %v", ready, trouble)
	}
	if u.MTU() != 1300 {
		t.Errorf("MTU %d after the uplink was lost, want that of before", u.MTU())
	}
	for _, name := range []string{"net/ipv4/ip_forward", "net/ipv6/conf/all/forwarding"} {
		if v := u.sys.Read(name); v != "1" {
			t.Errorf("%s is %q", name, v)
		}
	}
}

// TestRouterAdvertisements: uplinks hear routers although the node forwards, also before they
// have an address, which may be on its way; the node's own containers tell it no routes.
func TestRouterAdvertisements(t *testing.T) {
	sandbox.Unshare(t)
	for _, args := range []string{
		"link add up0 type veth peer name far0", "link add docker0 type bridge", "link add docker1 type bridge",
		"link set up0 up", "link set docker0 up", "addr add 192.0.2.1/24 dev up0", "addr add 2001:db8::1/64 dev docker1 nodad",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", args, err, out)
		}
	}
	u := New(Config{Log: slog.New(slog.NewTextHandler(os.Stderr, nil)), Resync: time.Minute})
	for _, l := range []string{"up0", "docker0", "docker1"} {
		if err := u.sys.Set("net/ipv6/conf/"+l+"/accept_ra", "1"); err != nil {
			t.Fatal(err)
		}
	}
	if err := u.sys.Set("net/ipv6/conf/far0/accept_ra", "0"); err != nil {
		t.Fatal(err)
	}
	if err := u.apply(context.Background(), true); err != nil {
		t.Fatal(err)
	}
	for l, want := range map[string]string{"up0": "2", "far0": "0", "docker0": "1", "docker1": "2"} {
		if got := u.sys.Read("net/ipv6/conf/" + l + "/accept_ra"); got != want {
			t.Errorf("%s: accept_ra is %s, want %s", l, got, want)
		}
	}
}

// TestReserve: where a pool touches a subnet of the node's links, no pod gets the address of a gateway, resolver, peer
// or neighbour, and none at all of that subnet when the pool has room elsewhere.
func TestReserve(t *testing.T) {
	sandbox.Unshare(t)
	for _, args := range []string{
		"link add up0 type veth peer name far0", "link set up0 up", "link set far0 up", "addr add 192.0.2.1/24 dev up0", "addr add 2001:db8::1/64 dev up0 nodad",
		"link add up1 type veth peer name far1", "link set up1 up", "link set far1 up", "addr add 198.51.100.1/24 dev up1",
		"route add default via 192.0.2.254", "route add default metric 9 nexthop via 192.0.2.252 dev up0 nexthop via 192.0.2.253 dev up0",
		"-6 route add default via 2001:db8::ff",
		"neigh add 198.51.100.200 lladdr 02:00:00:00:00:01 nud reachable dev up1", "neigh add 198.51.100.201 nud failed dev up1",
		"neigh add 198.51.100.9 lladdr 02:00:00:00:00:02 nud stale dev up1",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", args, err, out)
		}
	}
	prefix, prefixes := netip.MustParsePrefix, func(ss ...string) (out []netip.Prefix) {
		for _, s := range ss {
			out = append(out, netip.MustParsePrefix(s))
		}
		return out
	}
	u := New(Config{Log: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	for _, c := range []struct{ name, pools, reserved, connected string }{
		{"a network of its own", "10.244.0.0/16 fd00::/64", "192.0.2.254/32", ""},
		{"inside of the nodes' subnet", "192.0.2.128/25", "192.0.2.251/32 192.0.2.252/32 192.0.2.253/32 192.0.2.254/32", "192.0.2.0/24"},
		{"that subnet", "192.0.2.0/24", "192.0.2.3/32 192.0.2.251/32 192.0.2.252/32 192.0.2.253/32 192.0.2.254/32", "192.0.2.0/24"},
		{"little more than that subnet", "192.0.2.0/23", "192.0.2.0/24 192.0.2.3/32 192.0.2.251/32 192.0.2.252/32 192.0.2.253/32 192.0.2.254/32", "192.0.2.0/24"},
		{"IPv6", "2001:db8::/112", "192.0.2.254/32 2001:db8::ff/128", "2001:db8::/64"},
		{"IPv6, around it", "2001:db8::/48", "192.0.2.254/32 2001:db8::/64 2001:db8::ff/128", "2001:db8::/64"},
		{"another uplink's", "198.51.100.128/25", "192.0.2.254/32 198.51.100.200/32", "198.51.100.0/24"},
	} {
		snap := &model.Snapshot{
			Nodes:        []model.Node{{Name: "a", IPv4: prefix("192.0.2.1/24"), IPv6: prefix("2001:db8::1/64")}},
			Peers:        []model.BGPPeer{{PeerIP: netip.MustParseAddr("192.0.2.251")}, {PeerIP: netip.MustParseAddr("192.0.2.3")}, {PeerIP: netip.MustParseAddr("10.244.0.7")}, {}},
			Reservations: prefixes("192.0.2.254/32"),
		}
		for _, p := range prefixes(strings.Fields(c.pools)...) {
			snap.Pools = append(snap.Pools, model.Pool{CIDR: p})
		}
		got := u.Reserve(snap)
		if !slices.Equal(got.Reservations, prefixes(strings.Fields(c.reserved)...)) || !slices.Equal(got.Connected, prefixes(strings.Fields(c.connected)...)) {
			t.Errorf("%s: reserved %v, connected %v; want %s, %s", c.name, got.Reservations, got.Connected, c.reserved, c.connected)
		}
		if len(snap.Reservations) != 1 || c.connected == "" && got != snap {
			t.Errorf("%s: the snapshot changed", c.name)
		}
	}
	// Two racks fill a pool: all of it is needed.
	if got := reservableSubnets(prefix("10.0.0.0/16"), prefixes("10.0.0.0/17", "10.0.128.0/17")); got != nil {
		t.Errorf("spared %v of a pool that has nothing else", got)
	}
	file := t.TempDir() + "/resolv.conf"
	if err := os.WriteFile(file, []byte("# x\nsearch a\nnameserver 192.0.2.130\nnameserver fe80::1%eth0\nnameserver\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := resolvers(file); len(got) != 2 || got[0] != netip.MustParseAddr("192.0.2.130") {
		t.Errorf("resolvers %v", got)
	}
}
