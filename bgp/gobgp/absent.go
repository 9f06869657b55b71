package gobgp

import (
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/process/rundir"
)

// After a restart the node defers End-of-RIB until the peers whose routes it may re-advertise have reconnected. Until
// then its own routes are stale at the other peers, which delete them if the node restarts again (RFC 4724,
// section 4.2). To keep that period short, the node does not wait for absent peers. A peer is absent if the node had
// neither a session with it nor stale routes from it before the restart.

// absentPeers is a set of peer addresses.
type absentPeers map[netip.Addr]bool

// loadAbsent reads the set that the previous agent saved. If the file is missing, no peer counts as absent.
func loadAbsent(path string) (absentPeers, error) {
	out := absentPeers{}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return out, nil
	}
	for line := range strings.Lines(string(data)) {
		text, whole := strings.CutSuffix(line, "\n")
		if a, err := netip.ParseAddr(text); err == nil && whole {
			out[a] = true
		}
	}
	return out, err
}

// save replaces the file. It removes the old file first, so that a failed write cannot leave a peer marked as absent.
func (s absentPeers) save(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(s) == 0 {
		return nil
	}
	return rundir.SaveList(path, sortedAddrs(s))
}

// recordAbsent recomputes the set of absent peers and saves it for the next speaker process and the next agent.
func (l *life) recordAbsent(now time.Time) {
	absent := absentPeers{}
	for a := range l.peers {
		s := l.sessionOf(a)
		expected := l.choreo.restarting && !l.choreo.synced && !l.r.absent[a]
		if !expected && !s.up() && !now.Before(s.staleUntil) {
			absent[a] = true
		}
	}
	if maps.Equal(absent, l.r.absent) {
		return
	}
	l.r.absent = absent
	if path := l.r.cfg.AbsentFile; path != "" {
		if err := absent.save(path); err != nil {
			l.log.Warn("cannot save the list of absent peers; the next agent waits for all peers", "error", err)
		}
	}
}

// expectedSettled reports whether all peers have sent their routes, except absent peers that are still not connected.
func (l *life) expectedSettled(now time.Time) bool {
	for a := range l.peers {
		s := l.sessionOf(a)
		if (!l.r.absent[a] || s.connected()) && !l.peerSettled(a, now) {
			return false
		}
	}
	return true
}
