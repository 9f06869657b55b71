package owned

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/test/sandbox"
)

// rig has a Reconciler of the table "inet t" in a new network namespace.
type rig struct {
	*Reconciler
	t *testing.T
}

func newRig(t *testing.T) *rig {
	sandbox.Unshare(t)
	r := &rig{t: t}
	r.restart()
	t.Cleanup(func() { r.Close() })
	return r
}

func (r *rig) restart() {
	if r.Reconciler != nil {
		r.Close()
	}
	r.Reconciler = New(Table{Table: nft.Table{Family: nft.INet, Name: "t"}}, slog.New(slog.DiscardHandler), func() {})
}

func (r *rig) nft(command string) string {
	r.t.Helper()
	return sandbox.Run(r.t, "nft", command)
}

// sync calls Sync, and returns the types of the notifications that it causes, without NFT_MSG_NEWGEN.
func (r *rig) sync(objects []Object, resync bool) (written []uint16) {
	r.t.Helper()
	s, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Receive: 1 << 20, Read: 1 << 16, Groups: []uint{unix.NFNLGRP_NFTABLES}})
	if err != nil {
		r.t.Fatal(err)
	}
	defer s.Close()
	if err := r.Sync(r.t.Context(), objects, resync); err != nil {
		r.t.Fatal(err)
	}
	for err == nil { // until the queue is empty
		err = s.Receive(func(m nlmsg.Message) error {
			if m.Type&0xff != unix.NFT_MSG_NEWGEN {
				written = append(written, m.Type&0xff)
			}
			return nil
		})
	}
	return written
}

func sample(more ...Object) []Object {
	return append(more,
		Set("links", "ifname : verdict"), Element("links", `"eth0"`, "jump count"), Element("links", `"eth1"`, "drop"),
		Set("hosts", "ipv6_addr"), Element("hosts", "fd00::1", ""), Set("seen", "ipv4_addr", Dynamic),
		Chain("input", "filter hook input priority -5", "iifname vmap @links", "ip6 saddr @hosts accept", "ip saddr { 10.0.0.0/8, 192.0.2.1 } accept"),
		Chain("count", "", "counter drop").Adopting("old"), Chain("empty", "route hook output priority 0"),
	)
}

// TestCost checks that a restart writes nothing (I3), and that one changed element costs one element (I8).
func TestCost(t *testing.T) {
	r := newRig(t)
	r.sync(sample(), false)
	r.nft("add element inet t seen { 10.0.0.1 }")
	r.restart()
	for _, c := range []struct {
		objects []Object
		want    []uint16
	}{
		{sample(), nil},
		{sample(Element("hosts", "fd00::2", "")), []uint16{unix.NFT_MSG_NEWSETELEM}},
		{sample(), []uint16{unix.NFT_MSG_DELSETELEM}},
	} {
		if got := r.sync(c.objects, false); !slices.Equal(got, c.want) {
			t.Errorf("wrote messages of the types %v, want %v", got, c.want)
		}
	}
	if got := r.nft("list set inet t seen"); !strings.Contains(got, "10.0.0.1") {
		t.Errorf("the dynamic set lost its element:\n%s", got)
	}
}

// TestDamage checks the repair of each kind of object, also of those that need a replacement.
func TestDamage(t *testing.T) {
	r := newRig(t)
	r.sync(sample(), false)
	list := func() []string {
		return slices.Sorted(slices.Values(strings.Fields(strings.ReplaceAll(r.nft("list ruleset"), ",", ""))))
	}
	want := list()
	for _, command := range []string{
		"add chain inet t input { policy drop; }",
		"delete chain inet t empty; add chain inet t empty { type filter hook forward priority 7; }",
		"add rule inet t empty drop",
		"flush chain inet t count; add rule inet t count counter accept comment old",
		`delete element inet t links { "eth1" }; add element inet t links { "eth1" : accept }`,
		"add chain inet t other; add set inet t ports { type inet_service; elements = { 80 }; }; add rule inet t other tcp dport @ports drop; add rule inet t count jump other",
		"flush chain inet t input; delete set inet t hosts; add set inet t hosts { type ipv4_addr; flags interval; elements = { 10.0.0.0/8 }; }",
	} {
		r.nft(command)
		sandbox.Until(t, "the notification of "+command, r.Stale)
		if r.sync(sample(), false); !slices.Equal(list(), want) {
			t.Errorf("after %s:\n%s", command, r.nft("list ruleset"))
		}
	}
}

// TestDamageIsReported checks that only foreign changes of declared objects are reported, and each only once.
func TestDamageIsReported(t *testing.T) {
	r := newRig(t)
	var got string
	r.Damaged = func(err error) { got += strings.TrimPrefix(err.Error(), "another process has ") }
	for command, want := range map[string]string{
		"add element inet t seen { 10.0.0.1 }": "",
		"flush map inet t links":               `changed "links" in table inet t`,
		"insert rule inet t count accept":      `changed "count" in table inet t`,
		"add table inet t { flags dormant; }":  "changed or removed table inet t",
		"flush ruleset":                        "changed or removed table inet t",
	} {
		got = ""
		r.sync(nil, false)
		r.sync(sample(), false)
		r.nft(command)
		r.sync(sample(Element("hosts", "fd00::2", "")), false)
		r.sync(sample(), true)
		if r.sync(sample(), true); got != want {
			t.Errorf("after %s: got %q, want %q", command, got, want)
		}
	}
}

