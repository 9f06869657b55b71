package unnumbered

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

var (
	one, two = netip.MustParseAddr("fe80::1"), netip.MustParseAddr("fe80::2")
	begin    = time.Unix(1e9, 0)
)

func known(addrs ...netip.Addr) func() []netip.Addr {
	return func() []netip.Addr { return addrs }
}

// TestRouter follows one link through what happens to routers.
func TestRouter(t *testing.T) {
	l := &link{name: "eth1"}
	now := begin
	expect := func(what string, router netip.Addr, why string) {
		t.Helper()
		r := l.result(now)
		if router.IsValid() {
			router = router.WithZone("eth1")
		}
		if r.Addr != router || (why == "") != (r.Why == "") || !strings.Contains(r.Why, why) {
			t.Errorf("%s: %+v, want %s and %q", what, r, router, why)
		}
	}
	nobody := netip.Addr{}
	l.is(0, false, now)
	l.choose(now, known(one))
	expect("no link", nobody, "no network interface eth1")
	l.is(7, false, now)
	expect("the link is down", nobody, "eth1 is down")
	l.is(7, true, now)
	l.choose(now, known())
	expect("the link came up", nobody, "")
	if !l.searching(now) || !l.asks(now) {
		t.Error("nobody is looked for")
	}
	l.choose(now, known(one, two))
	expect("two neighbours, and none says it is a router", nobody, "")
	now = now.Add(patience)
	expect("nobody answers", nobody, "no router shows itself on eth1")
	if l.searching(now) {
		t.Error("it is still waited for somebody")
	}
	l.choose(now, known(two))
	expect("one neighbour", two, "")
	l.hear(one, now)
	l.choose(now, known(two))
	expect("a router advertises itself, and it is not the neighbour", one, "")

	// Another router on the link is a mistake, and does not end the session.
	l.hear(two, now)
	l.choose(now, known())
	expect("a second router", one, "fe80::2 on eth1")
	now = now.Add(quiet + time.Second)
	l.choose(now, known())
	expect("both are silent", one, "")

	// The router is replaced, and the link was not down.
	l.hear(two, now)
	l.choose(now, known())
	expect("another router, and the first is silent", two, "")

	// The router is replaced with its link.
	l.is(7, false, now)
	l.choose(now, known())
	expect("the link is down, the session may be in its restart", two, "")
	l.hear(one, now)
	l.is(7, true, now)
	l.choose(now, known(one))
	expect("the link is back, and nobody was heard", two, "")
	l.hear(one, now)
	l.choose(now, known())
	expect("the link is back with another router", one, "")
	l.is(8, true, now)
	l.choose(now, known())
	expect("the link was made anew", nobody, "")
}

// TestAsks: solicitations become rare, and stop when there is a router.
func TestAsks(t *testing.T) {
	l := &link{name: "eth1"}
	l.is(7, true, begin)
	var at []time.Duration
	for now := begin; now.Before(begin.Add(40 * time.Second)); now = now.Add(time.Second) {
		if l.asks(now) {
			at = append(at, now.Sub(begin)/time.Second)
			l.asked, l.times = now, l.times+1
		}
	}
	for i, want := range []time.Duration{0, 2, 6, 14, 24, 34} {
		if i >= len(at) || at[i] != want {
			t.Fatalf("solicitations after %d seconds", at)
		}
	}
	l.hear(one, begin)
	l.choose(begin, known())
	if l.asks(begin.Add(time.Hour)) {
		t.Error("it asks for a router that it has")
	}
}

// TestHoldOff: no advertisement follows a link's or a router's start at once, and none is put off by solicitations.
func TestHoldOff(t *testing.T) {
	l := &link{name: "eth1"}
	f := &Finder{links: map[string]*link{"eth1": l}}
	after := func(ms time.Duration) time.Time { return begin.Add(ms * time.Millisecond) }
	due := func(what string, ms time.Duration) {
		t.Helper()
		if !l.advertiseAt.Equal(after(ms)) {
			t.Errorf("%s: the advertisement is due after %s, want %d ms", what, l.advertiseAt.Sub(begin), ms)
		}
	}
	l.is(7, true, begin)
	due("the link came up", 1000)
	f.take(message{index: 7, from: one}, after(1))
	f.take(message{index: 7, from: one, solicited: true}, after(900))
	due("the router is quick", 1000)
	l.advertiseAt = after(11_000)
	f.take(message{index: 7, from: one}, after(2000))
	due("a known router", 11_000)
	f.take(message{index: 7, from: two}, after(3000))
	due("a new router", 4000)
}

// TestShortFlap: a link that is up again before it is looked at may lead to another router all the same.
func TestShortFlap(t *testing.T) {
	l := &link{name: "eth1"}
	f := &Finder{links: map[string]*link{"eth1": l}}
	l.is(7, true, begin)
	l.hear(one, begin)
	l.choose(begin, known())
	now := begin.Add(every)
	f.wentDown(8)
	if l.is(7, true, now); l.asks(now) {
		t.Error("it asks after another link was down")
	}
	f.wentDown(7)
	if l.is(7, true, now); !l.asks(now) {
		t.Error("it does not ask who is there now")
	}
	if l.asks(now.Add(patience)) {
		t.Error("it asks for ever where the router sends no advertisements")
	}
	l.hear(two, now)
	if l.choose(now, known()); l.router != two {
		t.Errorf("the router is %s, want %s", l.router, two)
	}
}

// TestProbe: another router replaces the current one only if that leaves all probes unanswered.
func TestProbe(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*Finder, *link)
		want      netip.Addr
	}{
		"no answer":                 {func(*Finder, *link) {}, two},
		"another neighbour's":       {func(f *Finder, _ *link) { f.take(message{index: 7, from: two, neighbor: true}, begin) }, two},
		"a neighbour advertisement": {func(f *Finder, _ *link) { f.take(message{index: 7, from: one, neighbor: true}, begin) }, one},
		"a router advertisement":    {func(f *Finder, _ *link) { f.take(message{index: 7, from: one}, begin) }, one},
		"the agent stalled":         {func(_ *Finder, l *link) { l.postpone(time.Minute) }, one},
	} {
		l := &link{name: "eth1"}
		l.is(7, true, begin)
		l.hear(one, begin)
		l.choose(begin, known())
		l.hear(two, begin)
		if l.choose(begin, known()); l.router != one || !l.probeDue(begin) {
			t.Fatalf("router %s, probe due: %t", l.router, l.probeDue(begin))
		}
		l.probes = maxProbes
		c.meanwhile(&Finder{links: map[string]*link{"eth1": l}}, l)
		if l.choose(begin, known()); l.router != c.want {
			t.Errorf("%s: the router is %s, want %s", name, l.router, c.want)
		}
	}
}

// TestManyRouters bounds what a link full of them costs.
func TestManyRouters(t *testing.T) {
	l := &link{name: "eth1"}
	l.is(7, true, begin)
	for a, i := one, 0; i < 1000; a, i = a.Next(), i+1 {
		l.hear(a, begin)
	}
	if len(l.heard) != remembered {
		t.Errorf("%d are kept in mind", len(l.heard))
	}
}
