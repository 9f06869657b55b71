package owned_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/limits"
	"github.com/causeway-net/causeway/felix/features/linkprobe"
	"github.com/causeway-net/causeway/felix/features/offload/flowtable"
	"github.com/causeway-net/causeway/felix/features/serviceguard"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/policy/packetfilter"
	"github.com/causeway-net/causeway/felix/routing/encapguard"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

var (
	must    = kerneltest.Must
	prefix  = netip.MustParsePrefix
	discard = slog.New(slog.DiscardHandler)
	wait    = sandbox.Wait{Interval: 20 * time.Millisecond}
)

// noResync is a resync interval that no test reaches.
const noResync = time.Hour

var env = features.Env{Log: discard, Node: "a", Resync: noResync}

// feature is the user of a table.
type feature struct {
	// build returns the feature with an input that needs the table.
	build func(t *testing.T) task.Task
	// element is an element of the table with its set. It is empty if the table has no named set.
	element string
}

// users has the tables that felix.TestFeatures_Slow cannot damage, and those with older formats.
var users = map[owned.Table]feature{
	owned.Flowtable:  {buildFlowtable, `interfaces { "eth0" }`},
	owned.Limits:     {buildLimits, `to { "cali1" }`},
	owned.IPIPSource: {buildEncapGuard, "nodes { 198.51.100.0/24 }"},
	owned.IPVS:       {buildIPVS, ""},
	owned.LinksNAT:   {buildUplinkNAT, "nat-exempt-ipv4 { 10.99.0.0/16 }"},
	owned.Services:   {buildServiceGuard, "ranges6 { fd96::/112 }"},
}

type noPods struct{}

func (noPods) Endpoints() []policy.Endpoint            { return nil }
func (noPods) Limits() (map[string]model.Limits, bool) { return nil, true }

func buildFlowtable(t *testing.T) task.Task {
	if !kerneltest.HasFlowtable() {
		t.Skip("this kernel has no flowtable; run make test-vm")
	}
	sandbox.Run(t, "ip", "link", "add", "eth0", "up", "type", "veth", "peer", "name", "tor")
	t.Cleanup(func() { sandbox.Run(t, "ip", "link", "delete", "eth0") })
	o := flowtable.New(flowtable.Config{Env: env, Policy: noPods{}, Forbidden: 1 << 20})
	o.Set(&model.Snapshot{Felix: model.Felix{FlowOffload: true, FlowOffloadLinks: "^eth"}})
	return o
}

type limitedPod struct{}

func (limitedPod) Limits() (map[string]model.Limits, bool) {
	return map[string]model.Limits{"cali1": {Ingress: model.Limit{Packets: 100, PacketBurst: 5}, Egress: model.Limit{Connections: 3}}}, true
}

func buildLimits(_ *testing.T) task.Task { return limits.New(env, limitedPod{}) }

func snapshot() *model.Snapshot {
	return &model.Snapshot{
		BlocksKnown: true, EgressKnown: true, FelixDefault: true,
		Nodes: []model.Node{{Name: "a", IPv4: prefix(sandbox.HostIPv4 + "/24"), IPv6: prefix(sandbox.HostIPv6 + "/64")}},
		Pools: []model.Pool{{CIDR: prefix("10.0.0.0/16")}, {CIDR: prefix("fd00::/48")}},
	}
}

// buildUplinkNAT returns a restarted Prober that has no key yet.
func buildUplinkNAT(t *testing.T) task.Task {
	snap := snapshot()
	snap.BGP.LinkProbes = model.LinkProbes{Continuous: true, MaxLeft: 1}
	snap.Pools = []model.Pool{{CIDR: prefix("10.99.0.0/16"), NATOutgoing: true}}
	env := env
	env.RunDir = t.TempDir()
	file := filepath.Join(env.RunDir, "nat-uplinks.json")
	must(t, os.WriteFile(file, fmt.Appendf(nil, `{%q: ["eth1", "eth2"]}`, snap.Node("a").Address(false)), 0o600))
	p := linkprobe.New(linkprobe.Config{Env: env})
	p.Set(snap)
	return p
}

// noBackend is a policy backend that accepts every guard.
type noBackend struct{ encapguard.Backend }

func (noBackend) Guard(context.Context, [2]model.EncapGuard, []model.HostTunnel) error { return nil }

func buildEncapGuard(t *testing.T) task.Task {
	g, err := encapguard.New(encapguard.Config{Log: discard, Resync: noResync})
	must(t, err)
	g.Use(noBackend{})
	g.Set(model.EncapGuard{IPIP: true, Own: netip.MustParseAddr(sandbox.HostIPv4), Sources: []netip.Prefix{prefix("192.0.2.2/32"), prefix("198.51.100.0/24")}}, model.EncapGuard{})
	return g
}

func buildServiceGuard(_ *testing.T) task.Task {
	g := serviceguard.New(env, true)
	snap := snapshot()
	snap.BGP.Services.ClusterIPs = []netip.Prefix{prefix("10.96.0.0/16"), prefix("fd96::/112")}
	g.Set(snap)
	return g
}

// noEnforcer leaves a packet filter without policy.
type noEnforcer struct{}

func (noEnforcer) Use(enforce.Backend, func(context.Context) error) {}
func (noEnforcer) SetEncapsulation(_, _ model.EncapGuard)           {}
func (noEnforcer) Reconsider()                                      {}

