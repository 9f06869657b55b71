package wireguard

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/test/sandbox"
)

// felixRouting has a block of a peer, that peer's tunnel address, and a local pod that has borrowed an address.
const felixRouting = `wg set $dev fwmark $mark
$ip route add $block dev $dev table $table
$ip route add $tunnel dev $dev table $table
$ip route add throw $borrowed table $table
$ip rule add priority 99 not fwmark $mark/$mark table $table`

func TestHandover(t *testing.T) {
	for name, c := range map[string]struct {
		family                        int
		mark, table                   string
		node, peer, pool, block, stem string
	}{
		"Calico 3.28, IPv4": {0, "0x100000", "1", "172.16.0.1/16", "172.16.0.2/16", "10.0.0.0/8", "10.0.1.0/26", "10.0.1."},
		"Calico 3.32, IPv6": {1, "0x200000", "1000", "fd00::1/64", "fd00::2/64", "fd01::/64", "fd01::/122", "fd01::"},
	} {
		t.Run(name, func(t *testing.T) {
			provideDevice(t)
			peer, own := prefix(c.peer).Addr(), addr(c.stem+"8")
			words := strings.NewReplacer("$dev", deviceName, "$ip", [2]string{"ip -4", "ip -6"}[c.family], "$mark", c.mark, "$table", c.table,
				"$block", c.block, "$tunnel", c.stem+"1", "$pod", c.stem+"2", "$borrowed", c.stem+"7", "$own", own.String(), "$peer", peer.String(),
				"$key", testKey(1).String(), "$endpoint", netip.AddrPortFrom(peer, 51820).String())
			sh := func(script string) string { t.Helper(); return sandbox.Run(t, "sh", "-ec", words.Replace(script)) }
			// The rule 200 is that of the host's own VPN. Its table also receives the packets that miss the tunnel.
			sh(`ip link show $dev || ip link add $dev type wireguard
wg genkey | wg set $dev private-key /proc/self/fd/0 listen-port 51820 peer $key endpoint $endpoint allowed-ips $block,$tunnel
ip link set $dev up
ip address add $own dev $dev
ip link add uplink up type veth peer far
ip link set far up
$ip route add default dev uplink table 200
$ip rule add priority 200 not fwmark 4/4 table 200
` + felixRouting)
			defer sh("$ip rule del table 200; $ip rule del table $table || true; $ip route flush table $table; ip link del uplink; ip link del $dev")
			state := func() string {
				return sh("$ip rule; $ip route show table all | grep 'table [0-9]'; wg show $dev fwmark; wg show $dev allowed-ips; ip link | grep alias || true")
			}
			before, key, dir := state(), sh("wg show $dev public-key"), t.TempDir()
			step := func(name string, err error) {
				t.Helper()
				paths := sh("for a in $pod $tunnel $borrowed; do $ip route get $a | grep -o 'dev [^ ]*'; done")
				if err != nil || paths != words.Replace("dev $dev\ndev $dev\ndev uplink\n") || sh("wg show $dev public-key") != key {
					t.Fatalf("%s: %v\n%s%s", name, err, paths, state())
				}
			}

			s := &model.Snapshot{BlocksKnown: true, FelixDefault: true, Pools: []model.Pool{{CIDR: prefix(c.pool)}},
				Nodes:  []model.Node{{Name: self, IPv4: prefix(c.node)}, {Name: nodeName(1), IPv4: prefix(c.peer)}},
				Blocks: []model.Block{{CIDR: prefix(c.block), Node: nodeName(1), Lent: []model.Loan{{Addr: addr(c.stem + "7"), Node: self}}}}}
			if c.family == 1 {
				s.Nodes = []model.Node{{Name: self, IPv6: prefix(c.node)}, {Name: nodeName(1), IPv6: prefix(c.peer)}}
			}
			s.Nodes[0].WireGuard[c.family], s.Nodes[1].WireGuard[c.family].Key = model.WireGuardEnd{Key: strings.TrimSpace(key), Addr: own}, testKey(1).String()
			w := &s.Felix.WireGuard
			w.Devices[1-c.family].Name, w.Devices[c.family] = "unused", model.WireGuardDevice{Name: deviceName, Port: 51820}
			if CheckAdoption(s, self) == nil {
				t.Error("a configuration without WireGuard was accepted")
			}
			w.Devices[c.family].Enabled = true
			if sh("$ip route add $peer dev $dev table $table"); CheckAdoption(s, self) == nil {
				t.Error("host encryption was accepted")
			}
			sh("$ip route del $peer table $table")
			step("check", CheckAdoption(s, self))

			for range 2 {
				step("adopt", Adopt(dir, *w))
			}
			if left := sh("$ip rule show table $table; $ip route show table $table"); left != "" {
				t.Errorf("Felix's routing stays:\n%s", left)
			}
			a := startAgent(t, Config{Env: features.Env{StateDir: dir, Takeover: true}})
			if len(a.ports) != 1 {
				t.Errorf("the ports before the first snapshot are %v", a.ports)
			}
			a.SetAddrs([2]netip.Addr{own, own})
			a.apply(t, s)
			step("agent", a.Err())
			if a.stop(); a.published != s.Nodes[0].WireGuard {
				t.Errorf("published %v, want %v", a.published, s.Nodes[0].WireGuard)
			}

			step("return", Return())
			if Release(dir) == nil {
				t.Error("the device was released before Felix had routes")
			}
			step("return again", Return())
			sh(felixRouting)
			for range 2 {
				step("release", Release(dir))
			}
			if files, _ := os.ReadDir(dir); state() != before || len(files) > 0 {
				t.Errorf("files %v, kernel:\n%s\nwant:\n%s", files, state(), before)
			}
		})
	}
}

// TestCalicoPeerJoins checks that a node that sends no probes gets a route into the tunnel.
func TestCalicoPeerJoins(t *testing.T) {
	provideDevice(t)
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir(), Takeover: true}})
	a.apply(t, cluster(2, false))
	s := cluster(4, false)
	s.Nodes[3].WireGuard[0].Key = ""
	a.apply(t, s)
	if state := kernelState(t); !strings.Contains(state, "10.0.2.0/26 dev "+deviceName) || strings.Contains(state, "10.0.3.0/26") {
		t.Error(state)
	}
	if got := a.Complete(cluster(2, true)); !got.Felix.WireGuard.Required || len(got.Problems) != 1 {
		t.Errorf("required mode beside Calico: %+v", got)
	}
}

// One silent peer may be switched off, and must not stop a takeover.
func TestIsolated(t *testing.T) {
	old := time.Now().Add(-2 * graceTime)
	for name, c := range map[string]struct {
		peers  int
		silent map[string]time.Time
		want   bool
	}{
		"no peer":            {0, nil, false},
		"one of two":         {2, map[string]time.Time{"a": old}, false},
		"a reply is pending": {2, map[string]time.Time{"a": old, "b": time.Now().Add(time.Hour)}, false},
		"all":                {2, map[string]time.Time{"a": old, "b": old}, true},
	} {
		e := Encryption{loop: new(reconcile.Loop).Init()}
		e.reports[1].Peers, e.reports[1].silent = c.peers, c.silent
		if err := e.Isolated(); (err != nil) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
