package egress

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// dialUntil opens TCP connections to the address of each family until the node has a warning with each text.
func (p *testPod) dialUntil(to pair, n *node, texts ...string) {
	n.lab.t.Helper()
	wait.Eventually(n.lab.t, func() string {
		for _, addr := range to {
			_ = sandbox.Do(p.ns, func() error { // nothing listens on the port
				_, err := net.DialTimeout("tcp", netip.AddrPortFrom(addr, 9).String(), 100*time.Millisecond)
				return err
			})
		}
		got := strings.Join(n.Warnings(), "\n")
		return when(slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) }), "%s has the warnings %q, want %q", n.name, got, texts)
	})
}

// TestMissingRouteIsReported removes the holder's route to a server, and the route that the replies from its second address need.
func TestMissingRouteIsReported(t *testing.T) {
	virtual := numbered(0, 1, 100)
	for name, c := range map[string]struct{ target, unrouted pair }{"server": {serverAddr, serverAddr}, "second address": {virtual, first}} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			p := l.c.addPod(via(first))
			l.awaitHolder(l.a, l.c)
			for _, f := range families {
				ip(t, l.a.ns, "address add %s dev eth0; route add throw %s", virtual[f], c.unrouted[f])
			}
			p.dialUntil(c.target, l.a, "no route to "+c.unrouted[ipv4].String(), "no route to "+c.unrouted[ipv6].String())
			ip(t, l.a.ns, "route delete throw %s; route delete throw %s", c.unrouted[ipv4], c.unrouted[ipv6])
			p.wantSource(serverAddr, first)
			l.a.awaitWarning("")
		})
	}
}

// TestAddressWithoutReplies has routers that reject the address, in the two situations in which the probes do not show that.
func TestAddressWithoutReplies(t *testing.T) {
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
			p.dialUntil(serverAddr, l.a, "10.2.0.1, and no server replies", "fd00:2::1, and no server replies")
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
