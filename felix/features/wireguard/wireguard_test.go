package wireguard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

const deviceName = "wireguard.cali"

// provideDevice runs wireguard-go if the kernel has no WireGuard, with a private directory for its socket.
func provideDevice(t testing.TB) {
	if _, err := sandbox.Output("sh", "-c", "ip link add wg-test type wireguard && ip link delete wg-test"); err == nil {
		return
	}
	if err := os.MkdirAll("/run/wireguard", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", "/run/wireguard", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("wireguard-go", "-f", deviceName)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; install the package wireguard-go", err)
	}
	t.Cleanup(func() { _, _, _ = cmd.Process.Kill(), cmd.Wait(), unix.Unmount("/run/wireguard", unix.MNT_DETACH) })
	sandbox.Until(t, "wireguard-go accepts connections", func() bool {
		conn, err := net.Dial("unix", "/run/wireguard/"+deviceName+".sock")
		return err == nil && conn.Close() == nil
	})
}

// agent is a running Encryption with its dependencies.
type agent struct {
	*Encryption
	runner *features.Runner
	stop   func()

	mu         sync.Mutex
	published  [2]model.WireGuardEnd
	publishErr error
	ports      []uint16
	addresses  []model.Tunnel
}

func startAgent(t testing.TB, cfg Config) *agent {
	a := &agent{}
	cfg.Log, cfg.Node = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})), self
	cfg.Agent = a
	a.Encryption = New(cfg)
	a.runner = features.NewRunner(self, a.Encryption)
	a.loop.SetResync(time.Hour) // a periodic resync would hide a missed notification
	a.SetMTU(1500)
	a.SetAddrs([2]netip.Addr{addr("10.0.0.1")})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = a.runner.Tasks()[0].Run(ctx) })
	a.stop = func() { cancel(); running.Wait() }
	t.Cleanup(func() {
		a.stop()
		var r features.Removal
		Remove(context.Background(), &r)
		if r.Err != nil {
			t.Error(r.Err)
		}
	})
	return a
}

func (a *agent) SetTunnelPorts(ports []uint16) { a.locked(func() { a.ports = ports }) }

func (a *agent) RequestAddresses(tunnels []model.Tunnel) { a.locked(func() { a.addresses = tunnels }) }

func (a *agent) PublishKeys(ends [2]model.WireGuardEnd) (err error) {
	a.locked(func() {
		if err = a.publishErr; err == nil {
			a.published = ends
		}
	})
	return err
}

func (a *agent) Set(s *model.Snapshot) { a.runner.Set(s) }

func (a *agent) Err() error { return a.loop.Err() }

func (a *agent) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *agent) key() (key string) {
	a.locked(func() { key = a.published[0].Key })
	return key
}

