package handover

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRoutes checks single cases of Adopt and Return. Routes are separated by semicolons.
func TestRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		calico          takeover.Calico
		before, adopted string
		added, returned string // added: by the agent, or by an interrupted Return; returned: empty means before
	}{
		"interrupted Adopt": {
			before:   "10.1.0.2 dev cali1 scope link; 10.1.0.2 dev cali1 proto 82 scope link metric 1024",
			adopted:  "10.1.0.2 dev cali1 proto 82 scope link metric 1024",
			returned: "10.1.0.2 dev cali1 scope link",
		},
		"BIRD has a second route to a new pod": {
			before:   "10.1.0.2 dev cali1 scope link; unreachable 10.1.0.2 proto bird metric 2147483547",
			adopted:  "10.1.0.2 dev cali1 proto 82 scope link metric 1024",
			returned: "10.1.0.2 dev cali1 scope link",
		},
		"two routes below Causeway's metric": {
			before:   "10.1.0.2 dev cali1 scope link; 10.1.0.2 via 192.0.2.2 dev eth0 proto bird metric 512",
			adopted:  "10.1.0.2 dev cali1 proto 82 scope link metric 1024",
			returned: "10.1.0.2 dev cali1 scope link",
		},
		"one machine has arrived, and one has left": {
			calico:   takeover.Calico{Version: "v3.32.1"},
			before:   "10.1.0.2 dev cali1 scope link metric 512; 10.1.0.3 dev cali1 scope link metric 1024; 10.1.0.3 via 192.0.2.2 dev eth0 proto bird metric 512",
			adopted:  "10.1.0.2 dev cali1 proto 82 scope link metric 1024; 10.1.0.3 via 192.0.2.2 dev eth0 proto 82 metric 1024",
			returned: "10.1.0.2 dev cali1 scope link metric 1024; 10.1.0.3 via 192.0.2.2 dev eth0 proto bird metric 1024",
		},
		"interrupted Return": {
			before:  "10.1.1.0/26 via 192.0.2.2 dev eth0 proto bird",
			adopted: "10.1.1.0/26 via 192.0.2.2 dev eth0 proto 82 metric 1024",
			added:   "10.1.1.0/26 via 192.0.2.2 dev eth0 proto bird",
		},
		"a foreign route has Causeway's metric": {
			before:  "default via 192.0.2.2 dev eth0 proto bird; default via 192.0.2.9 dev eth0 proto dhcp metric 1024",
			adopted: "default via 192.0.2.2 dev eth0 proto 82; default via 192.0.2.9 dev eth0 proto dhcp metric 1024",
		},
		"a foreign route has Calico's metric": {
			before:   "default via 192.0.2.9 dev eth0",
			adopted:  "default via 192.0.2.9 dev eth0",
			added:    "default via 192.0.2.2 dev eth0 proto 82 metric 1024",
			returned: "default via 192.0.2.9 dev eth0",
		},
		"BIRD is the host's if Calico runs none": {
			calico:  takeover.Calico{NoBGP: true},
			before:  "10.1.1.0/26 via 192.0.2.2 dev eth0 proto bird",
			adopted: "10.1.1.0/26 via 192.0.2.2 dev eth0 proto bird",
		},
		"multipath, and a link without carrier": {
			before:  "10.1.1.0/26 proto bird nexthop via 192.0.2.2 dev eth0 weight 1 nexthop via 198.51.100.2 dev eth1 weight 2 linkdown",
			adopted: "10.1.1.0/26 proto 82 metric 1024 nexthop via 192.0.2.2 dev eth0 weight 1 nexthop via 198.51.100.2 dev eth1 weight 2 linkdown",
		},
		"deviceRouteProtocol, a source address and CrossSubnet": {
			before:  "10.2.0.2 dev cali1 proto 90 scope link src 192.0.2.1; 10.2.1.0/26 via 192.0.2.2 dev eth0 proto 90 onlink",
			adopted: "10.2.0.2 dev cali1 proto 82 scope link src 192.0.2.1 metric 1024; 10.2.1.0/26 via 192.0.2.2 dev eth0 proto 82 metric 1024 onlink",
		},
		"new classes": {
			added:    "blackhole 10.1.0.0/26 proto 82 metric 1024; 10.1.0.2 dev cali1 proto 82 scope link metric 1024; 10.2.1.0/26 via 192.0.2.2 dev eth0 proto 82 metric 1024; blackhole 10.96.0.0/16 proto 82 metric 1024",
			returned: "blackhole 10.1.0.0/26 proto bird; 10.1.0.2 dev cali1 scope link; 10.2.1.0/26 via 192.0.2.2 dev eth0 proto 80",
		},
		"new classes in Calico 3.32": {
			calico:   takeover.Calico{Version: "v3.32.0"},
			added:    "10.1.0.2 dev cali1 proto 82 scope link metric 1024; 10.1.1.0/26 via 192.0.2.2 dev eth0 proto 82 metric 1024; blackhole 10.2.0.0/26 proto 82 metric 1024",
			returned: "10.1.0.2 dev cali1 scope link metric 1024; 10.1.1.0/26 via 192.0.2.2 dev eth0 proto bird metric 1024; blackhole 10.2.0.0/26 proto 80",
		},
	} {
		t.Run(name, func(t *testing.T) {
			sandbox.Unshare(t)
			ip := func(prefix, commands string) {
				script := ""
				for command := range strings.SplitSeq(strings.ReplaceAll(commands, " linkdown", ""), "; ") {
					if command != "" {
						script += "ip " + prefix + command + "\n"
					}
				}
				sandbox.Run(t, "sh", "-ec", script)
			}
			check := func(what string, err error, want string) {
				var routes []string
				for line := range strings.Lines(sandbox.Run(t, "ip", "-o", "route")) {
					if !strings.Contains(line, "proto kernel") {
						routes = append(routes, strings.Join(strings.Fields(strings.ReplaceAll(line, `\`, "")), " "))
					}
				}
				if got := strings.Join(routes, "; "); got != want || err != nil {
					t.Errorf("%s: %v\n got %s\nwant %s", what, err, got, want)
				}
			}
			ip("", "link add eth0 type veth peer name cali1; link set eth0 up; link set cali1 up; address add 192.0.2.1/24 dev eth0")
			ip("", "link add eth1 up type veth peer name down; address add 198.51.100.1/24 dev eth1")
			ip("route add ", c.before)
			cfg := Config{Log: slog.New(slog.DiscardHandler), Node: "a", StateDir: t.TempDir(), Calico: c.calico, Snapshot: &model.Snapshot{
				Peers: []model.BGPPeer{{PeerIP: netip.MustParseAddr("192.0.2.2")}},
				Pools: []model.Pool{
					{CIDR: netip.MustParsePrefix("10.1.0.0/16"), BlockSize: 26},
					{CIDR: netip.MustParsePrefix("10.2.0.0/16"), BlockSize: 26, VXLANMode: model.EncapCrossSubnet},
				},
			}}
			check("Adopt", Adopt(cfg), c.adopted)
			ip("route add ", c.added)
			if c.returned == "" {
				c.returned = c.before
			}
			check("Return", Return(cfg), c.returned)
		})
	}
}

// TestLinkLocalNextHop adopts BIRD's routes through a link-local address only on the links of BGP peers.
func TestLinkLocalNextHop(t *testing.T) {
	sandbox.Unshare(t)
	sandbox.Run(t, "sh", "-ec", `ip link add eth0 up type veth peer name eth1
		ip link set eth1 up
		ip address add 2001:db8::1/64 dev eth0 nodad
		ip address add 2001:db8:1::1/64 dev eth1 nodad
		ip route add fd00:10::/64 via fe80::2 dev eth0 proto bird
		ip route add fd00:11::/64 via fe80::2 dev eth1 proto bird`)
	snap := &model.Snapshot{Peers: []model.BGPPeer{{PeerIP: netip.MustParseAddr("2001:db8::2")}}}
	if err := Adopt(Config{Log: slog.New(slog.DiscardHandler), Node: "a", StateDir: t.TempDir(), Snapshot: snap}); err != nil {
		t.Fatal(err)
	}
	if got := sandbox.Run(t, "ip", "-6", "route", "show", "proto", "82"); !strings.HasPrefix(got, "fd00:10::/64 via fe80::2") || strings.Contains(got, "fd00:11::") {
		t.Errorf("adopted:\n%s", got)
	}
}
