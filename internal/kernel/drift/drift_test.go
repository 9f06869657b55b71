package drift

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Config{}) }

// TestChanges changes one object of each kind in the kernel.
func TestChanges(t *testing.T) {
	var mu sync.Mutex
	var seen []Change
	var repairs atomic.Int64
	w := Watcher{
		Log: slog.New(slog.DiscardHandler), Kinds: Link | Address | Sysctl | Route | Rule | Neighbour | Qdisc, MainProtocol: 83,
		Repair: func() { repairs.Add(1) },
		Concerns: func(c Change) bool {
			mu.Lock()
			defer mu.Unlock()
			if c.Kind == Route && c.Table == 254 && c.Protocol != 83 || c.Kind == Route && c.Table == 7000 && c.Port == 0 {
				t.Errorf("got %+v", c)
			}
			c.Port, c.index = 0, 0
			seen = append(seen, c)
			return true
		},
	}
	began := time.Now()
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	defer w.Stop()
	for _, step := range []struct {
		command string
		want    Change
	}{
		{"ip link add name a up type veth peer name b; ip link set dev b up", Change{Kind: Link, Link: "a"}},
		{"ip address add 10.0.0.1/24 dev a", Change{Kind: Address, Link: "a"}},
		{"cd /proc/sys/net/ipv4/conf; echo 0 >a/rp_filter; echo 1 >a/rp_filter", Change{Kind: Sysctl, Link: "a", ReversePathOn: true}},
		{"cd /proc/sys/net/ipv4/conf; echo 0 >all/rp_filter; echo 2 >all/rp_filter", Change{Kind: Sysctl, Link: "all", ReversePathOn: true}},
		{"cd /proc/sys/net/ipv6/conf; echo 1 >b/forwarding; echo 0 >b/forwarding", Change{Kind: Sysctl, Link: "b", ForwardingOff: true}},
		{"ip route add blackhole 10.1.0.0/16 proto 82; ip route add blackhole 10.2.0.0/16 proto 83", Change{Kind: Route, Table: 254, Protocol: 83}},
		{"ip route add blackhole fd00::/64 table 7000 proto 82; ip -6 route flush table 7000", Change{Kind: Route, Deleted: true, Table: 7000, Protocol: 82}},
		{"ip rule add iif a table 7001 proto 82; ip rule delete table 7001", Change{Kind: Rule, Deleted: true, Link: "a", Table: 7001, Protocol: 82}},
		{"ip neighbour add 10.0.0.2 lladdr 2:0:0:0:0:1 dev a; ip neighbour delete 10.0.0.2 dev a", Change{Kind: Neighbour, Deleted: true, Link: "a"}},
		{"tc qdisc add dev a ingress; tc qdisc delete dev a ingress", Change{Kind: Qdisc, Deleted: true, Link: "a"}},
		{"ip link delete dev a", Change{Kind: Link, Deleted: true, Link: "a"}},
	} {
		mu.Lock()
		seen = nil
		mu.Unlock()
		sandbox.Run(t, "sh", "-ec", step.command)
		sandbox.Eventually(t, func() string {
			mu.Lock()
			defer mu.Unlock()
			if slices.Contains(seen, step.want) {
				return ""
			}
			return fmt.Sprintf("after %s: %+v, want %+v", step.command, seen, step.want)
		})
	}
	sandbox.Until(t, "the repair after the burst", func() bool { return repairs.Load() >= 2 })
	if n, limit := repairs.Load(), int64(time.Since(began)/minInterval)+1; n > limit {
		t.Errorf("%d repairs, want at most %d", n, limit)
	}
}
