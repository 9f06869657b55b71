package linkprobe

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

// agent has no sessions, and records the left ones.
type agent struct {
	left      []netip.Addr
	userspace bool
}

func (a *agent) EncryptsInUserspace() bool          { return a.userspace }
func (*agent) Addresses() map[string][]netip.Addr   { return nil }
func (*agent) ProbeSize() int                       { return 0 }
func (*agent) Routers() []model.Router              { return nil }
func (a *agent) LeaveRouters(sessions []netip.Addr) { a.left = sessions }

func testConfig(t *testing.T, node string) Config {
	return Config{
		Env:   features.Env{Log: slog.New(slog.DiscardHandler), Node: node, RunDir: t.TempDir(), ProcSys: t.TempDir()},
		Agent: new(agent),
	}
}

// routed is three nodes, each in its own subnet of one Linux router.
type routed struct {
	router  string
	netns   []string
	probers []*Prober
	snap    model.Snapshot
}

func newRouted(t *testing.T) *routed {
	t.Parallel()
	r := &routed{router: sandbox.NetNS(t), snap: model.Snapshot{SharedKey: bytes.Repeat([]byte{7}, 32)}}
	sandbox.In(t, r.router, "sh", "-ec", "echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding")
	for i := range 3 {
		ns := sandbox.NetNS(t)
		expand := strings.NewReplacer("$i", fmt.Sprint(i), "$ns", ns).Replace
		sandbox.In(t, r.router, "sh", "-ec", expand(`ip link add n$i up type veth peer name eth0 netns $ns
			ip address add 10.0.$i.1/24 dev n$i; ip address add fd00:$i::1/64 dev n$i nodad`))
		sandbox.In(t, ns, "sh", "-ec", expand(`ip link set lo up; ip link set eth0 up
			ip address add 10.0.$i.2/24 dev eth0; ip address add fd00:$i::2/64 dev eth0 nodad
			ip route add default via 10.0.$i.1; ip route add default via fd00:$i::1`))
		r.snap.Nodes = append(r.snap.Nodes, model.Node{
			Name: expand("n$i"), IPv4: netip.MustParsePrefix(expand("10.0.$i.2/24")), IPv6: netip.MustParsePrefix(expand("fd00:$i::2/64")),
		})
		p := New(testConfig(t, expand("n$i")))
		t.Cleanup(p.close)
		r.netns = append(r.netns, ns)
		r.probers = append(r.probers, p)
	}
	r.publish(t)
	return r
}

// each calls f for each node in its namespace.
func (r *routed) each(t *testing.T, f func(*Prober) error) {
	t.Helper()
	for i, p := range r.probers {
		if err := sandbox.Do(r.netns[i], func() error { return f(p) }); err != nil {
			t.Fatal(err)
		}
	}
}

func (r *routed) publish(t *testing.T) {
	snap := r.snap
	r.each(t, func(p *Prober) error { p.Set(&snap); return nil })
}

// until runs the probers until the first one has the wanted status.
func (r *routed) until(t *testing.T, want string, done func(*status.Links) bool) {
	t.Helper()
	sandbox.Wait{Timeout: time.Minute, Interval: 50 * time.Millisecond}.Eventually(t, func() string {
		r.each(t, func(p *Prober) error { p.step(t.Context(), p.input()); return nil })
		if st := r.probers[0].Status(); !done(st) {
			return fmt.Sprintf("want %s, got %+v", want, st)
		}
		return ""
	})
}

func measured(st *status.Links) bool {
	return len(st.Peers) == 2 && len(st.Uplinks) == 1 && min(st.Uplinks[0].In.Probes, st.Uplinks[0].Out.Probes) > minProbes
}

// TestOnDemand_Timing finds a loss through a host firewall that drops all UDP, and leaves nothing in the kernel.
func TestOnDemand_Timing(t *testing.T) {
	r := newRouted(t)
	sandbox.In(t, r.netns[0], "nft", "table inet firewall { chain raw { type filter hook prerouting priority raw; meta l4proto udp drop; }; }")
	sandbox.In(t, r.router, "nft", "table inet loss { chain forward { type filter hook forward priority 0; oifname n0 meta length > 1400 drop; }; }")
	r.each(t, func(p *Prober) error { return p.Test(time.Hour) })
	r.until(t, "a fault", func(st *status.Links) bool { return len(st.Faults) > 0 || st.Error != "" })
	st := r.probers[0].Status()
	if len(st.Faults) != 1 {
		t.Fatalf("%+v", st)
	}
	f := st.Faults[0]
	if f.Place != "n0/eth0" || f.Direction != "in" || f.Router.String() != "10.0.0.1" || f.Family != "" || f.Loss < 0.9 || f.MinSize <= 1400 || f.MinSize > 1430 {
		t.Errorf("the router drops packets above 1400 bytes to n0, but the fault is %v", f)
	}
	t.Log(f, st.Uplinks)
	r.until(t, "a latency", func(st *status.Links) bool { return st.Uplinks[0].RoundTrip > 0 })
	r.endTest(t)
}

// endTest ends the test on all nodes, and checks that nothing remains in the kernel.
func (r *routed) endTest(t *testing.T) {
	t.Helper()
	r.each(t, func(p *Prober) error { return p.Test(0) })
	r.until(t, "no status", func(st *status.Links) bool { return st == nil })
	if left := sandbox.In(t, r.netns[1], "sh", "-c", "nft list ruleset; cat /proc/net/netfilter/nfnetlink_log"); strings.TrimSpace(left) != "" {
		t.Errorf("after the test the kernel has %s", left)
	}
}

