package wireguard

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/internal/model"
)

var (
	prefix = netip.MustParsePrefix
	addr   = netip.MustParseAddr
)

func testKey(i int) wgtypes.Key { return wgtypes.Key{1, byte(i), byte(i >> 8)} }

func nodeName(i int) string { return fmt.Sprintf("n%04d", i) }

// self is the node under test.
var self = nodeName(0)

// cluster returns a snapshot in which node i has the address 172.16.0.0 + i + 1 and block i. All others have keys.
func cluster(nodes int, required bool) *model.Snapshot {
	s := &model.Snapshot{BlocksKnown: true, FelixDefault: true, Pools: []model.Pool{{CIDR: prefix("10.0.0.0/8")}}}
	s.Felix.WireGuard = model.WireGuard{Required: required, Devices: [2]model.WireGuardDevice{{Enabled: true}}}
	for i := range nodes {
		n := model.Node{Name: nodeName(i), IPv4: netip.PrefixFrom(netip.AddrFrom4([4]byte{172, 16, byte((i + 1) >> 8), byte(i + 1)}), 16)}
		if i > 0 {
			n.WireGuard[0].Key = testKey(i).String()
		}
		s.Nodes = append(s.Nodes, n)
		s.Blocks = append(s.Blocks, model.Block{CIDR: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 0}), 26), Node: n.Name})
	}
	return s
}

var noKeys history

// configured returns the history of a device that has the peers of a plan.
func configured(p *plan) history {
	h := history{peers: map[wgtypes.Key]peerState{}, allowed: p.allowed()}
	for _, q := range p.peers {
		h.peers[q.key] = peerState{endpoint: netip.AddrPortFrom(q.addr, 51820)}
	}
	return h
}

