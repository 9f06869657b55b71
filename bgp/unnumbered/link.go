package unnumbered

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

const (
	// every is the time between two advertisements; FRR's for such links, too (bgpd/bgpd.h,
	// BGP_UNNUM_DEFAULT_RA_INTERVAL).
	every = 10 * time.Second
	// holdOff is how long an advertisement waits after the link came up or a router showed itself. FRR's bgpd
	// gets each link event twice (8.4: bgpd/bgp_zebra.c and bgpd/rfapi/vnc_zebra.c). The late copy of a "down"
	// erases a neighbour that was quicker (bgp_ifp_down), zebra never reports it again (rtadv_process_advert),
	// and the session stays Idle until the link goes down once more.
	holdOff = time.Second
	// quiet is after which time a router that advertises itself no more may be replaced.
	quiet = 3*every + 5*time.Second
	// patience is how long a router may take to answer before that is a problem. FRR answers a
	// solicitation at once.
	patience = 10 * time.Second
	// maxProbes neighbour solicitations, one each probeInterval, must stay unanswered before another router replaces the
	// current one (MAX_UNICAST_SOLICIT and RETRANS_TIMER of RFC 4861, section 10).
	maxProbes     = 3
	probeInterval = time.Second
	// remembered bounds the routers that are kept in mind of a link.
	remembered = 8
)

// link is what is known of a link and of the router at its other end.
type link struct {
	name  string
	index int // 0: there is no such link
	up    bool
	since time.Time // it is up, and a router is looked for
	// router is the one found; heard are those that advertised themselves since the link is up.
	router netip.Addr
	heard  map[netip.Addr]time.Time

	advertiseAt time.Time // when this node's next advertisement is due
	asked       time.Time // when it last sent a solicitation
	times       int       // that it asked since the link is up
	trouble     string    // why nothing can be sent

	// The current router is probed after each advertisement of another one.
	probeAt time.Time // when the next probe is due; zero: none
	probes  int       // sent without an answer
}

// is notes how the link is now. A router that was found stays while the link is down: it is most
// probably the same one afterwards, and another one takes its place as soon as it is heard.
func (l *link) is(index int, up bool, now time.Time) {
	if index != l.index {
		l.router = netip.Addr{}
	}
	if up && (!l.up || index != l.index) {
		l.since, l.advertiseAt, l.asked, l.times = now, now.Add(holdOff), time.Time{}, 0
		l.heard = map[netip.Addr]time.Time{}
		l.stopProbing()
	}
	l.index, l.up = index, up
}

// hear notes an advertisement.
func (l *link) hear(from netip.Addr, now time.Time) {
	if !l.up {
		return
	}
	if _, known := l.heard[from]; !known && len(l.heard) >= remembered {
		return
	}
	l.heard[from] = now
	if from == l.router {
		l.stopProbing()
	} else if l.router.IsValid() && l.probeAt.IsZero() {
		l.probeAt = now
	}
}

func (l *link) stopProbing() { l.probeAt, l.probes = time.Time{}, 0 }

// probeDue reports whether the current router is to be probed now.
func (l *link) probeDue(now time.Time) bool { return !l.probeAt.IsZero() && !now.Before(l.probeAt) }

// postpone moves the link's waits by a time in which the agent did not run and so could not receive an answer.
func (l *link) postpone(d time.Duration) {
	l.since = l.since.Add(d)
	for a, at := range l.heard {
		l.heard[a] = at.Add(d)
	}
	l.probes = 0
}

// advertiseSoon brings the next advertisement forward, for a router that does not know this node yet.
func (l *link) advertiseSoon(now time.Time) {
	if at := now.Add(holdOff); at.Before(l.advertiseAt) {
		l.advertiseAt = at
	}
}

// choose decides which router it is. neighbours asks the kernel, for routers that send no
// advertisements.
func (l *link) choose(now time.Time, neighbours func() []netip.Addr) {
	for a, at := range l.heard {
		if now.Sub(at) > quiet {
			delete(l.heard, a)
		}
	}
	if l.probeDue(now) && l.probes >= maxProbes {
		delete(l.heard, l.router)
	}
	if _, there := l.heard[l.router]; there {
		return
	}
	l.stopProbing()
	if others := l.others(); len(others) > 0 {
		l.router = others[0]
		return
	}
	if !l.router.IsValid() && l.up {
		if n := neighbours(); len(n) == 1 {
			l.router = n[0]
		}
	}
}

// others are the routers that were heard and are not the one that is meant, first the one heard
// first by address, so that every agent of a node chooses the same.
func (l *link) others() []netip.Addr {
	var out []netip.Addr
	for a := range l.heard {
		if a != l.router {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

// searching reports whether a router may still answer in time.
func (l *link) searching(now time.Time) bool {
	return l.up && !l.router.IsValid() && now.Sub(l.since) < patience
}

// unsure reports whether there is no router, or the link has just come up and may lead to another one.
func (l *link) unsure(now time.Time) bool {
	return !l.router.IsValid() || len(l.heard) == 0 && now.Sub(l.since) < patience
}

// asks reports whether a solicitation is due: again after 2, 4 and 8 seconds, and then as often
// as the node advertises itself.
func (l *link) asks(now time.Time) bool {
	return l.unsure(now) && now.Sub(l.asked) >= min(time.Second<<min(l.times, 4), every)
}

// result is what BGP is told.
func (l *link) result(now time.Time) bgp.Router {
	r := bgp.Router{}
	if l.router.IsValid() {
		r.Addr = l.router.WithZone(l.name)
	}
	switch others := l.others(); {
	case l.index == 0:
		r.Why = fmt.Sprintf("there is no session: the node has no network interface %s; nodeSelector chooses the nodes that have it", l.name)
	case l.trouble != "":
		r.Why = l.trouble
	case l.router.IsValid() && len(others) > 0:
		names := make([]string, len(others))
		for i, a := range others {
			names[i] = a.String()
		}
		r.Why = fmt.Sprintf("the session is with %s, and %s on %s advertise themselves, too; name the one that is meant in peerIP, as %s",
			l.router, strings.Join(names, ", "), l.name, r.Addr)
	case l.router.IsValid():
	case !l.up:
		r.Why = fmt.Sprintf("there is no session: %s is down", l.name)
	case !l.searching(now):
		r.Why = fmt.Sprintf("there is no session: no router shows itself on %s; it must send router advertisements there, as FRR does with `neighbor ... interface`, or connect to this node's link-local address", l.name)
	}
	return r
}