// TestPeersAreFound exchanges hellos through a host firewall that drops all UDP.
func TestPeersAreFound(t *testing.T) {
	r := newRouted(t)
	sandbox.In(t, r.netns[0], "nft", "table inet firewall { chain raw { type filter hook prerouting priority raw; meta l4proto udp drop; }; }")
	r.each(t, func(p *Prober) error { return p.Test(time.Hour) })
	r.until(t, "two peers", func(st *status.Links) bool { return len(st.Peers) == 2 })
	r.endTest(t)
}

// TestChecksums has Linux verify the hellos at a node without probes. NFLOG would accept any checksum.
func TestChecksums(t *testing.T) {
	r := newRouted(t)
	if err := r.probers[0].Test(time.Hour); err != nil {
		t.Fatal(err)
	}
	r.until(t, "valid datagrams of both families", func(st *status.Links) bool {
		counters := sandbox.In(t, r.netns[1], "nstat", "-as")
		if strings.Contains(counters, "CsumErrors") || len(st.Peers) > 0 {
			t.Fatal(counters, st)
		}
		return strings.Contains(counters, "UdpNoPorts") && strings.Contains(counters, "Udp6NoPorts")
	})
}

func TestKey_Slow(t *testing.T) {
	r := newRouted(t)
	r.snap.BGP.LinkProbes.Continuous = true
	r.snap.SharedKey = []byte("short")
	r.publish(t)
	first := r.probers[0]
	first.created = first.created.Add(-keyWait)
	r.until(t, "an error", func(st *status.Links) bool { return st.Error != "" })
	if got := first.Faults().Messages(); !slices.Equal(got, []string{"link probes: " + errNoKey.Error()}) {
		t.Errorf("warnings %q", got)
	}
	for key := range byte(2) {
		r.each(t, func(p *Prober) error { p.SetKey(bytes.Repeat([]byte{key}, 32)); return nil })
		r.until(t, "probes with the new key", measured)
	}
	if got := first.Faults().Messages(); got != nil {
		t.Errorf("warnings %q", got)
	}
}

// TestLeftoverTable disables the probes while the agent is down.
func TestLeftoverTable(t *testing.T) {
	r := newRouted(t)
	sandbox.In(t, r.netns[0], "nft", "add table inet causeway-links")
	r.probers[0] = New(testConfig(t, "n0"))
	r.publish(t)
	if len(r.probers[0].wake) == 0 || len(r.probers[1].wake) != 0 {
		t.Error("only the node with a table must start its loop")
	}
	r.until(t, "no table", func(*status.Links) bool {
		return !strings.Contains(sandbox.In(t, r.netns[0], "nft", "list tables"), "links")
	})
}

// TestUnknownConfiguration starts an agent with a left uplink and source NAT, but without a valid BGPConfiguration.
func TestUnknownConfiguration(t *testing.T) {
	r := newRouted(t)
	cfg := testConfig(t, "n0")
	for file, text := range map[string]string{
		leftFile: `{"fault":{"interface":"eth1"},"sessions":["10.0.9.1"]}`,
		natFile:  `{"10.0.0.2":["eth0","eth1"]}`,
	} {
		if err := os.WriteFile(filepath.Join(cfg.RunDir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r.probers[0] = New(cfg)
	t.Cleanup(r.probers[0].close)
	for _, unknown := range []bool{true, true, false} {
		r.snap.BGP.Unknown = unknown
		r.publish(t)
		r.until(t, "one step", func(*status.Links) bool { return true })
		left := cfg.Agent.(*agent).left
		hasNAT := strings.Contains(sandbox.In(t, r.netns[0], "nft", "list ruleset"), "snat")
		if hasNAT != unknown || (len(left) > 0) != unknown {
			t.Errorf("unknown configuration: %t, source NAT: %t, left sessions: %v", unknown, hasNAT, left)
		}
	}
}

func TestRisenCounters(t *testing.T) {
	samples := []host.Counters{
		{Errors: map[string]uint64{"rx_crc_errors": 5, "rx_errors": 9, "tx_errors": 1}}, {},
		{Errors: map[string]uint64{"rx_crc_errors": 12, "rx_errors": 0, "tx_errors": 2}},
	}
	for direction, want := range map[string]string{"in": "map[rx_crc_errors:7]", "out": "map[tx_errors:1]", "both": "map[rx_crc_errors:7 tx_errors:1]"} {
		if got := fmt.Sprint(risenCounters(samples, direction)); got != want {
			t.Errorf("%s: got %s, want %s", direction, got, want)
		}
	}
}

// TestNetem_Timing runs the example of docs/reference/links.md. The drops of any other qdisc are an overload.
func TestNetem_Timing(t *testing.T) {
	r := newRouted(t)
	if _, err := sandbox.Output("ip", "netns", "exec", r.netns[0], "sh", "-c", "tc qdisc add dev eth0 root netem loss 5%"); err != nil {
		t.Skip("this kernel has no sch_netem; run make test-vm")
	}
	r.each(t, func(p *Prober) error { return p.Test(time.Hour) })
	r.until(t, "an outgoing loss", func(st *status.Links) bool {
		return len(st.Faults) == 1 && st.Faults[0].Place == "n0/eth0" && st.Faults[0].Direction == "out"
	})
	sandbox.In(t, r.netns[0], "sh", "-c", "tc qdisc delete dev eth0 root")
	r.until(t, "no fault", func(st *status.Links) bool { return len(st.Faults) == 0 && st.Uplinks[0].RoundTrip > 0 })
}
