package gateway

import (
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Config{}) }

var node = &model.Node{IPv4: netip.MustParsePrefix("10.0.1.9/24")}

const links = `for l in eth1 eth2 cali1; do ip link add $l up type veth peer name p$l; ip link set p$l up; done
	ip addr add 10.0.1.9/24 dev eth1; ip addr add fd00:1::9/64 dev eth1 nodad; ip addr add 10.0.2.9/24 dev eth2`

func sh(t *testing.T, script string) {
	t.Helper()
	sandbox.Run(t, "sh", "-ec", script)
}

func config(t *testing.T) Config {
	return Config{Log: slog.New(slog.DiscardHandler), File: filepath.Join(t.TempDir(), "gateways.json"), Protocol: 82}
}

func describe(f *Finder) string {
	var out []string
	for _, g := range f.Gateways() {
		text := fmt.Sprintf("%s %d", g.Addr, g.Metric)
		if !g.NodeLink {
			text += " elsewhere"
		}
		if g.Vanished {
			text += " vanished"
		}
		if g.Diverted {
			text += " diverted"
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// TestKernel changes a kernel's routes, and compares the gateways after each step.
func TestKernel(t *testing.T) {
	const (
		add     = "ip route add default via 10.0.1.1"
		del     = "ip route del default"
		wait    = "wait"
		restart = "restart"
		objects = `ip nexthop add id 1 via 10.0.1.1 dev eth1; ip nexthop add id 2 via fe80::2 dev eth2; ip nexthop add id 4 via 10.0.1.4 dev eth1
			ip nexthop add id 3 group 1/2; ip route add default nhid 3; ip -6 route add default nhid 2`
		ofObjects = "10.0.1.1 0, fe80::2%eth2 0 elsewhere, fe80::2%eth2 1024 elsewhere"
	)
	type step struct{ do, want string }
	added, deleted := step{add, "10.0.1.1 0"}, step{del, "10.0.1.1 0 vanished"}
	for name, steps := range map[string][]step{
		"no gateways": {{add + " table 2005; " + add + ` proto 82; ip route add default dev eth1 metric 5; ip route add blackhole default metric 6
			ip route add 0.0.0.0/1 via 10.0.1.1; ip -6 route add default via fe80::1 dev cali1`, ""}},
		"IPv4 via IPv6":             {{"ip -4 route add default via inet6 fe80::1 dev eth1", "fe80::1%eth1 0"}},
		"IPv6 multipath":            {{"ip -6 route add default nexthop via fd00:1::1 nexthop via fe80::1 dev eth1", "fd00:1::1 1024, fe80::1%eth1 1024"}},
		"nexthop objects":           {{objects, ofObjects}},
		"nexthop objects, only IDs": {{"sysctl -w net.ipv4.nexthop_compat_mode=0; " + objects, ofObjects}},
		"a link of a multipath route": {
			{"ip route add default nexthop via 10.0.1.1 nexthop via 10.0.2.1", "10.0.1.1 0, 10.0.2.1 0 elsewhere"},
			{"ip link set eth2 down", "10.0.1.1 0, 10.0.2.1 0 elsewhere vanished diverted"}, {wait, "10.0.1.1 0"},
		},
		"a standby": {
			{add + "; ip route add default via 10.0.2.1 metric 5", "10.0.1.1 0, 10.0.2.1 5 elsewhere"},
			{del, "10.0.1.1 0 vanished, 10.0.2.1 5 elsewhere"},
			{"ip link set eth1 down", "10.0.1.1 0 vanished diverted, 10.0.2.1 5 elsewhere"},
		},
		"renewal":     {added, deleted, added, {wait, added.want}},
		"removal":     {added, deleted, {restart, deleted.want}, {wait, ""}, {restart, ""}},
		"replacement": {added, deleted, {"ip route add default via 10.0.1.2", "10.0.1.2 0"}},
		"two metrics": {added, {add + " metric 20100", "10.0.1.1 0, 10.0.1.1 20100"}, {del, "10.0.1.1 20100"}},
		"learned":     {added, deleted, {add + " proto 82", added.want}, {wait, added.want}, {restart, added.want}, deleted},
		"the node's address flaps": {
			{"ip route add default via fd00:1::1", "fd00:1::1 1024"},
			{"ip addr del 10.0.1.9/24 dev eth1", "fd00:1::1 1024 elsewhere, fd00:1::1 1024 vanished"},
			{"ip addr add 10.0.1.9/24 dev eth1", "fd00:1::1 1024"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sandbox.Unshare(t)
				sh(t, links)
				f := New(config(t))
				f.Enable(node)
				for _, s := range steps {
					switch s.do {
					case restart:
						f = New(f.cfg)
						f.Enable(node)
					case wait:
						time.Sleep(bgp.GatewayHold)
						f.refresh()
					default:
						sh(t, s.do)
						f.refresh()
					}
					if got := describe(f); got != s.want || f.Err() != nil {
						t.Fatalf("after %s: %q, want %q; error: %v", s.do, got, s.want, f.Err())
					}
				}
			})
		})
	}
}

// TestEvents checks the changes for which the kernel sends no notification of a route.
func TestEvents(t *testing.T) {
	sh(t, links)
	t.Cleanup(func() { sh(t, "for l in eth1 eth2 cali1; do ip link del $l; done") })
	var reported atomic.Value
	f := New(config(t))
	f.cfg.Changed = func() { reported.Store(describe(f)) }
	f.Enable(node)
	var running sync.WaitGroup
	running.Go(func() { _ = f.Run(t.Context()) })
	t.Cleanup(running.Wait)
	for _, s := range [][2]string{
		{"ip route add default via 10.0.1.1", "ip link set eth1 down"},
		{"ip link set eth1 up; ip nexthop add id 1 via 10.0.1.1 dev eth1; ip route add default nhid 1", "ip nexthop del id 1"},
		{"ip route add default via 10.0.1.1", "ip addr del 10.0.1.9/24 dev eth1"},
	} {
		for i, want := range []string{"10.0.1.1 0", "10.0.1.1 0 vanished"} {
			sh(t, s[i])
			sandbox.Until(t, want+" after "+s[i], func() bool { return reported.Load() == want })
		}
	}
	f.Disable()
	f.Enable(node)
	if got := describe(f); got != "" {
		t.Errorf("Disable has kept %s", got)
	}
}