// TestAdoptedChain checks that the rules of an earlier release stay until another process changes them.
func TestAdoptedChain(t *testing.T) {
	r := newRig(t)
	r.nft("table inet t { chain count { counter packets 7 bytes 7 drop comment old; }; }")
	for _, c := range []struct{ command, want string }{
		{"add table ip other", "packets 7 bytes 7 drop"},
		{"flush chain inet t count; add rule inet t count counter accept comment old", "packets 0 bytes 0 drop"},
	} {
		r.sync(sample(), true)
		r.nft(c.command)
		if r.sync(sample(), true); !strings.Contains(r.nft("list chain inet t count"), c.want) {
			t.Errorf("after %s:\n%s", c.command, r.nft("list ruleset"))
		}
	}
}

// TestRandomRanges changes an interval set at random, and looks up addresses in the kernel.
func TestRandomRanges(t *testing.T) {
	r, seed := newRig(t), sandbox.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	addr := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{byte(i << 3)}) }
	for range 50 {
		var prefixes []netip.Prefix
		for range random.IntN(8) {
			prefixes = append(prefixes, netip.PrefixFrom(addr(random.IntN(32)), 2+random.IntN(5)))
		}
		objects := append(Ranges("s", prefixes), Set("s", "ipv4_addr", Interval))
		if r.sync(objects, false); r.sync(objects, true) != nil {
			t.Fatalf("a resync of %v writes:\n%s", prefixes, r.nft("list ruleset"))
		}
		for i := range 32 {
			found, err := r.conn.Lookup(r.table.Table, "s", addr(i).AsSlice())
			if want := slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr(i)) }); err != nil || (found != nil) != want {
				t.Fatalf("%s in %v: %v, %v\n%s", addr(i), prefixes, found, err, r.nft("list ruleset"))
			}
		}
	}
}

// TestNotifications checks that only the changes of other processes to this table are reported.
func TestNotifications(t *testing.T) {
	r, calls := newRig(t), make(chan struct{}, 100)
	r.changed = func() { calls <- struct{}{} }
	r.sync(sample(), false)
	r.sync([]Object{Chain("input", "", "drop")}, false)
	r.nft("add table inet kube-proxy; add chain inet kube-proxy t; add table ip t")
	r.nft("add chain inet t last")
	sandbox.Until(t, "the notification of the last chain", func() bool { return len(calls) > 0 })
	if r.Close(); len(calls) != 1 { // notifications arrive in order
		t.Errorf("%d changes were reported, want 1", len(calls))
	}
}

// TestOverflow loses the notification of a change, and checks that the subscription continues.
func TestOverflow(t *testing.T) {
	r, resume := newRig(t), make(chan struct{})
	r.changed = func() { <-resume }
	r.sync(sample(), false)
	r.nft("add chain inet t other")
	sandbox.Until(t, "the subscription is blocked", r.Stale)
	r.sync(sample(), false)
	var flood strings.Builder
	flood.WriteString("add table ip kube-proxy\nadd set ip kube-proxy s { type ipv4_addr ; }\n")
	for i := range 50_000 {
		fmt.Fprintf(&flood, "add element ip kube-proxy s { 10.0.%d.%d }\n", i/256, i%256)
	}
	err := nft.Run(t.Context(), flood.String()+"delete table inet t")
	sockets, _ := os.ReadFile("/proc/thread-self/net/netlink")
	close(resume)
	// The ninth column counts the dropped messages.
	if err != nil || !slices.ContainsFunc(strings.Split(string(sockets), "\n")[1:], func(line string) bool {
		columns := strings.Fields(line)
		return len(columns) > 8 && columns[8] != "0"
	}) {
		t.Fatalf("no socket has lost a notification: %v\n%s", err, sockets)
	}
	for range 2 {
		sandbox.Until(t, "the table returns", func() bool { return r.sync(sample(), false) != nil })
		r.nft("delete table inet t")
	}
}

// TestUnused checks that a table without objects is removed, and then has no socket.
func TestUnused(t *testing.T) {
	r := newRig(t)
	sockets := func() int { return strings.Count(sandbox.Run(t, "cat", "/proc/net/netlink"), "\n") }
	before := sockets()
	r.sync(sample(), false)
	if r.sync(nil, false); r.nft("list ruleset") != "" {
		t.Errorf("left:\n%s", r.nft("list ruleset"))
	}
	sandbox.Until(t, "the sockets are closed", func() bool { return sockets() == before })
}

// TestRefused checks that a failed transaction changes nothing, and names its table and line.
func TestRefused(t *testing.T) {
	r := newRig(t)
	r.sync(sample(), false)
	err := r.Sync(t.Context(), sample(Element("hosts", "fd00::2", ""), Chain("bad", "", "jump missing")), false)
	if text := fmt.Sprint(err); !strings.Contains(text, "write table inet t") || !strings.Contains(text, "jump missing") {
		t.Errorf("error %s", text)
	}
	if written := r.sync(sample(), false); written != nil {
		t.Errorf("the failed transaction left changes, and their repair wrote %v", written)
	}
}
