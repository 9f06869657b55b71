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

	"github.com/causeway-net/causeway/felix/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/status"
)

// leaveRig is a leaver whose node has two uplinks, of which eth1 loses 5 %. The cluster's limit is 1.
type leaveRig struct {
	t      *testing.T
	leaver leaver
	now    time.Time
	links  status.Links
	left   []netip.Addr

	older                          int
	looped                         status.ProbeCount
	out, in, isolated, masquerades bool
}

func (r *leaveRig) Claim(time.Time) int           { return r.older }
func (r *leaveRig) Looped() status.ProbeCount     { return r.looped }
func (r *leaveRig) Carries(string) (out, in bool) { return r.out, r.in }
func (r *leaveRig) Isolated() bool                { return r.isolated }
func (r *leaveRig) Add(netip.Addr, []string)      {}
func (r *leaveRig) Masquerades(string) bool       { return r.masquerades }

func oneAddr(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }

func uplinkCause(name string) status.LinkCause {
	return status.LinkCause{Kind: status.CauseUplink, Place: "n1/" + name, Node: "n1", Interface: name}
}

func newLeaveRig(t *testing.T) *leaveRig {
	r := &leaveRig{t: t, now: time.Unix(1e9, 0)}
	clean := status.ProbeCount{Probes: 1000}
	r.links.Uplinks = []status.Uplink{
		{Interface: "eth1", Routers: oneAddr("10.0.0.1"), Sessions: oneAddr("fe80::1%eth1"), In: clean, Out: status.ProbeCount{Probes: 1000, Lost: 50}},
		{Interface: "eth2", Routers: oneAddr("10.0.0.2"), Sessions: oneAddr("fe80::2%eth2"), In: clean, Out: clean},
	}
	r.lose(uplinkCause("eth1"), 0.05)
	r.leaver = loadLeaver(Config{
		Log: slog.New(slog.DiscardHandler), Node: "n1", File: filepath.Join(t.TempDir(), "left"), ProcSys: t.TempDir(),
		Leave: func(sessions []netip.Addr) { r.left = sessions },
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
		r.leaver.update(r.now, &r.links, r, 1)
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
		{"masquerading", "natOutgoing", func(r *leaveRig) { r.masquerades = true }},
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

// TestWhileLeft changes the state of a node that has left eth1, and no longer diagnoses its fault.
func TestWhileLeft(t *testing.T) {
	const atOnce = exchange.DiagnosisInterval
	tor2 := status.LinkCause{Kind: status.CauseRouter, Router: netip.MustParseAddr("10.0.0.2")}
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
		{"isolated", atOnce, false, "", func(r *leaveRig) { r.isolated = true }},
		{"other is worse", atOnce, false, "", func(r *leaveRig) { r.lose(uplinkCause("eth2"), 0.2) }},
		{"other ToR is worse", atOnce, false, "", func(r *leaveRig) { r.lose(tor2, 0.2) }},
		{"other ToR is better", time.Minute, true, "", func(r *leaveRig) { r.lose(tor2, 0.01) }},
		{"spine", time.Minute, true, "", func(r *leaveRig) { r.lose(status.LinkCause{Kind: status.CauseRouter}, 0.2) }},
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
		r.after(settleTime-exchange.DiagnosisInterval, false)
	}
	for _, minutes := range []int{2, 4, 8, 16, 32, 64, 64} {
		flap(minutes)
	}
	r.now = r.now.Add(forgetAfter)
	flap(2)
}
