package intent

import (
	"context"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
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
	d.path, d.since = path, map[netip.Addr]time.Time{}
	data, _ := os.ReadFile(path) // none after a boot
	for s := range strings.FieldsSeq(string(data)) {
		if a, err := netip.ParseAddr(s); err == nil {
			d.routers = append(d.routers, a)
		}
	}
}

func (d *downSessions) save() error {
	var text strings.Builder
	for _, a := range d.routers {
		text.WriteString(a.String() + "\n")
	}
	return os.WriteFile(d.path, []byte(text.String()), 0o600)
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

// WatchSessions marks this node's routes while a session with a router on its subnet is down, until ctx is cancelled.
// established returns the peers whose sessions are up.
func (i *Intent) WatchSessions(ctx context.Context, established func() map[netip.Addr]time.Time) error {
	tick := time.NewTicker(sessionPoll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			i.checkSessions(established, time.Now())
		}
	}
}

func (i *Intent) checkSessions(established func() map[netip.Addr]time.Time, now time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.speaker == nil {
		return
	}
	var up map[netip.Addr]time.Time
	routers := i.speaker.SubnetRouters()
	if len(routers) > 0 {
		up = established()
	}
	if !i.down.update(routers, up, now) {
		return
	}
	i.cfg.Log.Info("the set of routers to which other nodes re-advertise this node's routes changed", "sessionsDown", i.down.routers)
	if err := i.down.save(); err != nil {
		i.cfg.Log.Warn("cannot save the sessions that are down; other nodes withdraw this node's routes briefly at the next agent restart", "error", err)
	}
	i.apply()
}