func (a *agent) apply(t testing.TB, s *model.Snapshot) {
	t.Helper()
	a.Set(a.Complete(s))
	if err := a.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func (a *agent) awaitError(t *testing.T, text string) {
	t.Helper()
	sandbox.Until(t, "the error "+text, func() bool { return strings.Contains(fmt.Sprint(a.Err()), text) })
}

func kernelState(t *testing.T) string {
	return sandbox.Run(t, "sh", "-c", "ip rule; ip route show table all | grep 7179; nft -s list ruleset; wg show all allowed-ips | tr ' \\t' '\\n\\n' | sort")
}

// TestMissingInput checks that no incomplete snapshot removes anything, also after a restart (I4).
func TestMissingInput(t *testing.T) {
	provideDevice(t)
	dir := t.TempDir()
	a := startAgent(t, Config{Env: features.Env{StateDir: dir}})
	a.apply(t, cluster(4, true))
	want := kernelState(t)
	for _, c := range []struct {
		name   string
		change func(*model.Snapshot)
	}{
		{"no Node", func(s *model.Snapshot) { *s = model.Snapshot{BlocksKnown: true} }},
		{"blocks not read", func(s *model.Snapshot) { s.Blocks, s.BlocksKnown = nil, false }},
		{"invalid configuration", func(s *model.Snapshot) { s.Felix.WireGuard, s.FelixUnknown = model.WireGuard{}, true }},
		{"no configuration", func(s *model.Snapshot) { s.Felix.WireGuard, s.FelixDefault = model.WireGuard{}, false }},
		{"old cache", func(s *model.Snapshot) {
			*s = *cluster(2, false)
			s.Saved, s.FelixUnknown, s.Felix.WireGuard = true, true, model.WireGuard{}
		}},
		{"invalid configuration and no state", func(s *model.Snapshot) { s.Felix.WireGuard, s.FelixUnknown, dir = model.WireGuard{}, true, t.TempDir() }},
	} {
		s := cluster(4, true)
		c.change(s)
		a.stop()
		a = startAgent(t, Config{Env: features.Env{StateDir: dir}})
		if a.apply(t, s); kernelState(t) != want {
			t.Fatalf("%s:\n%s\nwant:\n%s", c.name, kernelState(t), want)
		}
	}
}

// TestResync damages the device in ways that the kernel does not report. felix.TestFeatures_Slow has the others.
func TestResync(t *testing.T) {
	provideDevice(t)
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.apply(t, cluster(3, true))
	state := func() string { return kernelState(t) + sandbox.Run(t, "wg", "show", "all", "fwmark") }
	want := state()
	for _, change := range []string{
		"fwmark 0", "peer " + testKey(1).String() + " allowed-ips 192.0.2.0/24", "peer " + testKey(9).String() + " allowed-ips 10.0.1.0/26",
	} {
		sandbox.Run(t, "sh", "-c", "wg set "+deviceName+" "+change)
		a.loop.PokeResync()
		sandbox.Eventually(t, func() string {
			if got := state(); got != want {
				return fmt.Sprintf("after %s:\n%s\nwant:\n%s", change, got, want)
			}
			return ""
		})
	}
}

// TestPollFindsDrift removes a peer, which the kernel does not report.
func TestPollFindsDrift(t *testing.T) {
	provideDevice(t)
	startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}).apply(t, cluster(3, true))
	want := kernelState(t)
	sandbox.Run(t, "wg", "set", deviceName, "peer", testKey(1).String(), "remove")
	sandbox.Until(t, "the peer is back", func() bool { return kernelState(t) == want })
}

// TestPeerOutlivesRoutes checks that the device can send a peer's queued packets when the traffic returns to clear text.
func TestPeerOutlivesRoutes(t *testing.T) {
	for name, enabled := range map[string]bool{"the peer switches off": true, "both nodes switch off": false} {
		t.Run(name, func(t *testing.T) {
			provideDevice(t)
			a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}, holdTime: time.Nanosecond})
			a.apply(t, cluster(3, true))
			s := cluster(3, false)
			s.Nodes[1].WireGuard[0].Key = ""
			s.Felix.WireGuard.Devices[0].Enabled = enabled
			began := time.Now()
			a.apply(t, s)
			sandbox.Until(t, "the peer is removed", func() bool {
				return !strings.Contains(sandbox.Run(t, "wg", "show", "all", "peers"), testKey(1).String())
			})
			if took := time.Since(began); took < settleTime {
				t.Errorf("the peer was removed after %s, want at least %s", took, settleTime)
			}
		})
	}
}

// TestSmallUplink checks that the device of IPv6 keeps that protocol, and that the fragments are reported.
func TestSmallUplink(t *testing.T) {
	provideDevice(t)
	a, s := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}), cluster(1, true)
	s.Nodes[0].IPv6, s.Pools = prefix("fd00::1/64"), append(s.Pools, model.Pool{CIDR: prefix("fd01::/64")})
	s.Felix.WireGuard.Devices = [2]model.WireGuardDevice{1: {Enabled: true, Name: deviceName}}
	a.SetMTU(1340)
	a.SetAddrs([2]netip.Addr{1: addr("fd01::1")})
	a.apply(t, s)
	var st status.Status
	a.AddStatus(&st, false)
	if d := st.WireGuard.Devices[0]; a.Err() != nil || d.MTU != 1280 || d.Address != addr("fd01::1") || !strings.Contains(fmt.Sprint(st.Problems), "MTU of 1340") {
		t.Errorf("%v; %+v; %v", a.Err(), d, st.Problems)
	}
	if !slices.Equal(st.WireGuard.Clear, []string{"IPv4"}) {
		t.Errorf("families in clear text: %q", st.WireGuard.Clear)
	}
}

