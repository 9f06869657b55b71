package uplinks

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// GoBGPCLI runs Debian's gobgp as an operator would.
func GoBGPCLI(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, time.Minute)
	n := f.Node("n1")
	v4, err := f.Peers(n, false)
	v6, err6 := f.Peers(n, true)
	if err := errors.Join(err, err6); err != nil {
		t.Fatal(err)
	}
	tor, err := operator.Peer(operator.Status(t, n), v4[0])
	if err != nil {
		t.Fatal(err)
	}
	peer := v4[0].String()
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"global"}, f.ASN},
		{[]string{"neighbor"}, peer},
		{[]string{"neighbor", peer}, "ESTABLISHED"},
		{[]string{"neighbor", peer, "adj-in", "-a", "ipv4"}, fmt.Sprint(tor.ASN)},
		{[]string{"neighbor", peer, "adj-out", "-a", "ipv4"}, "/26"},
		{[]string{"global", "rib"}, v4[1].WithZone("").String()},
		{[]string{"global", "rib", "-a", "ipv6"}, v6[1].WithZone("").String()},
		{[]string{"global", "rib", f.Node(f.Far).Pods()[0].Address(false).String()}, f.FarASN},
	} {
		out, err := operator.GoBGP(ctx, n, c.args...)
		if err != nil || !strings.Contains(strings.ToUpper(out), strings.ToUpper(c.want)) {
			t.Errorf("gobgp %s: want %q: %v\n%s", strings.Join(c.args, " "), c.want, err, out)
		}
	}
	monitored(ctx, t, n)
	for _, args := range [][]string{{"global", "rib", "add", "203.0.113.0/24"}, {"neighbor", peer, "shutdown"}, {"neighbor", "del", peer}} {
		out, err := operator.GoBGP(ctx, n, args...)
		if err == nil || !strings.Contains(out+err.Error(), "--gobgp-allow-writes") {
			t.Errorf("gobgp %s: want an error that mentions --gobgp-allow-writes: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	if err := f.Up(n, operator.Status(t, n)); err != nil {
		t.Error(err)
	}
}

// monitored waits until `gobgp monitor` prints a pod route.
func monitored(ctx context.Context, t *testing.T, n *lab.Node) {
	t.Helper()
	monitor := n.Command(ctx, "gobgp", "--target", "unix:///run/causeway/gobgp.sock", "monitor", "global", "rib", "--current")
	out, err := monitor.StdoutPipe()
	if err == nil {
		err = monitor.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines, shown := bufio.NewScanner(out), false
	for !shown && lines.Scan() {
		shown = strings.Contains(lines.Text(), "10.244.")
	}
	_ = monitor.Process.Kill()
	_ = monitor.Wait()
	if !shown {
		t.Error("gobgp monitor shows no route")
	}
}

// SpeakerRights checks in /proc that the speaker, which parses untrusted input, runs as a non-root user with only
// CAP_NET_BIND_SERVICE.
func SpeakerRights(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, time.Minute)
	n := f.Node("n1")
	out, err := n.Exec(ctx, "cat", fmt.Sprintf("/proc/%d/status", operator.Status(t, n).Speaker.PID))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, line := range strings.Split(out, "\n") {
		k, v, _ := strings.Cut(line, ":")
		got[k] = strings.Join(strings.Fields(v), " ")
	}
	const netBindService = "0000000000000400" // capability 10, include/uapi/linux/capability.h
	for k, want := range map[string]string{
		"Uid": "65532 65532 65532 65532", "Gid": "65532 65532 65532 65532", "Groups": "", "NoNewPrivs": "1",
		"CapEff": netBindService, "CapPrm": netBindService, "CapBnd": netBindService, "CapAmb": netBindService,
	} {
		if got[k] != want {
			t.Errorf("%s is %q, want %q", k, got[k], want)
		}
	}
}

// EditPeer edits the manifests and checks which of n1's sessions are reset.
func EditPeer(t *testing.T, f *Fabric) {
	n, m := f.Node("n1"), operator.ManifestsOf(f.Fabric)
	peers, err := f.Peers(n, false)
	if err != nil {
		t.Fatal(err)
	}
	before := operator.SinceOf(operator.Status(t, n))

	// Adding a community must reach the ToR without a session reset.
	const community = "  prefixAdvertisements:\n  - {cidr: 10.244.0.0/16, communities: [\"65000:77\"]}\n"
	m.Edit(t, "bgp.yaml", "\nspec:\n", "\nspec:\n"+community)
	f.awaitCommunity(t, operator.BlocksOf(operator.Status(t, n), false)[0], "65000:77")
	before.Undisturbed(t, operator.Status(t, n))

	// The restart time is negotiated in OPEN, so changing it resets that session only.
	const restart = "  maxRestartTime: 90s\n"
	m.Edit(t, "peers.yaml", f.PeerLine, f.PeerLine+restart)
	changed := operator.Since{peers[0]: before[peers[0]]}
	st := operator.Await(t, 20*time.Second, n, "the edited session is reset", func(st status.Status) error { return errors.Join(changed.Anew(st), f.Up(n, st)) })
	before.Undisturbed(t, st, peers[0])

	// An invalid edit is reported, and the session keeps its last valid configuration.
	now := operator.SinceOf(st)
	m.Edit(t, "peers.yaml", restart, "  maxRestartTime: soon\n")
	st = operator.Await(t, 10*time.Second, n, "the problem is reported", func(st status.Status) error { return operator.Problem(st, "maxRestartTime") })
	now.Undisturbed(t, st)

	m.Edit(t, "peers.yaml", "  maxRestartTime: soon\n", "") // resets the session again
	m.Edit(t, "bgp.yaml", community, "")
	changed = operator.Since{peers[0]: now[peers[0]]}
	operator.Await(t, 20*time.Second, n, "sessions as at first", func(st status.Status) error { return errors.Join(operator.NoProblems(st), changed.Anew(st)) })
	f.AwaitHealthy(t)
}

// awaitCommunity waits until the ToR's route to block has the community.
func (f *Fabric) awaitCommunity(t *testing.T, block netip.Prefix, community string) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	scenario.Eventually(t, 10*time.Second, "the community at the ToR", func() error {
		out, err := f.Node(f.ToR).Exec(ctx, "vtysh", "-c", "show bgp ipv4 unicast "+block.String())
		if err == nil && !strings.Contains(out, community) {
			err = errors.New(out)
		}
		return err
	})
}
