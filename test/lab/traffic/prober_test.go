package traffic_test

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

const port = 7000

var targets = []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::2")}

// link is a client and a server namespace with a veth between them.
type link struct {
	t              *testing.T
	prober         traffic.Prober
	client, server traffic.Netns
}

func newLink(t *testing.T, onPacket func(netip.Addr)) *link {
	l := &link{t: t, client: traffic.Netns(sandbox.NetNS(t)), server: traffic.Netns(sandbox.NetNS(t))}
	sandbox.Run(t, "ip", "-n", l.client.String(), "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", l.server.String())
	for i, ns := range []traffic.Netns{l.client, l.server} {
		l.sh(ns, "ip link set eth0 up; ip address add 192.0.2.%[1]d/24 dev eth0; ip address add 2001:db8::%[1]d/64 dev eth0 nodad", i+1)
	}
	l.must(l.prober.ServeUDP(t.Context(), traffic.Server{At: l.server, Port: port, Name: "echo", OnPacket: onPacket}))
	l.must(l.prober.ServeTCP(t.Context(), l.server, port))
	for _, to := range targets {
		l.sh(l.client, "ping -c 1 -w 60 %s", to)
	}
	return l
}

func (l *link) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *link) sh(ns traffic.Netns, format string, args ...any) {
	l.t.Helper()
	sandbox.Run(l.t, "ip", "netns", "exec", ns.String(), "sh", "-ec", fmt.Sprintf(format, args...))
}

// filter replaces the server's rules.
func (l *link) filter(hook, rule string) {
	l.sh(l.server, "nft 'flush ruleset; table inet test { chain test { type filter hook %s priority 0; %s; }; }'", hook, rule)
}

// start starts a probe of each mode and family.
func (l *link) start(oneWay bool, modes ...traffic.Mode) (probes []*traffic.Probe) {
	for _, mode := range modes {
		for _, to := range targets {
			probes = append(probes, &traffic.Probe{Mode: mode, From: l.client, Target: netip.AddrPortFrom(to, port), Interval: 2 * time.Millisecond, OneWay: oneWay})
		}
	}
	l.must(l.prober.Start(l.t.Context(), probes...))
	return probes
}

// awaitSent waits until each probe has count packets, and returns a time after them.
func (l *link) awaitSent(probes []*traffic.Probe, count int) time.Time {
	for _, p := range probes {
		sandbox.Until(l.t, p.String(), func() bool { return len(p.Packets(time.Now())) >= count })
	}
	return time.Now()
}

// The rules match the packet's number, which is in bytes 8 to 11 of the UDP payload.
func TestProberReportsEachLoss_Timing(t *testing.T) {
	for hook, arrives := range map[string]bool{"input": false, "output": true} {
		t.Run(hook, func(t *testing.T) {
			l := newLink(t, nil)
			l.filter(hook, "meta l4proto udp @th,128,32 { 3, 7, 8 } drop")
			probes := l.start(false, traffic.NewConnections, traffic.UDPFlow)
			end := l.awaitSent(probes, 20)
			l.prober.Settle(t.Context(), end, 200*time.Millisecond, probes...)
			for _, p := range probes {
				packets := p.Take(end)
				for _, k := range packets {
					if dropped := slices.Contains([]int{3, 7, 8}, k.Number); k.Answered == dropped || k.Arrived != (arrives || !dropped) {
						t.Errorf("%s: %+v", p, k)
					}
				}
				want := max(packets[4].Sent.Sub(packets[3].Sent), packets[9].Sent.Sub(packets[7].Sent))
				if lost, outage := traffic.Loss(packets); lost != 3 || outage != want {
					t.Errorf("%s: %d lost, outage %s; want 3 and %s", p, lost, outage, want)
				}
			}
		})
	}
}

func TestProberReportsAForbiddenPacketAndItsSource(t *testing.T) {
	l := newLink(t, nil)
	l.filter("input", "meta l4proto udp @th,128,32 != 5 drop")
	l.sh(l.client, "ip address add 192.0.2.9/24 dev eth0; nft 'table ip nat { chain out { type nat hook postrouting priority 100; snat to 192.0.2.9; }; }'")
	probes := l.start(true, traffic.NewConnections)
	end := l.awaitSent(probes, 20)
	for i, source := range []string{"192.0.2.9", "2001:db8::1"} {
		sandbox.Until(t, "the forbidden packet", func() bool { return probes[i].Packets(end)[5].Arrived })
		for _, k := range probes[i].Take(end) {
			if k.Arrived != (k.Number == 5) || k.Answered || k.Arrived && (k.Source.String() != source || k.Server != "echo") {
				t.Errorf("%s: %+v", probes[i], k)
			}
		}
	}
}

func TestProberReportsABrokenConnection(t *testing.T) {
	l := newLink(t, nil)
	probes := l.start(false, traffic.TCPFlow)
	l.must(traffic.AwaitReplies(t.Context(), probes...))
	l.filter("input", "meta l4proto tcp reject with tcp reset")
	for _, p := range probes {
		sandbox.Until(t, "a lost packet with an error", func() bool {
			return slices.ContainsFunc(p.Packets(time.Now()), func(k traffic.Packet) bool { return k.Err != nil && !k.Answered })
		})
	}
}

// The server stalls for more packets than a socket of the default size holds.
func TestProberLosesNothingInAStall_Timing(t *testing.T) {
	var stall sync.RWMutex
	l := newLink(t, func(netip.Addr) { stall.RLock(); defer stall.RUnlock() })
	stall.Lock()
	resume := sync.OnceFunc(stall.Unlock)
	defer resume()
	probes := l.start(false, traffic.NewConnections, traffic.UDPFlow, traffic.TCPFlow)
	end := l.awaitSent(probes, 200)
	resume()
	l.prober.Settle(t.Context(), end, time.Minute, probes...)
	for _, p := range probes {
		if lost, _ := traffic.Loss(p.Take(end)); lost > 0 {
			t.Errorf("%s: %d lost", p, lost)
		}
	}
}

// A NAT gives each of two flows the other's port, as a holder without the first one's state may do.
func TestMisdelivery(t *testing.T) {
	l := newLink(t, nil)
	l.must(l.prober.ServeUDP(t.Context(), traffic.Server{At: l.server, Port: port + 1, Subscriptions: true}))
	var probes []*traffic.Probe
	for _, source := range []uint16{5060, 5061} {
		probes = append(probes, &traffic.Probe{
			Mode: traffic.UDPFlow, From: l.client, SourcePort: source, Target: netip.AddrPortFrom(targets[0], port+1), Interval: 2 * time.Millisecond,
		})
	}
	l.must(l.prober.Start(t.Context(), probes...))
	l.must(traffic.AwaitReplies(t.Context(), probes...))
	misdelivered := func(k traffic.Packet) bool { return k.MisdeliveredTo == probes[1] && !k.Answered }
	if slices.ContainsFunc(probes[0].Take(time.Now()), misdelivered) {
		t.Fatal("a reply is misdelivered without the NAT")
	}
	l.sh(l.client, `nft 'table ip swap {
chain out { type filter hook output priority 0; udp sport set udp sport map { 5060 : 5061, 5061 : 5060 }; }
chain in { type filter hook prerouting priority 0; udp dport set udp dport map { 5060 : 5061, 5061 : 5060 }; }; }'`)
	l.must(sandbox.Wait{}.Poll(t.Context(), func() error {
		if !slices.ContainsFunc(probes[0].Packets(time.Now()), misdelivered) {
			return fmt.Errorf("%s: no reply has reached the other socket", probes[0])
		}
		return nil
	}))
}
