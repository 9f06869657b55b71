package linkprobe

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/internal/status"
)

// leaveRig is a leaver whose node has two uplinks, of which eth1 loses 5 %. The cluster's limit is 1.
type leaveRig struct {
	t      *testing.T
	leaver leaver
	now    time.Time
	links  status.Links
	agent

	older                            int
	looped                           status.ProbeCount
	out, in, masquerades, overloaded bool
	rates                            map[string]host.Counters
	// lossAfter returns the node's loss while eth1 is left. Optional.
	lossAfter func() float64
}

func (r *leaveRig) Claim(time.Time) int           { return r.older }
func (r *leaveRig) Looped() status.ProbeCount     { return r.looped }
func (r *leaveRig) Carries(string) (out, in bool) { return r.out, r.in }
func (r *leaveRig) Add(netip.Addr, []string)      {}
func (r *leaveRig) Masquerades(string) bool       { return r.masquerades }

// lossBefore is the share of all probes that a loss of 5 % takes, in one direction of one of two uplinks.
const lossBefore = 0.0125

func (r *leaveRig) TakeLoss([]string) (float64, bool) {
	switch {
	case r.left == nil:
		return lossBefore, !r.overloaded
	case r.lossAfter == nil:
		return 0, !r.overloaded
	}
	return r.lossAfter(), !r.overloaded
}

func oneAddr(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }

func uplinkCause(name string) status.LinkCause {
	return status.LinkCause{Kind: status.CauseUplink, Place: "n1/" + name, Node: "n1", Interface: name}
}

func newLeaveRig(t *testing.T) *leaveRig {
	r := &leaveRig{t: t, now: time.Unix(1e9, 0)}
	r.links.Peers = []string{"n2"}
	clean := status.ProbeCount{Probes: 1000}
	r.links.Uplinks = []status.Uplink{
		{Interface: "eth1", Routers: oneAddr("10.0.0.1"), Sessions: oneAddr("fe80::1%eth1"), In: clean, Out: status.ProbeCount{Probes: 1000, Lost: 50}},
		{Interface: "eth2", Routers: oneAddr("10.0.0.2"), Sessions: oneAddr("fe80::2%eth2"), In: clean, Out: clean},
	}
	r.lose(uplinkCause("eth1"), 0.05)
	r.leaver = loadLeaver(Config{
		Env:   features.Env{Log: slog.New(slog.DiscardHandler), Node: "n1", RunDir: t.TempDir(), ProcSys: t.TempDir()},
		Agent: &r.agent,
	}, r)
	return r
}

func (r *leaveRig) lose(c status.LinkCause, loss float64) {
	r.links.Faults = append(r.links.Faults, status.LinkFault{LinkCause: c, Loss: loss})
}

// after runs the diagnoses of a period, and checks whether eth1 is then left.
func (r *leaveRig) after(d time.Duration, left bool) {
	r.t.Helper()
	for range d / exchange.DiagnosisInterval {
		r.now = r.now.Add(exchange.DiagnosisInterval)
		r.leaver.sample(r.now, r)
		r.leaver.update(r.now, &view{Links: &r.links, node: "n1", rates: r.rates}, r, 1)
	}
	if slices.Equal(r.left, oneAddr("fe80::1%eth1")) != left {
		r.t.Fatalf("after %s: left %v, refusals %q", d, r.left, r.leaver.refusals)
	}
}

