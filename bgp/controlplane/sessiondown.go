package controlplane

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/process/rundir"
)

const (
	// sessionDelay is how long a session must be down before other nodes re-advertise this node's routes, so that a
	// restart changes nothing. It must be up again as long before they stop, so that the router has this node's routes.
	sessionDelay = 10 * time.Second
	sessionPoll  = time.Second
)

// downSessions are the routers whose sessions count as down (bgp.WithSessionsDown). A file keeps them for the next
// agent, or the other nodes would withdraw the routes at each restart (I3).
type downSessions struct {
	path    string
	routers []netip.Addr             // sorted
	since   map[netip.Addr]time.Time // when a session's state began to differ from routers
}

func (d *downSessions) load(path string) {
	d.path, d.routers, d.since = path, rundir.LoadList(path, netip.ParseAddr), map[netip.Addr]time.Time{}
}

// update takes the state of the sessions with routers, and reports whether d.routers changed.
func (d *downSessions) update(routers []netip.Addr, established map[netip.Addr]time.Time, now time.Time) bool {
	maps.DeleteFunc(d.since, func(a netip.Addr, _ time.Time) bool { return !slices.Contains(routers, a) })
	var next []netip.Addr
	for _, a := range routers {
		down := slices.Contains(d.routers, a)
		_, up := established[a]
		switch since, differs := d.since[a]; {
		case down != up:
			delete(d.since, a)
		case !differs:
			d.since[a] = now
		case now.Sub(since) >= sessionDelay:
			down = !down
			delete(d.since, a)
		}
		if down {
			next = append(next, a)
		}
	}
	changed := !slices.Equal(next, d.routers)
	d.routers = next
	return changed
}

// watchSessions marks this node's routes while a session with a router on its subnet is down, until ctx is cancelled.
// established returns the peers whose sessions are up.
func (p *plan) watchSessions(ctx context.Context, established func() map[netip.Addr]time.Time) error {
	tick := time.NewTicker(sessionPoll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			p.checkSessions(established, time.Now())
		}
	}
}

func (p *plan) checkSessions(established func() map[netip.Addr]time.Time, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checkGateways(established, now)
	if p.speaker == nil {
		return
	}
	var up map[netip.Addr]time.Time
	routers, uplinks := p.speaker.SubnetRouters(), p.speaker.EgressRouters()
	if len(routers)+len(uplinks) > 0 {
		up = established()
	}
	if p.uplinks.update(uplinks, up, now) {
		p.log.Info("the sessions of an egress holder with its routers changed", "sessionsDown", p.uplinks.routers, "ranksLast", p.isolated())
		if err := rundir.SaveList(p.uplinks.path, p.uplinks.routers); err != nil {
			p.log.Warn("cannot save the sessions that are down; this node attracts egress traffic briefly at the next agent restart", "error", err)
		}
		p.apply()
	}
	if !p.down.update(routers, up, now) {
		return
	}
	p.log.Info("the set of routers to which other nodes re-advertise this node's routes changed", "sessionsDown", p.down.routers)
	if err := rundir.SaveList(p.down.path, p.down.routers); err != nil {
		p.log.Warn("cannot save the sessions that are down; other nodes withdraw this node's routes briefly at the next agent restart", "error", err)
	}
	p.apply()
}
