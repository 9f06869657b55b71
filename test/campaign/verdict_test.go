package campaign

import (
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
)

func at(seconds float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func TestEvaluate(t *testing.T) {
	n1, n2, n3 := &host{}, &host{}, &host{}
	windows := []window{
		{excuse{loss: true, scope: fabricScope}, n1, at(10), at(20)},
		{excuse{loss: true, forbidden: true, scope: nodeScope}, n2, at(30), at(40)},
		{excuse{loss: true, forbidden: true, scope: switchedScope}, nil, at(50), at(52)},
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
		if _, excused := excuseFor(event{kind: drain, host: drained, begin: at(0), end: at(10)}, []event{c.with}); excused != c.want {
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