func (r *leaveRig) setStrict() {
	dir := filepath.Join(r.leaver.cfg.ProcSys, "net/ipv4/conf/eth1")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "rp_filter"), []byte("1\n"), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func TestRefusals(t *testing.T) {
	twin := status.Uplink{Interface: "eth3", Sessions: oneAddr("fe80::1%eth3")}
	for _, c := range []struct {
		name, reason string
		change       func(*leaveRig)
	}{
		{"limit", "limit of 1", func(r *leaveRig) { r.older = 1 }},
		{"only uplink", "no other uplink", func(r *leaveRig) { r.links.Uplinks = r.links.Uplinks[:1] }},
		{"other is lossy", "no other uplink", func(r *leaveRig) { r.lose(uplinkCause("eth2"), 0.01) }},
		{"other is unmeasured", "no other uplink", func(r *leaveRig) { r.links.Uplinks[1].In.Probes = 0 }},
		{"other has no session", "no other uplink", func(r *leaveRig) { r.links.Uplinks[1].Sessions = nil }},
		{"no session", "no BGP session", func(r *leaveRig) { r.links.Uplinks[0].Sessions = nil }},
		{"ambiguous", "not certain", func(r *leaveRig) { r.links.Faults[0].Alternatives = make([]status.LinkCause, 1) }},
		{"same address", "link-local", func(r *leaveRig) { r.links.Uplinks = append(r.links.Uplinks, twin) }},
		{"strict", "rp_filter", (*leaveRig).setStrict},
		{"wireguard-go", "kernel module", func(r *leaveRig) { r.userspace = true }},
		{"masquerading", "natOutgoing", func(r *leaveRig) { r.masquerades = true }},
		{"other loses dead flows", "no other uplink", func(r *leaveRig) { r.links.Uplinks[1].In.Lost = 300 }},
		{"unknown uplink is lossy", "no other uplink", func(r *leaveRig) { r.lose(uplinkCause(""), 1) }},
		{"full queue", "congested", func(r *leaveRig) { r.links.Uplinks[0].QueueDelay = time.Millisecond }},
		{"full link", "congested", func(r *leaveRig) { r.rates = map[string]host.Counters{"eth1": {In: 90, Speed: 100}} }},
		{"both half full", "capacity", func(r *leaveRig) {
			r.rates = map[string]host.Counters{"eth1": {Out: 50, Speed: 100}, "eth2": {Out: 50, Speed: 100}}
		}},
		{"other is slower", "capacity", func(r *leaveRig) {
			r.rates = map[string]host.Counters{"eth1": {In: 20, Speed: 100}, "eth2": {Speed: 10}}
		}},
		{"older peer", "0.6.0", func(r *leaveRig) { r.links.OlderPeers = true }},
		{"node", "all uplinks", func(r *leaveRig) { r.links.Faults[0].LinkCause = status.LinkCause{Kind: status.CauseNode, Node: "n1"} }},
		{"path", "beyond", func(r *leaveRig) { r.links.Faults[0].LinkCause = status.LinkCause{Kind: status.CausePath} }},
		{"spine", "beyond", func(r *leaveRig) { r.links.Faults[0].LinkCause = status.LinkCause{Kind: status.CauseRouter} }},
		{"drained", "already avoids eth2", func(r *leaveRig) { r.leaver.Drained = &status.DrainedUplink{Interface: "eth2"} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newLeaveRig(t)
			c.change(r)
			r.after(time.Minute, false)
			r.leaver.addStatus(&r.links)
			if got := r.links.Faults[0].NotLeft; !strings.Contains(got, c.reason) {
				t.Errorf("reason %q, want %q", got, c.reason)
			}
		})
	}
}

func TestLossyRouterIsLeft(t *testing.T) {
	r := newLeaveRig(t)
	r.links.Faults[0].LinkCause = status.LinkCause{Kind: status.CauseRouter, Place: "10.0.0.1", Router: netip.MustParseAddr("10.0.0.1")}
	r.rates = map[string]host.Counters{"eth1": {In: 30, Speed: 100}, "eth2": {In: 30, Speed: 100}}
	r.after(time.Minute, true)
	r.leaver.addStatus(&r.links)
	if len(r.links.Faults) != 1 || !r.links.Faults[0].Left || r.links.Uplinks[0].Left.IsZero() {
		t.Errorf("%+v", r.links)
	}
}

// repeating returns the losses in turn.
func repeating(losses ...float64) func() float64 {
	next := -1
	return func() float64 {
		next++
		return losses[next%len(losses)]
	}
}

// TestWhileLeft changes the state of a node that has left eth1, and no longer diagnoses its fault.
func TestWhileLeft(t *testing.T) {
	const atOnce = exchange.DiagnosisInterval
	const attempt = 8 * time.Second
	unplug := func(r *leaveRig) { r.links.Uplinks = r.links.Uplinks[1:] }
	for _, c := range []struct {
		name    string
		wait    time.Duration
		left    bool
		warning string
		change  func(*leaveRig)
	}{
		{"outgoing loss", time.Hour, true, "", func(r *leaveRig) { r.lose(uplinkCause("eth1"), 0.05) }},
		{"incoming loss", time.Hour, true, "", func(r *leaveRig) { r.looped = status.ProbeCount{Probes: 500, Lost: 5} }},
		{"unplugged", time.Hour, true, "", unplug},
		{"removed", forgetAfter + time.Hour, false, "", unplug},
		{"limit", atOnce, false, "", func(r *leaveRig) { r.older = 1 }},
		{"worse", attempt, false, "", func(r *leaveRig) { r.lossAfter = repeating(0.4) }},
		{"no gain", attempt, false, "", func(r *leaveRig) { r.lossAfter = repeating(lossBefore * 1.01) }},
		{"own queue overflows", attempt, false, "", func(r *leaveRig) { r.overloaded = true }},
		{"repeated outages", 20 * time.Second, false, "", func(r *leaveRig) { r.lossAfter = repeating(0, 0.3, 0) }},
		{"rare outages", 50 * time.Second, false, "", func(r *leaveRig) { r.lossAfter = repeating(append(make([]float64, 8), 0.5, 0.5)...) }},
		{"one outage", time.Minute, true, "", func(r *leaveRig) { r.lossAfter = repeating(append(make([]float64, 20), 1, 1)...) }},
		{"dead for incoming packets", 50 * time.Minute, true, "", func(r *leaveRig) { r.leaver.Fault.Loss = 1 }},
		{"better", time.Minute, true, "", func(r *leaveRig) { r.lossAfter = repeating(lossBefore / 2) }},
		{"better, but the left uplink is repaired", attempt, false, "", func(r *leaveRig) {
			r.lossAfter = repeating(lossBefore / 2)
			r.links.Uplinks[0].Out.Lost = 0
			r.looped.Probes = 500
		}},
		{"routes are moving", atOnce, true, "", func(r *leaveRig) { r.out = true }},
		{"static route", time.Minute, true, "still sends", func(r *leaveRig) { r.out = true }},
		{"no detour", time.Minute, true, "still receives", func(r *leaveRig) { r.in = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newLeaveRig(t)
			r.after(exchange.ClaimDelay, false)
			r.after(atOnce, true)
			r.links.Faults = nil
			c.change(r)
			r.after(c.wait, c.left)
			if got := r.leaver.warning; !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
				t.Errorf("warning %q, want %q", got, c.warning)
			}
		})
	}
}