// TestNewStrictLink gives a new link rp_filter=1, as udev does on RHEL.
func TestNewStrictLink(t *testing.T) {
	provideDevice(t)
	startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}).apply(t, cluster(3, true))
	sandbox.Run(t, "sh", "-ec", "ip link add up0 type veth peer up1; echo 1 >/proc/sys/net/ipv4/conf/up0/rp_filter")
	defer sandbox.Run(t, "ip", "link", "delete", "up0")
	sandbox.Until(t, "the link has src_valid_mark", func() bool {
		return sysctl.Dir{}.Read("net/ipv4/conf/up0/src_valid_mark") == "1"
	})
}

func TestPublishIsRepeated(t *testing.T) {
	provideDevice(t)
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.locked(func() { a.publishErr = errors.New("read-only") })
	a.apply(t, cluster(2, false))
	a.awaitError(t, "read-only")
	before := sandbox.Run(t, "wg", "show", deviceName, "public-key")
	if err := a.Rotate(); err == nil || sandbox.Run(t, "wg", "show", deviceName, "public-key") != before {
		t.Errorf("a key that cannot be published was rotated: %v", err)
	}
	a.locked(func() { a.publishErr = nil })
	sandbox.Until(t, "the key is published", func() bool { return a.key() == strings.TrimSpace(before) })
}

// TestKeyAfterPeers checks that the first key is published only when the node accepts all other nodes' packets.
func TestKeyAfterPeers(t *testing.T) {
	provideDevice(t)
	a, s := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}), cluster(3, false)
	s.BlocksKnown = false
	if a.apply(t, s); a.key() != "" {
		t.Error("the key was published before the blocks were read")
	}
	if a.apply(t, cluster(3, false)); a.key() == "" {
		t.Error("the key was not published")
	}
	if state := kernelState(t); strings.Contains(state, "dev "+deviceName+" table 7179") {
		t.Errorf("routes lead to peers that have sent no probe:\n%s", state)
	}
}

func TestPortInUse(t *testing.T) {
	provideDevice(t)
	other, err := net.ListenUDP("udp4", &net.UDPAddr{Port: 51820})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.apply(t, cluster(3, true))
	a.awaitError(t, "UDP port 51820 is in use")
	if out, err := sandbox.Output("ip", "route", "get", "10.0.1.1"); a.key() != "" || err == nil {
		t.Errorf("key %q; route %s", a.key(), out)
	}
	s := cluster(3, true)
	s.Felix.WireGuard.Devices[0].Port = 51900
	a.apply(t, s)
	sandbox.Until(t, "the key is published", func() bool { return a.key() != "" })
	if out := sandbox.Run(t, "wg", "show", deviceName, "endpoints"); !strings.Contains(out, "172.16.0.2:51900") {
		t.Error(out)
	}
}

// TestNoDevice checks that required mode holds on a node that cannot have a device.
func TestNoDevice(t *testing.T) {
	sandbox.Run(t, "sh", "-c", "ip link add "+deviceName+" type veth peer name uplink; ip link set uplink up; ip route add default dev uplink")
	defer sandbox.Run(t, "ip", "link", "delete", "uplink")
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.apply(t, cluster(3, true))
	a.awaitError(t, "another link already has the name")
	if out, err := sandbox.Output("ip", "route", "get", "10.0.1.1"); a.key() != "" || err == nil {
		t.Errorf("key %q; route %s", a.key(), out)
	}
	sandbox.Run(t, "ip", "route", "get", "10.0.0.9") // local pods stay reachable
}

// TestTakenName configures the names of foreign links. They must stay as they are, and so must the tunnel (I5).
func TestTakenName(t *testing.T) {
	provideDevice(t)
	sandbox.Run(t, "sh", "-ec", "ip link add uplink type veth peer name far; ip tuntap add vpn mode tun; ip address add 192.0.2.1/24 dev vpn")
	defer sandbox.Run(t, "sh", "-ec", "ip link delete uplink; ip link delete vpn")
	a := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}})
	a.apply(t, cluster(3, true))
	state := func() string { return kernelState(t) + sandbox.Run(t, "ip", "-4", "-br", "address") + a.key() }
	want := state()
	for _, name := range []string{"uplink", "vpn"} {
		s := cluster(3, true)
		s.Felix.WireGuard.Devices[0].Name = name
		a.apply(t, s)
		if a.awaitError(t, "another link already has the name "+name); state() != want {
			t.Errorf("with the name %s:\n%s\nwant:\n%s", name, state(), want)
		}
	}
}

