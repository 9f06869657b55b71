package gobgp

import (
	"testing"
	"time"
)

// TestRestartTimeOver: a peer that comes back when the time to keep its routes has just run out
// has its session at once. GoBGP would rest for 5 s then and refuse it.
func TestRestartTimeOver(t *testing.T) { simulate(t, testRestartTimeOver) }

func testRestartTimeOver(t *testing.T, l *lab) {
	r := l.router(65001)
	l.start()
	r.restartTime = 3 * time.Second
	r.start("192.0.2.0/24")
	l.up(r)
	l.eventually("its route", func() bool { return len(l.routes.via("192.0.2.0/24")) == 1 })
	woken := l.woken(r)
	r.crash()
	l.eventually("the session is down", func() bool { return l.status(r.addr).State != "Established" })
	if len(l.routes.via("192.0.2.0/24")) == 0 {
		t.Error("its route was dropped at once")
	}
	l.eventually("its route is dropped", func() bool { return len(l.routes.via("192.0.2.0/24")) == 0 })
	l.eventually("both of its rests are cut short", func() bool { return l.woken(r) >= woken+2 })
	r.start("192.0.2.0/24")
	l.up(r)
}

// TestRefusedForAWhile: a peer that refuses as one that rests does, again and again, is asked
// again soon: two speakers that both rest as long as GoBGP does by itself may refuse each other for
// minutes.
func TestRefusedForAWhile(t *testing.T) { simulate(t, testRefusedForAWhile) }

func testRefusedForAWhile(t *testing.T, l *lab) {
	r := l.router(65001)
	tries, stop := r.refuse(179)
	l.start()
	l.within(2*time.Minute, "eight attempts", func() bool { return len(tries) >= 8 })
	if n := l.woken(r); n < 6 {
		t.Errorf("%d rests between eight attempts were cut short", n)
	}
	stop()
	r.start()
	l.up(r)
}
