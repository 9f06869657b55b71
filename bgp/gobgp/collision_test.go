package gobgp

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestCollisionAtRestart_Timing lets a restarted speaker dial its routers at the moment at which it accepts their connections.
// No router may drop a route. The order inside the speaker is a race, so there are several routers.
func TestCollisionAtRestart_Timing(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	var routers []*router
	for i := range uint32(8) {
		routers = append(routers, l.router(65001+i))
	}
	l.advertise("10.244.1.0/26")
	l.start()
	for _, r := range routers {
		r.bird(nil, "")
	}
	x := l.watched(routers...)
	x.watch()
	signalRouters := func(s syscall.Signal) {
		for _, r := range routers {
			r.signalBird(s)
		}
	}

	// The routers connect only once the new speaker listens and is stopped.
	signalRouters(syscall.SIGSTOP)
	l.kill()
	l.eventually("peers are added again", func() bool { return strings.Count(l.log.String(), "peer added") >= 2*len(routers) })
	l.eventually("the speaker listens", func() bool {
		listener := must(t, "ss", "-Hltn", "src", routers[len(routers)-1].far.String())
		return listener != "" && !strings.Contains(listener, "%lo")
	})
	l.signal(syscall.SIGSTOP)
	signalRouters(syscall.SIGCONT)
	for _, r := range routers {
		l.eventually(r.name+" has connected", func() bool { return must(t, "ss", "-Htn", "src", r.far.String()) != "" })
	}
	time.Sleep(2 * time.Second) // GoBGP's first dial is due after at most 2 s

	// Each router then finds both connections in one turn of its loop, as a busy router does.
	signalRouters(syscall.SIGSTOP)
	l.signal(syscall.SIGCONT)
	time.Sleep(500 * time.Millisecond)
	signalRouters(syscall.SIGCONT)
	l.eventually("sync", func() bool { return l.routes.syncs() == 2 })
	x.over("10.244.2.0/26")
}
