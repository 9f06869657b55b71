package egress

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/test/sandbox"
)

// dialUntil opens TCP connections to the address of each family until there is a warning with each text.
func (p *testPod) dialUntil(to pair, warnings func() []string, texts ...string) {
	t := p.node.lab.t
	t.Helper()
	wait.Eventually(t, func() string {
		for _, addr := range to {
			_ = sandbox.Do(p.ns, func() error { // nothing listens on the port
				_, err := net.DialTimeout("tcp", netip.AddrPortFrom(addr, 9).String(), 100*time.Millisecond)
				return err
			})
		}
		got := strings.Join(warnings(), "\n")
		return when(slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) }), "the warnings are %q, want %q", got, texts)
	})
}

// check runs a part of a monitor's check, with the node's last report.
func (n *node) check(part func(*report) error) {
	n.Egress.mu.Lock()
	r := n.report
	n.Egress.mu.Unlock()
	if err := sandbox.Do(n.ns, func() error { return part(&r) }); err != nil {
		n.lab.t.Fatal(err)
	}
}

// TestMonitorChecks calls the checks that read the kernel, without the monitor's intervals.
func TestMonitorChecks(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.a, l.c)
	holder, client := &monitor{session: l.a.session}, &monitor{session: l.c.session}
	ofHolder := func() []string {
		var warnings fault.List
		l.a.check(func(r *report) (err error) { warnings, err = holder.checkHolder(r); return err })
		return warnings.Messages()
	}
	awaitOutage := func(want bool) {
		t.Helper()
		for _, addr := range first {
			wait.Eventually(t, func() (why string) {
				l.c.check(func(r *report) (err error) { why, err = client.outage(r, addr); return err })
				return when((why != "") != want, "%s has the outage %q", addr, why)
			})
		}
	}
	awaitOutage(false)

	for _, f := range families {
		run(t, l.router, "rule add iif port9 to "+first[f].String()+" blackhole", "ip", pick(f, "-4", "-6"), "-batch", "-")
	}
	p.dialUntil(serverAddr, ofHolder, "10.2.0.1, and no server replies", "fd00:2::1, and no server replies")
	ip(t, l.a.ns, "route add throw %s; route add throw %s", serverAddr[ipv4], serverAddr[ipv6])
	p.dialUntil(serverAddr, ofHolder, "no route to "+serverAddr[ipv4].String(), "no route to "+serverAddr[ipv6].String())

	run(t, l.router, "table inet cut { chain c { type filter hook forward priority 0; udp dport 4790 drop; }; }", "nft", "-f", "-")
	awaitOutage(true)
}

// TestMissingRouteIsReported_Slow removes the holder's route to a server, and the route that the replies from its second address need.
func TestMissingRouteIsReported_Slow(t *testing.T) {
	virtual := numbered(0, 1, 100)
	for name, c := range map[string]struct{ target, unrouted pair }{"server": {serverAddr, serverAddr}, "second address": {virtual, first}} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			p := l.c.addPod(via(first))
			l.awaitHolder(l.a, l.c)
			for _, f := range families {
				ip(t, l.a.ns, "address add %s dev eth0; route add throw %s", virtual[f], c.unrouted[f])
			}
			p.dialUntil(c.target, l.a.faultMessages, "no route to "+c.unrouted[ipv4].String(), "no route to "+c.unrouted[ipv6].String())
			ip(t, l.a.ns, "route delete throw %s; route delete throw %s", c.unrouted[ipv4], c.unrouted[ipv6])
			p.wantSource(serverAddr, first)
			l.a.awaitWarning("")
		})
	}
}

// TestAddressWithoutReplies_Slow has routers that reject the address, in the two situations in which the probes do not show that.
func TestAddressWithoutReplies_Slow(t *testing.T) {
	for _, name := range []string{"client on the holder", "probes bypass the routers"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			on, rule := l.a, ""
			if name != "client on the holder" {
				on, rule = l.c, "iif port9"
			}
			p := on.addPod(via(first))
			l.awaitHolder(l.a, on)
			reject := func(command string) {
				for _, f := range families {
					run(t, l.router, "rule "+command+" "+rule+" to "+first[f].String()+" blackhole", "ip", pick(f, "-4", "-6"), "-batch", "-")
				}
			}
			reject("add")
			p.dialUntil(serverAddr, l.a.faultMessages, "10.2.0.1, and no server replies", "fd00:2::1, and no server replies")
			reject("delete")
			p.wantSource(serverAddr, first)
			l.a.awaitWarning("")
		})
	}
}

func TestReplyCheck(t *testing.T) {
	for name, c := range map[string]struct {
		step    traffic // the packets between two checks
		missing bool
	}{
		"idle":                    {traffic{}, false},
		"replies":                 {traffic{syns: 9, sent: 9, replies: 1, arrived: 1}, false},
		"one-way UDP with probes": {traffic{sent: 1, arrived: 4}, false},
		"UDP without probes":      {traffic{sent: 1}, true},
		"TCP with probes":         {traffic{syns: 1, sent: 1, arrived: 4}, true},
	} {
		var check replyCheck
		for i := uint64(1); i <= 2*recentChecks; i++ {
			got := check.next(traffic{i * c.step.syns, i * c.step.sent, i * c.step.replies, i * c.step.arrived})
			if got != (c.missing && i > lastingChecks) {
				t.Fatalf("%s: check %d returns %t", name, i, got)
			}
		}
		for range recentChecks {
			check.next(check.last)
		}
		if check.next(check.last) {
			t.Errorf("%s: the warning outlasts the traffic", name)
		}
	}
}
