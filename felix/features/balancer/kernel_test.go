package balancer

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/flowtable"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// needKernel skips the test if a command fails in a new namespace.
func needKernel(t *testing.T, feature string, command ...string) {
	t.Helper()
	if out, err := sandbox.Output("ip", append([]string{"netns", "exec", sandbox.NetNS(t)}, command...)...); err != nil {
		t.Skipf("the kernel lacks %s; make test-vm runs this test: %s %v", feature, out, err)
	}
}

// onePod is the policy of a node with one pod.
type onePod [2]netip.Addr

func (p onePod) Limits() (map[string]model.Limits, bool) { return nil, true }

func (p onePod) Endpoints() []policy.Endpoint {
	return []policy.Endpoint{{Interface: "cali1", Addresses: p[:]}}
}

// TestKernelOffload enables the ranges while their connections are offloaded. A UDP flow that stayed offloaded would not
// be reported to its new owner.
func TestKernelOffload(t *testing.T) {
	needKernel(t, "flowtables", "nft", "add table inet t; add flowtable inet t f { hook ingress priority 0; }")
	l := newLab(t, endpoints{"r", "", "", ""})
	n := l.nodes[0]
	offload := flowtable.New(flowtable.Config{
		Env:       features.Env{Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Namespace: sandbox.Runner(n.ns)},
		Policy:    onePod(n.pod(0)),
		Forbidden: 1,
	})
	enabled := model.Felix{FlowOffload: true, FlowOffloadLinks: ".*"}
	offload.Set(&model.Snapshot{Felix: enabled})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = offload.Run(ctx) })
	defer running.Wait()
	defer cancel()

	connections := l.open(3, "tcp", "udp")
	offloaded := func() int {
		l.use(connections)
		return strings.Count(l.sh(n.ns, "cat /proc/net/nf_conntrack"), "[OFFLOAD]")
	}
	wait.Until(t, "the offload", func() bool { return offloaded() == len(connections) })
	offload.Set(&model.Snapshot{Felix: enabled, BGP: l.snap.BGP})
	wait.Until(t, "a flowtable without the connections", func() bool {
		return strings.Contains(l.sh(n.ns, "nft list ruleset inet"), "ct original ip6 daddr") && offloaded() == 0
	})
	l.set(endpoints{"t", "r", "r", ""})
	l.use(connections)
	l.endWindows()
	l.useEverywhere(append(connections, l.open(3, "tcp", "udp")...))
	if count := offloaded(); count > 0 {
		t.Errorf("%d balanced connections are offloaded", count)
	}
}

// addWireGuard connects all nodes by the WireGuard devices of one family.
func (l *lab) addWireGuard(snap *model.Snapshot, f family) {
	wg := &snap.Felix.WireGuard
	wg.Devices[f].Enabled = true
	device, keys := wg.Device(int(f)), l.t.TempDir()
	var peers strings.Builder
	for i, n := range l.nodes {
		inside := numbered(1, 99, 1+i)[f]
		snap.Nodes[i].WireGuard[f].Addr = inside
		public := l.sh(n.ns, "wg genkey | tee %s | wg pubkey", filepath.Join(keys, n.name))
		fmt.Fprintf(&peers, " peer %s endpoint '%s' allowed-ips %s", strings.TrimSpace(public), netip.AddrPortFrom(n.addr[f], uint16(device.Port)), inside)
	}
	for i, n := range l.nodes { // a device ignores the peer with its own key
		l.sh(n.ns, "ip link add %s up mtu %d type wireguard; ip addr add %s/%d dev %[1]s",
			device.Name, wg.MTU(int(f), 1500), snap.Nodes[i].WireGuard[f].Addr, pick(f, 24, 64))
		l.sh(n.ns, "wg set %s listen-port %d private-key %s %s", device.Name, device.Port, filepath.Join(keys, n.name), &peers)
	}
}

// TestKernelWireGuard moves connections with required encryption. The router drops the tunnel's clear packets.
func TestKernelWireGuard(t *testing.T) {
	needKernel(t, "WireGuard", "ip", "link", "add", "wg", "type", "wireguard")
	l := newLab(t, endpoints{})
	l.sh(l.router, "nft 'table inet clear { chain c { type filter hook forward priority 0; udp dport 7180 drop; }; }'")
	l.changeSnapshot(l.nodes, func(snap *model.Snapshot) {
		snap.Felix.WireGuard.Required = true
		l.addWireGuard(snap, ipv4)
		l.addWireGuard(snap, ipv6)
	})
	l.set(endpoints{"", "", "", "r"})
	streams, flows := l.open(3, "tcp"), l.open(3, "udp")
	l.set(endpoints{"", "r", "r", "t"})
	l.useEverywhere(append(flows, streams...))
	l.route(0)
	for _, c := range streams {
		must(t, c.exchange(60000, replyTimeout()))
	}
	must(t, flows[ipv4].exchange(5000, replyTimeout()))
	wait.Until(t, "a large datagram of IPv6", func() bool { return flows[ipv6].exchange(5000, sandbox.Slow(silenceTimeout)) == nil })
}
