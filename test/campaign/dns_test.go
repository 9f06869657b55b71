package campaign

import (
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestDNSExcuses checks that each fault excuses only its own roles, and only on its node.
func TestDNSExcuses(t *testing.T) {
	own, other := &host{}, &host{}
	for kind, want := range map[string][]nameRole{
		queueLost: {dnsQuery}, answersUnread: {newAddress}, parserKill: {newAddress}, dnsTableRemoved: {newAddress},
		namesForgotten: {knownAddress, newAddress}, nameSwitch: {knownAddress, newAddress}, dnsFileDamaged: nil,
	} {
		w := window{fault: event{kind: kind, host: own}}
		w.excuse, _ = excuseFor(w.fault, nil)
		for role := range forbiddenAddress + 1 {
			for _, from := range []*host{own, other} {
				p := packet{probe: &probe{Probe: &traffic.Probe{}, from: from, to: own, role: role}}
				if got := w.covers(p, allowed(p, nil)); got != (from == own && slices.Contains(want, role)) {
					t.Errorf("%s, role %d, own node %t: excused = %t", kind, role, from == own, got)
				}
			}
		}
	}
}

func TestBoundFailedQueries(t *testing.T) {
	h, sent := &host{}, time.Unix(1e9, 0)
	for kind, want := range map[string]time.Duration{agentKill: maxHold, agentStall: 3*time.Second + maxHold} {
		packets := []packet{{traffic.Packet{Sent: sent, Last: sent.Add(queryTimeout)}, &probe{from: h, role: dnsQuery}}}
		boundFailedQueries(packets, []event{{kind: kind, host: h, begin: sent, end: sent.Add(3 * time.Second)}})
		if got := packets[0].Last.Sub(sent) - lab.Slow(parseTime); got != want {
			t.Errorf("%s adds %s, want %s", kind, got, want)
		}
	}
}