// buildIPVS returns the task of the iptables backend that follows kube-proxy's IPVS mode.
func buildIPVS(t *testing.T) task.Task {
	sandbox.Run(t, "ip", "link", "add", "kube-ipvs0", "type", "bridge")
	t.Cleanup(func() { sandbox.Run(t, "ip", "link", "delete", "kube-ipvs0") })
	marks, err := policy.NewMarks(policy.DefaultMarkMask)
	must(t, err)
	f, err := packetfilter.New(packetfilter.Config{Log: discard, Policy: noEnforcer{}, Marks: marks, Resync: noResync})
	must(t, err)
	f.Set(&model.Snapshot{Felix: model.Felix{NFTablesDisabled: true}})
	tasks := f.Tasks()
	return tasks[slices.IndexFunc(tasks, func(x task.Task) bool { return x.String() == "IPVS" })]
}

// start runs the feature of a table until the test ends, and waits for the table's element.
func start(t *testing.T, table owned.Table) {
	f := users[table]
	t.Cleanup(func() { sandbox.Run(t, "nft", "flush ruleset") })
	feature := f.build(t)
	var running sync.WaitGroup
	running.Go(func() {
		if err := feature.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	member := "hook"
	if f.element != "" {
		member = strings.Fields(f.element)[2]
	}
	wait.Until(t, "the table has "+member, func() bool { return slices.Contains(words(table), member) })
}

// timedElements matches the elements that packets add to a set.
var timedElements = regexp.MustCompile(`elements = {[^}]* timeout [^}]*}`)

// words returns the sorted words of a table's listing, or nil if the table is missing.
func words(table owned.Table) []string {
	out, err := sandbox.Output("nft", "-s", "list "+table.String())
	if err != nil {
		return nil
	}
	out = timedElements.ReplaceAllString(out, "")
	return slices.Sorted(slices.Values(strings.FieldsFunc(out, func(r rune) bool { return strings.ContainsRune(" ,\t\n", r) })))
}

func awaitWords(t *testing.T, table owned.Table, want []string, after string) {
	t.Helper()
	wait.Eventually(t, func() string {
		if got := words(table); !slices.Equal(got, want) {
			return fmt.Sprintf("after %s the table has\n%v\nwant\n%v", after, got, want)
		}
		return ""
	})
}

// firstRule finds the first chain with a rule, and that rule's handle, in the output of nft -a.
var firstRule = regexp.MustCompile(`chain (\S+) { # handle \d+\n(?:\t\ttype .*\n)?\t\t.* # handle (\d+)`)

// TestRepair damages tables, and checks that their users restore them without a resync (I5).
func TestRepair(t *testing.T) {
	for table := range users {
		t.Run(table.Family.String()+" "+table.Name, func(t *testing.T) { checkRepair(t, table) })
	}
}

func checkRepair(t *testing.T, table owned.Table) {
	name := table.Family.String() + " " + table.Name
	start(t, table)
	want := words(table)
	damage := func(command string) {
		sandbox.Run(t, "nft", command)
		awaitWords(t, table, want, command)
	}
	damage("flush ruleset")
	damage("flush table " + name)
	damage("delete table " + name)
	rule := firstRule.FindStringSubmatch(sandbox.Run(t, "nft", "-a", "list table "+name))
	damage(fmt.Sprintf("delete rule %s %s handle %s", name, rule[1], rule[2]))
	if element := users[table].element; element != "" {
		damage("delete element " + name + " " + element)
	} else if slices.Contains(want, "elements") {
		t.Error("the table has a named set; add one of its elements to this test")
	}
	damage("add table " + name + " { flags dormant; }")
}

// TestResync checks that a feature removes its unwanted table at the interval of --resync. No subscription reports that table.
func TestResync(t *testing.T) {
	g := serviceguard.New(features.Env{Log: discard, Resync: 50 * time.Millisecond}, true)
	g.Set(snapshot())
	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(t.Context()) })
	t.Cleanup(running.Wait)
	for range 2 { // the first pass can remove the first table
		sandbox.Run(t, "nft", "add "+owned.Services.String())
		awaitWords(t, owned.Services, nil, "a resync")
	}
}

// TestUpgrade starts features on tables of the releases 0.2.0 and 0.3.0. The counters must continue.
func TestUpgrade(t *testing.T) {
	const counter = "counter packets 7 bytes 700"
	for table, old := range map[owned.Table]string{
		owned.Services: `
			set ranges4 { type ipv4_addr; flags interval; auto-merge; elements = { 10.96.0.0/16, 10.99.0.0/24 }; }
			set ranges6 { type ipv6_addr; flags interval; auto-merge; }
			chain forward {
				type filter hook forward priority 10; iifname "cali*" return
				ip daddr @ranges4 ct status & dnat == 0 COUNTER drop; ip6 daddr @ranges6 ct status & dnat == 0 COUNTER drop
			}`,
		owned.Limits: `
			chain refuse { meta l4proto tcp reject with tcp reset; drop; }
			chain cali1-to-100-5-0 { limit rate over 100/second burst 5 packets COUNTER drop; }
			chain cali1-from-0-0-3-tcp { ct state new tcp flags and 0x17 == 0x2 ct count over 3 COUNTER goto refuse; }
			map from { type ifname : verdict; }
			map to { type ifname : verdict; }
			chain forward { type filter hook forward priority 11; iifname vmap @from; oifname vmap @to; }`,
	} {
		t.Run(table.Name, func(t *testing.T) {
			sandbox.Run(t, "nft", table.String()+" {"+strings.ReplaceAll(old, "COUNTER", counter)+"\n}")
			start(t, table)
			want := words(table)
			command := fmt.Sprintf("delete element inet %s %s", table.Name, users[table].element)
			sandbox.Run(t, "nft", command)
			awaitWords(t, table, want, command)
			if got := sandbox.Run(t, "nft", "list "+table.String()); strings.Count(got, counter) != 2 || strings.Contains(got, "10.99.") {
				t.Errorf("want both counters, and no stale element:\n%s", got)
			}
		})
	}
}