// TestDamping checks the doubling of the hold time. The agent restarts each time that it has left the uplink.
func TestDamping(t *testing.T) {
	r := newLeaveRig(t)
	flap := func(minutes int) {
		t.Helper()
		r.after(time.Minute, true)
		r.leaver = loadLeaver(r.leaver.cfg, r)
		r.links.Faults = nil
		r.after(time.Duration(minutes)*time.Minute, true)
		r.after(exchange.DiagnosisInterval, false)
		r.lose(uplinkCause("eth1"), 0.05)
		r.after(settleTime, false)
	}
	for _, minutes := range []int{2, 4, 8, 16, 32, 64, 64} {
		flap(minutes)
	}
	r.now = r.now.Add(forgetAfter)
	flap(2)
}

// TestFailedAttempts checks that the time between two attempts grows, also across restarts of the agent.
func TestFailedAttempts(t *testing.T) {
	r := newLeaveRig(t)
	r.lossAfter = repeating(0.4)
	for _, minutes := range []time.Duration{8, 64, 64} {
		r.after(exchange.ClaimDelay+exchange.DiagnosisInterval, true)
		r.after(8*time.Second, false)
		r.leaver = loadLeaver(r.leaver.cfg, r)
		for range minutes*time.Minute/exchange.DiagnosisInterval - 1 {
			r.after(exchange.DiagnosisInterval, false)
		}
		if reason := r.leaver.refusals["uplink n1/eth1"]; !strings.Contains(reason, "did not lower the loss") {
			t.Errorf("reason %q", reason)
		}
	}
}

func TestReportEndsTheBackOff(t *testing.T) {
	r := newLeaveRig(t)
	r.lossAfter = repeating(0.4)
	r.after(time.Minute, false)
	r.leaver.disable()
	r.leaver = loadLeaver(r.leaver.cfg, r)
	r.after(exchange.ClaimDelay+exchange.DiagnosisInterval, true)
}

func TestPeerReboots(t *testing.T) {
	r := newLeaveRig(t)
	r.after(time.Minute, true)
	r.lossAfter = repeating(1)
	r.after(6*time.Second, false)
	r.lossAfter = nil
	r.links.Silent = r.links.Peers
	r.links.Peers = []string{"n3"}
	r.after(settleTime, true)
	if got := r.leaver.backOff(); got != firstBackOff {
		t.Errorf("the back-off is %s", got)
	}
}

// TestStateOf060 opens a file that release 0.6.0 has written.
func TestStateOf060(t *testing.T) {
	r := newLeaveRig(t)
	r.leaver.cfg.RunDir = "testdata/0.6.0"
	l := loadLeaver(r.leaver.cfg, r)
	if l.avoided() != "eth1" || len(l.Sessions) != 2 || l.Before < 0.01 || l.Before > 0.1 {
		t.Errorf("%+v", l.leaveState)
	}
}

func TestDrain(t *testing.T) {
	r := newLeaveRig(t)
	sessions := map[string][]netip.Addr{"eth1": oneAddr("10.0.0.1"), "eth2": oneAddr("fd00::1")}
	for name, want := range map[string]string{"eth1": "same family", "eth9": "no BGP session (uplinks with sessions: [eth1 eth2])"} {
		if err := r.leaver.drain(name, sessions); err == nil || !strings.Contains(err.Error(), want) || r.left != nil {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
	// The drain of a left uplink outlasts its fault, the mode leave and the agent.
	r.after(time.Minute, true)
	if err := r.leaver.drain("eth1", nil); err != nil {
		t.Fatal(err)
	}
	r.links.Faults = nil
	r.leaver = loadLeaver(r.leaver.cfg, r)
	r.leaver.disable()
	r.after(time.Hour, true)
}
