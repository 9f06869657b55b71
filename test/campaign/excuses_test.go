package campaign

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// section returns the text below a statement's heading, on one line.
func section(t *testing.T, s statement) string {
	page, err := os.ReadFile(filepath.Join("../../docs/reference", s.page))
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "# "+s.heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	return strings.Join(strings.Fields(text), " ")
}

func TestManualStatesEachExcuse(t *testing.T) {
	stop := []event{{kind: agentStop, terminates: true}}
	users := map[statement]string{statedTunnelPort: "vxlan-port", statedLostMember: "a moved flow", statedRepeatedSYN: "a lost handshake"}
	for _, kind := range append(Kinds(), queueLost, answersUnread, namesForgotten, upgrade, downgrade, openingDowngrade, freshAgent, processExit, workloadStart, guestSwitch) {
		for _, e := range []event{{kind: kind}, {kind: kind, strict: true}, {kind: kind, silent: time.Millisecond}} {
			for _, others := range [][]event{nil, stop, {{kind: agentKill, host: &host{}, filter: transitFilter}}} {
				if x, _ := excuseFor(e, others); x.loss || x.forbidden {
					users[x.stated] = kind
				}
			}
		}
	}
	for s, kind := range users {
		if s.words == "" {
			t.Errorf("the excuse of %s names no statement of the manual", kind)
		} else if !strings.Contains(section(t, s), s.words) {
			t.Errorf("%s: %s has no %q below %q; update statements.go, or remove the excuse", kind, s.page, s.words, s.heading)
		}
	}
}

func TestDowngradeExcuses(t *testing.T) {
	for release, opens := range map[string]bool{"3af8cfb": true, "0035af7": true, "d06be91": false, "ef5fdc6": false} {
		if x, _ := excuseFor(event{kind: downgradeTo(release)}, nil); x.loss || x.forbidden != opens {
			t.Errorf("%s has the excuse %+v", release, x)
		}
	}
}

func TestFaultsThatExcuseForbiddenPackets(t *testing.T) {
	want := map[string]bool{rulesRemoved: true, policySwitch: true, nameSwitch: true}
	for _, kind := range Kinds() {
		if x, _ := excuseFor(event{kind: kind}, nil); x.forbidden != want[kind] {
			t.Errorf("%s has the excuse %+v", kind, x)
		}
	}
}

func TestConditionsOfExcuses(t *testing.T) {
	n1, n2 := &host{}, &host{}
	terminated := event{kind: bfdStop, host: n1, terminates: true, begin: at(0), end: at(7)}
	for name, c := range map[string]struct {
		fault, other event
		want         bool
	}{
		"a kill before the first UPDATE": {event{kind: speakerKill, silent: time.Millisecond}, event{}, true},
		"a late first UPDATE":            {event{kind: speakerKill, silent: lab.Slow(2 * time.Second)}, event{}, false},
		"SIGTERM of the speaker":         {event{kind: speakerStop, silent: time.Millisecond}, event{}, false},
		"the same in a ToR's restart":    {event{kind: torRestart}, event{kind: speakerStop}, false},
		"SIGTERM of BFD":                 {terminated, event{kind: agentKill, host: n2}, false},
		"the same without an agent":      {terminated, event{kind: agentKill, host: n1}, true},
		"SIGHUP of BFD":                  {event{kind: bfdStop, begin: at(0), end: at(4)}, event{}, true},
	} {
		if _, got := excuseFor(c.fault, []event{c.fault, c.other}); got != c.want {
			t.Errorf("%s: excused %t, want %t", name, got, c.want)
		}
	}
}

func TestStaleDetour(t *testing.T) {
	n1, n2 := &host{}, &host{}
	drained := event{kind: drain, host: n1, begin: at(1), end: at(7)}
	for name, c := range map[string]struct {
		other             event
		excused, onlyIPv4 bool
	}{
		"transit":          {event{kind: agentKill, host: n2, filter: transitFilter}, true, false},
		"transit for IPv4": {event{kind: speakerStall, host: n2, filter: transitFilterIPv4}, true, true},
		"no transit":       {other: event{kind: agentKill, host: n2}},
		"no restart":       {other: event{kind: stateFull, host: n2, filter: transitFilter}},
		"the drained node": {other: event{kind: agentKill, host: n1, filter: transitFilter}},
		"after the drain":  {other: event{kind: agentKill, host: n2, filter: transitFilter, begin: at(8)}},
	} {
		x, _ := excuseFor(drained, []event{drained, c.other})
		if (x.stated == statedStaleDetour) != c.excused || x.onlyIPv4 != c.onlyIPv4 {
			t.Errorf("%s: got %+v", name, x)
		}
	}
}

func TestMigrationWithStrictRPFilter(t *testing.T) {
	for _, strict := range []bool{false, true} {
		x, excused := excuseFor(event{kind: migration, strict: strict}, nil)
		if excused != strict || !x.onlyIPv4 || x.forbidden {
			t.Errorf("strict %t: excused %t by %+v", strict, excused, x)
		}
	}
}

func TestExcusedShare(t *testing.T) {
	h := &host{}
	denied := newProbe(traffic.NewConnections, h, h, "server", netip.AddrPortFrom(netip.IPv6Loopback(), portDenied))
	packets := series(allowedProbe(h, h), 100, func(float64) bool { return false })
	packets = append(packets, series(denied, 100, func(float64) bool { return true })...)
	for _, c := range []struct {
		faults    int
		forbidden bool
		percent   float64
		fails     bool
	}{
		{30, false, 60, false}, {30, false, 95, true}, {2000, false, 25, false}, {2000, false, 60, true},
		{30, true, 25, false}, {30, true, 75, true}, {2000, true, 10, false}, {2000, true, 25, true},
	} {
		w := window{excuse: excuse{loss: !c.forbidden, forbidden: c.forbidden}, begin: at(0), end: at(c.percent)}
		round, _ := evaluate(packets, []window{w}, nil)
		totals := Totals{Faults: c.faults}
		totals.Add(round)
		if err := totals.checkExcusedShare(0); (err != nil) != c.fails {
			t.Errorf("%+v: got %v", c, err)
		}
		if err := totals.checkExcusedShare(20); (err != nil) != (c.percent > 20) {
			t.Errorf("%+v with a ceiling of 20 %%: got %v", c, err)
		}
	}
	if (Totals{Faults: 30}).checkExcusedShare(0) == nil {
		t.Error("a run without packets passes")
	}
}
