package campaign

import (
	"cmp"
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

func at(seconds float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func TestEvaluate(t *testing.T) {
	n1, n2, n3 := &host{}, &host{}, &host{}
	windows := []window{
		{excuse: excuse{loss: true, scope: fabricScope}, fault: event{host: n1}, begin: at(10), end: at(20)},
		{excuse: excuse{loss: true, forbidden: true, scope: policyScope}, fault: event{host: n2}, begin: at(30), end: at(40)},
		{excuse: excuse{loss: true, forbidden: true, scope: switchedScope}, begin: at(50), end: at(52)},
		{excuse: excuse{loss: true, scope: nodeScope}, fault: event{host: n1, family: ipv4}, begin: at(60), end: at(62)},
		{excuse: excuse{loss: true, scope: nodeScope}, fault: event{host: n1, family: ipv6}, remote: true, begin: at(70), end: at(72)},
	}
	switches := []event{{kind: policySwitch, detail: switchedOpen, begin: at(50)}}
	for name, c := range map[string]struct {
		from, to *host
		port     uint16
		sent     float64
		arrived  bool
		wrong    bool
	}{
		"an allowed packet arrives":            {n1, n2, portAllowed, 1, true, false},
		"an allowed packet is lost":            {n1, n2, portAllowed, 1, false, true},
		"a forbidden packet arrives":           {n1, n2, portEgressDenied, 1, true, true},
		"a loss on the fault's path":           {n1, n2, portAllowed, 15, false, false},
		"a loss after the excuse":              {n1, n2, portAllowed, 21, false, true},
		"a loss between other nodes":           {n2, n3, portAllowed, 15, false, true},
		"a fabric fault excuses no local loss": {n1, n1, portAllowed, 15, false, true},
		"an excuse for loss opens no pod":      {n1, n2, portDenied, 15, true, true},
		"removed rules":                        {n2, n2, portDenied, 35, true, false},
		"removed rules of another node":        {n3, n1, portDenied, 35, true, true},
		"removed rules of the sender":          {n2, n3, portDenied, 35, true, true},
		"removed egress rules":                 {n2, n3, portEgressDenied, 35, true, false},
		"removed rules of the receiver":        {n1, n2, portEgressDenied, 35, true, true},
		"a fault of the other family":          {n1, n2, portAllowed, 61, false, true},
		"a fault of this family":               {n1, n2, portAllowed, 71, false, false},
		"a local loss while BGP converges":     {n1, n1, portAllowed, 71, false, true},
		"before the switch":                    {n1, n2, portSwitched, 45, true, true},
		"during the switch":                    {n1, n2, portSwitched, 51, false, false},
		"another port during the switch":       {n1, n2, portDenied, 51, true, true},
		"after the switch":                     {n1, n2, portSwitched, 53, false, true},
	} {
		p := newProbe(traffic.NewConnections, c.from, c.to, "server", netip.AddrPortFrom(netip.IPv6Loopback(), c.port))
		_, streaks := evaluate([]packet{{traffic.Packet{Sent: at(c.sent), Last: at(c.sent), Arrived: c.arrived}, p}}, windows, switches)
		if wrong := len(streaks) > 0; wrong != c.wrong {
			t.Errorf("%s: reported %t, want %t", name, wrong, c.wrong)
		}
	}
}

// series returns ten packets a second from 0 s until end. Those for which lost is true have not arrived.
func series(p *probe, end int, lost func(seconds float64) bool) (packets []packet) {
	for i := range 10 * end {
		sent := float64(i) / 10
		packets = append(packets, packet{traffic.Packet{Sent: at(sent), Last: at(sent), Arrived: !lost(sent)}, p})
	}
	return packets
}

func allowedProbe(from, to *host) *probe {
	return newProbe(traffic.NewConnections, from, to, "server", netip.AddrPortFrom(netip.IPv6Loopback(), portAllowed))
}

func TestExcuseEndsWithTheRepair(t *testing.T) {
	t.Setenv(lab.SlowVar, "1")
	for name, c := range map[string]struct {
		readyAt float64
		lost    func(s float64) bool
		wrong   bool
	}{
		"a slow repair":                {0, func(s float64) bool { return s < 7 }, false},
		"a second loss":                {0, func(s float64) bool { return s < 2 || s > 6 && s < 7 }, true},
		"a second loss without agent":  {8, func(s float64) bool { return s < 2 || s > 6 && s < 7 }, false},
		"a loss beyond the whole time": {0, func(s float64) bool { return s < 11 }, true},
	} {
		h := &host{health: health{sampled: at(20), changes: []change{{at(-1), down}, {at(c.readyAt), ready}}}}
		w := window{excuse{loss: true, until: ready, quiet: nodeQuiet}, event{host: h, end: at(0)}, false, []*host{h}, at(0), at(10)}
		packets := series(allowedProbe(h, h), 20, c.lost)
		w.shorten(packets, nil)
		if _, streaks := evaluate(packets, []window{w}, nil); len(streaks) > 0 != c.wrong {
			t.Errorf("%s: the excuse ends after %s; want an unexcused loss: %t", name, w.end.Sub(at(0)), c.wrong)
		}
	}
}

func TestSilence(t *testing.T) {
	t.Setenv(lab.SlowVar, "1")
	long := func(s float64) bool { return s >= 2 && s < 17 }
	for name, c := range map[string]struct {
		lost     func(s float64) bool
		line     string
		from, to float64 // when problems has the line
		silent   bool
	}{
		"no report":           {long, "", 0, 0, true},
		"a report in time":    {long, "down", 9, 17, false},
		"a late report":       {long, "down", 13, 17, true},
		"a report that ends":  {long, "down", 2, 4, true},
		"a standing problem":  {long, "stale Node", 0, 31, true},
		"a short outage":      {func(s float64) bool { return s >= 2 && s < 11 }, "", 0, 0, false},
		"two short outages":   {func(s float64) bool { return s < 7 || s > 9 && s < 16 }, "", 0, 0, false},
		"every second packet": {func(s float64) bool { return long(s) && int(s*10+0.5)%2 == 0 }, "", 0, 0, true},
	} {
		h := &host{}
		for s := 0.0; s < 30; s += 0.25 {
			h.health.reports = append(h.health.reports, problemReport{at(s), choose(s >= c.from && s < c.to, []string{c.line}, nil)})
		}
		b := &testbed{Setup: Setup{Out: t.Output()}, hosts: []*host{h}, standing: map[string]bool{"stale Node": true}}
		if err := b.checkSilence(outages(series(allowedProbe(h, h), 30, c.lost), nil), at(30), &Totals{}); (err != nil) != c.silent {
			t.Errorf("%s: got %v; want a silent outage: %t", name, err, c.silent)
		}
	}
}

func TestOnlyAnAbsentAgentIsReported(t *testing.T) {
	_, absent := status.Fetch(t.Context(), filepath.Join(t.TempDir(), "agent.sock"))
	if got := problemsOf(status.Status{}, absent); len(got) != 1 {
		t.Errorf("%v: got %q, want one line", absent, got)
	}
	if got := problemsOf(status.Status{}, context.DeadlineExceeded); len(got) != 0 {
		t.Errorf("a timeout: got %q, want nothing", got)
	}
}

func TestChooseSurroundings(t *testing.T) {
	drawn := map[string]int{}
	for seed := range uint64(100) {
		cfg := Config{Setup: Setup{WireGuard: true, Egress: true}, Seed: seed}
		names, err := ChooseSurroundings("random", cfg)
		again, _ := ChooseSurroundings(cmp.Or(strings.Join(names, ","), "none"), cfg)
		if err != nil || !slices.Equal(names, again) {
			t.Fatalf("seed %d: got %q, %v; by name %q", seed, names, err, again)
		}
		for _, name := range names {
			drawn[name]++
		}
	}
	for _, name := range Surroundings() {
		if drawn[name] < 30 || drawn[name] > 70 {
			t.Errorf("%s was drawn by %d of 100 seeds", name, drawn[name])
		}
	}
	for _, choice := range []string{"", "vpn", "server-pool", "services,all"} {
		if _, err := ChooseSurroundings(choice, Config{}); err == nil {
			t.Errorf("%q is accepted", choice)
		}
	}
}

func TestStableAt(t *testing.T) {
	a := &host{health: health{sampled: at(20), changes: []change{{at(0), converged}, {at(3), down}, {at(4), ready}, {at(5), converged}}}}
	b := &host{health: health{sampled: at(20), changes: []change{{at(0), converged}, {at(6), ready}, {at(8), converged}}}}
	for _, c := range []struct {
		hosts        []*host
		since, grace float64
		level        level
		want         float64 // 0: not yet
	}{
		{[]*host{a}, 0, 2, converged, 2},
		{[]*host{a}, 2, 2, converged, 7},
		{[]*host{a}, 2, 2, ready, 6},
		{[]*host{a, b}, 2, 2, converged, 10},
		{[]*host{a, b}, 2, 2, ready, 6},
		{[]*host{a}, 19, 2, ready, 0},
	} {
		end, ok := stableAt(c.hosts, at(c.since), c.level, at(c.grace).Sub(at(0)))
		if ok != (c.want > 0) || ok && !end.Equal(at(c.want)) {
			t.Errorf("%d hosts, level %d for %v s since %v s: got %s, %t; want %v s", len(c.hosts), c.level, c.grace, c.since, end.Sub(at(0)), ok, c.want)
		}
	}
}

func TestDrainExcusesOnlyAStoppedAgent(t *testing.T) {
	drained, other := &host{}, &host{}
	for _, c := range []struct {
		with event
		want bool
	}{
		{event{host: drained, terminates: true, begin: at(5), end: at(15)}, true},
		{event{host: drained, terminates: true, begin: at(11), end: at(15)}, false},
		{event{host: other, terminates: true, begin: at(5), end: at(15)}, false},
		{event{host: drained, begin: at(5), end: at(15)}, false},
	} {
		x, _ := excuseFor(event{kind: drain, host: drained, begin: at(0), end: at(10)}, []event{c.with})
		if excused := x.scope != holderScope; excused != c.want {
			t.Errorf("with SIGTERM %t from %s: excused %t, want %t", c.with.terminates, c.with.begin.Format(clock), excused, c.want)
		}
	}
}

// The faults of I2 and I3 must never get an excuse, whichever faults overlap with them.
func TestRestartsExcuseNothing(t *testing.T) {
	var all []event
	for _, kind := range Kinds() {
		all = append(all, event{kind: kind, begin: at(0), end: at(10)})
	}
	for _, kind := range []string{agentKill, agentStop, agentStall, speakerKill, speakerStop, speakerStall, policyEdit, policyAdd,
		filterEdit, poolEdit, poolMode, backendSwitch, stateFull, stateReadOnly, stateLost, datastoreAway} {
		if x, excused := excuseFor(event{kind: kind, begin: at(0), end: at(10)}, all); excused {
			t.Errorf("%s has the excuse %+v", kind, x)
		}
	}
}

func TestOnlyTheReplyToTheVXLANPortIsExcused(t *testing.T) {
	for port, want := range map[uint16]int{4789: 0, 4790: 1} {
		p := packet{probe: allowedProbe(&host{}, &host{}), Packet: traffic.Packet{Arrived: true, SourcePort: port}}
		p.probe.OneWay = false
		if _, wrong := evaluate([]packet{p}, nil, nil); len(wrong) != want {
			t.Errorf("port %d: %d wrong probes, want %d", port, len(wrong), want)
		}
	}
}

func TestTransitExcusesOnlyRecentRemoteLosses(t *testing.T) {
	n1, n2 := &host{}, &host{}
	fault := time.Now()
	for name, c := range map[string]struct {
		wireGuardGo, allowed bool
		to                   *host
		before               time.Duration
		want                 bool
	}{
		"in wireguard-go":      {true, true, n2, 50 * time.Millisecond, true},
		"earlier":              {true, true, n2, 150 * time.Millisecond, false},
		"local":                {true, true, n1, 50 * time.Millisecond, false},
		"forbidden":            {true, false, n2, 50 * time.Millisecond, false},
		"without wireguard-go": {false, true, n2, 50 * time.Millisecond, false},
	} {
		w := window{begin: fault, end: fault.Add(time.Second)}
		w.excuse, _ = excuse{loss: true, forbidden: true}.parts(c.wireGuardGo)
		sent := fault.Add(-c.before)
		p := packet{probe: allowedProbe(n1, c.to), Packet: traffic.Packet{Sent: sent, Last: sent}}
		if got := w.covers(p, c.allowed); got != c.want {
			t.Errorf("%s: excused %t, want %t", name, got, c.want)
		}
	}
}