// TestCopiedKeyAfterRestart checks that the next agent keeps the owner of a key that another node publishes, too.
func TestCopiedKeyAfterRestart(t *testing.T) {
	provideDevice(t)
	dir := t.TempDir()
	a, s := startAgent(t, Config{Env: features.Env{StateDir: dir}}), cluster(3, true)
	a.apply(t, cluster(3, true))
	s.Nodes[1].WireGuard[0].Key = testKey(2).String()
	a.apply(t, s)
	want := kernelState(t)
	a.stop()
	if startAgent(t, Config{Env: features.Env{StateDir: dir}}).apply(t, s); kernelState(t) != want || !strings.Contains(want, testKey(2).String()) {
		t.Errorf("%s\nbefore the restart:\n%s", kernelState(t), want)
	}
}

// TestFlushedTableWithCache checks that an agent without the datastore restores the rules of required mode.
func TestFlushedTableWithCache(t *testing.T) {
	provideDevice(t)
	dir := t.TempDir()
	a, s := startAgent(t, Config{Env: features.Env{StateDir: dir}}), cluster(3, true)
	a.apply(t, cluster(3, true))
	want := kernelState(t)
	a.stop()
	sandbox.Run(t, "nft", "flush", "table", "ip", "causeway-wireguard")
	s.Saved, s.FelixUnknown = true, true
	if startAgent(t, Config{Env: features.Env{StateDir: dir}}).apply(t, s); kernelState(t) != want {
		t.Errorf("%s\nwant:\n%s", kernelState(t), want)
	}
}

// TestRequiredByInvalidObject checks that the device keeps its port when an invalid FelixConfiguration requires WireGuard.
func TestRequiredByInvalidObject(t *testing.T) {
	e, s := &Encryption{saved: &model.WireGuard{Devices: [2]model.WireGuardDevice{{Enabled: true, Port: 51900}}}}, cluster(3, true)
	s.FelixDefault, s.FelixUnknown = false, true
	if w := e.Complete(s).Felix.WireGuard; !w.Required || w.Devices[0].Port != 51900 || !w.Devices[1].Enabled {
		t.Errorf("%+v", w)
	}
}

// TestRandomGrowth applies random changes, most of them additions. A full resync must find nothing to correct.
func TestRandomGrowth(t *testing.T) {
	provideDevice(t)
	seed := sandbox.Seed()
	t.Log("seed", seed)
	// A held key must not expire between the two reads of the kernel.
	random, a, s := rand.New(rand.NewPCG(seed, 0)), startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}, holdTime: time.Hour}), cluster(6, true)
	all := s.Blocks
	s.Blocks = nil
	for step := range 40 {
		next := *s
		next.Nodes, next.Blocks = slices.Clone(s.Nodes), slices.Clone(s.Blocks)
		s = &next
		i := random.IntN(len(all))
		at, exists := slices.BinarySearchFunc(s.Blocks, all[i], func(a, b model.Block) int { return a.CIDR.Compare(b.CIDR) })
		switch key := &s.Nodes[max(i, 1)].WireGuard[0].Key; {
		case *key == "" || step%7 == 0:
			*key = testKey(100 + step).String()
		case step%5 == 0:
			*key = ""
		case !exists:
			s.Blocks = slices.Insert(s.Blocks, at, all[i])
		case len(s.Blocks[at].Lent) == 0:
			s.Blocks[at].Lent = []model.Loan{{Addr: all[i].CIDR.Addr().Next(), Node: nodeName((i + 1) % len(all))}}
		default:
			s.Blocks = slices.Delete(s.Blocks, at, at+1)
		}
		a.apply(t, s)
		got := kernelState(t)
		if err := a.Encryption.apply(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		if want := kernelState(t); got != want {
			t.Fatalf("step %d:\n%s\nafter a resync:\n%s", step, got, want)
		}
	}
}

// BenchmarkJoin measures one node that joins, from the snapshot to the kernel.
func BenchmarkJoin(b *testing.B) {
	for _, size := range []int{10, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			provideDevice(b)
			a, without, with := startAgent(b, Config{Env: features.Env{StateDir: b.TempDir()}}), cluster(size+1, true), cluster(size+2, true)
			a.apply(b, without)
			b.ReportAllocs()
			for b.Loop() {
				a.apply(b, with)
				b.StopTimer()
				a.apply(b, without)
				b.StartTimer()
			}
		})
	}
}
