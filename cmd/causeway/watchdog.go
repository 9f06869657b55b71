package main

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/bgp/watchdog"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// newWatchdog makes what watches the paths to BGP peers. The speaker is asked when it runs.
func (a *agent) newWatchdog() *watchdog.Watchdog {
	return watchdog.New(watchdog.Config{
		Log: a.log, Socket: filepath.Join(a.o.runDir, control.FolderName, control.SocketName),
		Established: func() map[netip.Addr]time.Time { return a.bgp.Established() },
		Reset:       func(ctx context.Context, peer netip.Addr, reason string) error { return a.bgp.Lost(ctx, peer, reason) }, Avoid: a.routes.Avoid,
	})
}

// watch tells whose paths shall be watched.
func (a *agent) watch(s *bgp.Speaker, snap *model.Snapshot) {
	watched := map[netip.Addr]bool{}
	for i := range s.Peers {
		if s.Peers[i].Detection != model.DetectNone {
			watched[s.Peers[i].Addr] = true
		}
	}
	a.mu.Lock()
	a.watched = watched
	a.mu.Unlock()
	var unread error
	watches := bgp.Watches(s, snap.BFD, func(peer, local netip.Addr) string {
		link, err := a.links.On(peer, local)
		unread = errors.Join(unread, err)
		return link
	})
	// The peer is told of a session's end, and may end BGP for it. So none ends for want of knowledge.
	if unread == nil {
		a.watchdog.Set(watches, snap.BGP.Unknown)
	}
}

// pathStatus adds to the peers what BFD says of the paths to them.
func (a *agent) pathStatus(peers []status.Peer) {
	a.mu.Lock()
	watched := a.watched
	a.mu.Unlock()
	sessions, trouble := a.watchdog.Sessions(), a.watchdog.Trouble()
	for i := range peers {
		p := &peers[i]
		if !watched[p.Address] {
			continue
		}
		s, there := sessions[p.Address]
		switch {
		case trouble != nil:
			p.BFD = &status.BFD{Error: "`causeway bfd` does not run"}
		case !there:
			p.BFD = &status.BFD{Error: "no session: no link has both the peer's subnet and the address that BGP starts from"}
		default:
			p.BFD = &status.BFD{
				State: s.State.String(), Since: s.Since, Peer: s.PeerState.String(), Interval: s.Interval, Detection: s.Detection,
				Multihop: s.Link == "" || s.MultihopPort, Losses: s.Losses, Error: s.Error,
			}
			if s.Losses > 0 {
				p.BFD.LostAt, p.BFD.Reason = s.Loss.At, s.Loss.String()
			}
		}
	}
}
