package tunnels_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	allowedPort   = 9000
	forbiddenPort = 9001
	nodePort      = 30000
)

func now() string { return time.Now().Format(time.StampMilli) }

// probes count the lost packets, and the forbidden ones that arrive.
type probes struct {
	*cluster
	prober                           traffic.Prober
	all                              []*traffic.Probe // the forbidden ones are OneWay
	allowed, lost, forbidden, passed int
}

func (ps *probes) serve(endpoints ...endpoint) {
	for _, e := range endpoints {
		ps.must(ps.prober.ServeTCP(ps.Context(), traffic.Netns(e.ns), allowedPort))
		for _, addr := range e.addrs {
			for _, port := range []uint16{allowedPort, forbiddenPort} {
				ps.must(ps.prober.ServeUDP(ps.Context(), traffic.Server{At: traffic.Netns(e.ns), Address: addr, Port: port}))
			}
		}
	}
}

// add starts a probe in each family. The packets of an allowed probe count from its first reply on.
func (ps *probes) add(mode traffic.Mode, from, to endpoint, port uint16) {
	ctx, cancel := context.WithTimeout(ps.Context(), sandbox.Slow(time.Minute))
	defer cancel()
	for family, addr := range to.addrs {
		p := &traffic.Probe{Mode: mode, From: traffic.Netns(from.ns), Source: from.addrs[family], To: fmt.Sprintf("%s (from %s)", to.name, from.name),
			Target: netip.AddrPortFrom(addr, port), Interval: sandbox.Slow(80 * time.Millisecond), OneWay: port == forbiddenPort}
		ps.must(ps.prober.Start(ps.Context(), p))
		if !p.OneWay {
			ps.must(traffic.AwaitReplies(ctx, p))
			p.Take(p.LastReply().Sent)
		}
		ps.all = append(ps.all, p)
	}
}

// addNodePort translates a port of a node to a pod, as kube-proxy does, and probes it from the router.
func (ps *probes) addNodePort(n *node, pod endpoint) {
	sandbox.In(ps.T, n.ns, "nft", fmt.Sprintf(`table inet service {
chain destination { type nat hook prerouting priority -100; udp dport %[1]d dnat ip to %[3]s:%[2]d; udp dport %[1]d dnat ip6 to [%[4]s]:%[2]d; }
chain source { type nat hook postrouting priority 100; ct status dnat masquerade; }
}`, nodePort, allowedPort, pod.addrs[0], pod.addrs[1]))
	ps.add(traffic.NewConnections, endpoint{name: "router", ns: ps.router}, n.endpoint, nodePort)
}

// judge lets each probe send several more packets, and counts the results since the last call.
func (ps *probes) judge(step string) {
	sent := len(ps.all[0].Packets(time.Now()))
	wait.Until(ps.T, "the probes continue", func() bool { return len(ps.all[0].Packets(time.Now())) > sent+10 })
	end := time.Now()
	ps.prober.Settle(ps.Context(), end, sandbox.Slow(2*time.Second), ps.all...)
	for _, p := range ps.all {
		total, failed, verb := &ps.allowed, &ps.lost, "lost"
		if p.OneWay {
			total, failed, verb = &ps.forbidden, &ps.passed, "passed"
		}
		packets := p.Take(end)
		*total += len(packets)
		wrong := slices.DeleteFunc(packets, func(k traffic.Packet) bool { return p.OneWay && !k.Arrived || !p.OneWay && k.Answered })
		if *failed += len(wrong); len(wrong) > 0 {
			ps.Errorf("%s: %s %s %d packets from %s to %s (the first arrived: %t, error: %v)", step, p, verb, len(wrong),
				wrong[0].Sent.Format(time.StampMilli), wrong[len(wrong)-1].Sent.Format(time.StampMilli), wrong[0].Arrived, wrong[0].Err)
		}
	}
	ps.Logf("%s %s: so far %d of %d allowed packets lost, %d of %d forbidden ones passed", now(), step, ps.lost, ps.allowed, ps.passed, ps.forbidden)
}