func describe(routes map[routeKey]routeType) string {
	var out []string
	for key, kind := range routes {
		out = append(out, key.prefix.String()+" "+[]string{"", "device", "throw", "unreachable"}[kind])
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

func TestRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		required bool
		change   func(*model.Snapshot)
		local    []netip.Addr
		want     string
	}{
		"only confirmed peers": {want: "10.0.1.0/26 device, 10.0.1.0/26 unreachable"},
		"required": {required: true, change: func(s *model.Snapshot) { s.Nodes[2].WireGuard[0].Key = "" },
			want: "10.0.0.0/26 throw, 10.0.0.0/8 device, 10.0.0.0/8 unreachable, 10.0.1.0/26 device, 10.0.2.0/26 device"},
		"borrowed addresses": {local: []netip.Addr{addr("10.0.1.7")}, change: func(s *model.Snapshot) {
			s.Blocks[0].Lent = []model.Loan{{Addr: addr("10.0.0.5"), Node: nodeName(1)}}
			s.Blocks[1].Lent = []model.Loan{{Addr: addr("10.0.1.5"), Node: self}, {Addr: addr("10.0.1.6"), Node: nodeName(2)}}
		}, want: "10.0.0.5/32 device, 10.0.0.5/32 unreachable, 10.0.1.0/26 device, 10.0.1.0/26 unreachable, 10.0.1.5/32 throw, 10.0.1.6/32 throw, 10.0.1.7/32 throw"},
		"a node's address in a block": {change: func(s *model.Snapshot) { s.Nodes[2].IPv4 = prefix("10.0.1.9/32") },
			want: "10.0.1.0/26 device, 10.0.1.0/26 unreachable, 10.0.1.9/32 throw"},
		"blocks inside a subnet of nodes": {required: true, change: func(s *model.Snapshot) { s.Nodes[0].IPv4 = prefix("10.0.1.200/23") },
			want: "10.0.1.200/32 throw, 10.0.2.0/26 device, 10.0.2.0/26 unreachable"},
		"a subnet of nodes inside a block": {change: func(s *model.Snapshot) { s.Connected = []netip.Prefix{prefix("10.0.1.8/31")} },
			want: "10.0.1.0/26 device, 10.0.1.0/26 unreachable, 10.0.1.8/31 throw"},
		"a pool with reserved addresses": {required: true, change: func(s *model.Snapshot) {
			s.Reservations, s.Blocks = []netip.Prefix{prefix("10.9.0.0/24")}, s.Blocks[1:2]
		}, want: "10.0.1.0/26 device, 10.0.1.0/26 unreachable"},
		"the pool was deleted": {required: true, change: func(s *model.Snapshot) { s.Pools, s.Blocks = nil, s.Blocks[:2] },
			want: "10.0.0.0/26 throw, 10.0.0.0/26 unreachable, 10.0.1.0/26 device, 10.0.1.0/26 unreachable"},
		"a borrowed address of a deleted pool": {required: true, change: func(s *model.Snapshot) {
			s.Pools, s.Blocks = nil, []model.Block{{CIDR: prefix("10.0.9.0/26"), Lent: []model.Loan{{Addr: addr("10.0.9.1"), Node: nodeName(1)}}}}
		}, want: "10.0.9.0/26 device, 10.0.9.0/26 unreachable, 10.0.9.1/32 device"},
		"disabled pools": {required: true, change: func(s *model.Snapshot) {
			s.Pools, s.Blocks = []model.Pool{{CIDR: prefix("10.0.0.0/8"), Disabled: true}, {CIDR: prefix("192.0.2.0/24"), Disabled: true}}, s.Blocks[:2]
		}, want: "10.0.0.0/26 throw, 10.0.1.0/26 device, 10.0.1.0/26 unreachable"},
		"a pool of load balancers": {required: true, change: func(s *model.Snapshot) {
			s.Pools[0].AllowedUses, s.Blocks = []model.Use{model.UseLoadBalancer}, []model.Block{{CIDR: prefix("10.0.0.0/26")}}
		}},
	} {
		s := cluster(3, c.required)
		if c.change != nil {
			c.change(s)
		}
		if got := describe(newPlan(s, self, 0, noKeys).routes(map[string]bool{nodeName(1): true}, c.local)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

// TestCopiedKey checks that a node cannot take another node's place, or end its encryption, by publishing its key.
func TestCopiedKey(t *testing.T) {
	s := cluster(3, false)
	s.Nodes[1].WireGuard[0].Key = testKey(2).String()
	if p := newPlan(s, self, 0, noKeys); len(p.peers) != 0 || len(p.keyless) != 2 {
		t.Errorf("without a known owner: peers %v, keyless %v", p.peers, p.keyless)
	}
	p := newPlan(s, self, 0, configured(newPlan(cluster(3, false), self, 0, noKeys)))
	if owner, other := p.peers[nodeName(2)], p.peers[nodeName(1)]; owner.key != testKey(2) || other.key != testKey(1) || !slices.Equal(p.keyless, []string{nodeName(1)}) {
		t.Errorf("peers %v, keyless %v; want the key for its owner only", p.peers, p.keyless)
	}
}

// TestSharedAddress gives a second Node the address of node 1. The key with the latest handshake gets the probes.
func TestSharedAddress(t *testing.T) {
	s := cluster(3, false)
	s.Nodes[2].IPv4 = s.Nodes[1].IPv4
	for live := 1; live <= 2; live++ {
		h := configured(newPlan(s, self, 0, noKeys))
		h.peers[testKey(live)] = peerState{handshake: time.Unix(1, 0)}
		if p := newPlan(s, self, 0, h); p.allowed()[prefix("172.16.0.2/32")] != testKey(live) || len(p.peers) != 2 || !p.peers[nodeName(3-live)].standby {
			t.Errorf("node %d runs; peers %v", live, p.peers)
		}
	}
	// A renamed machine keeps its key, and has the blocks of both names.
	s.Nodes[2].WireGuard = s.Nodes[1].WireGuard
	if got := newPlan(s, self, 0, noKeys).allowed(); got[s.Blocks[1].CIDR] != testKey(1) || got[s.Blocks[2].CIDR] != testKey(1) {
		t.Errorf("%v", got)
	}
}

// TestHeldKey checks which nodes keep a key that the datastore has lost.
func TestHeldKey(t *testing.T) {
	deleted := func(s *model.Snapshot) { s.Nodes = s.Nodes[:1] }
	withdrawn := func(s *model.Snapshot) { s.Nodes[1].WireGuard[0].Key = "" }
	for name, c := range map[string]struct {
		change                 func(*model.Snapshot)
		expired, held, keyless bool
	}{
		"the Node is deleted":    {change: deleted, held: true},
		"with its blocks":        {change: func(s *model.Snapshot) { deleted(s); s.Blocks = s.Blocks[:1] }},
		"it is registered again": {change: func(s *model.Snapshot) { s.Nodes[1] = model.Node{Name: nodeName(1)} }, held: true, keyless: true},
		"the key is withdrawn":   {change: withdrawn, held: true, keyless: true},
		"and no probe arrives":   {change: withdrawn, expired: true, keyless: true},
		"this node switches off": {change: func(s *model.Snapshot) { withdrawn(s); s.Felix.WireGuard = model.WireGuard{} }, keyless: true},
	} {
		s := cluster(2, false)
		h := configured(newPlan(s, self, 0, noKeys))
		h.expired = map[string]bool{nodeName(1): c.expired}
		c.change(s)
		p := newPlan(s, self, 0, h)
		if held := p.peers[nodeName(1)] == (peer{key: testKey(1), addr: addr("172.16.0.2"), held: true}); held != c.held || len(p.keyless) > 0 != c.keyless {
			t.Errorf("%s: peers %v, keyless %v", name, p.peers, p.keyless)
		}
	}
}

// TestCostOfAChange checks that a new node or block is one change of the device, whatever the size of the cluster (I8).
func TestCostOfAChange(t *testing.T) {
	for _, size := range []int{10, 1000} {
		before := newPlan(cluster(size, true), self, 0, noKeys)
		d := &device{deviceSpec: deviceSpec{port: 51820}, peers: map[wgtypes.Key]peerState{}, allowed: before.allowed()}
		for _, q := range before.peers {
			d.peers[q.key] = peerState{endpoint: netip.AddrPortFrom(q.addr, 51820)}
		}
		s := cluster(size+1, true)
		s.Blocks = append(s.Blocks, model.Block{CIDR: prefix("10.200.0.0/26"), Node: nodeName(1)})
		after := newPlan(s, self, 0, noKeys)
		var got []string
		for _, c := range d.additions(after, after.allowed(), 0) {
			got = append(got, fmt.Sprintf("new %t, %d prefixes, replace %t", c.Endpoint != nil, len(c.AllowedIPs), c.ReplaceAllowedIPs))
		}
		if want := []string{"new true, 2 prefixes, replace false", "new false, 1 prefixes, replace false"}; !slices.Equal(got, want) {
			t.Errorf("%d nodes: %q", size, got)
		}
	}
}
