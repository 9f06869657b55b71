package gobgp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
)

// stage is how far the return of the peers has come in one life.
type stage uint8

const (
	stageBegin  stage = iota // nobody was added
	stageFirst               // all but suspects, behind the gate or one by one
	stageSettle              // our End-of-RIB is on its way to them
	stageLast                // suspects, one by one
	stageDone                // peers come and go as configured
)

// choreography is the loop's memory of a life's beginning.
type choreography struct {
	global    *bgp.Speaker // what StartBgp was called with; nil: not yet
	want      *bgp.Speaker // what is being applied
	stage     stage
	since     time.Time // of the stage
	gate      *gate     // nil: none
	listeners listenGuard
	single    bool // peers return one by one: there is no gate
	turn      netip.Addr
	turnAt    time.Time // when the peer whose turn it is was added
	added     time.Time // when the last peer was
	synced    bool
	// restarting: some peer still kept our routes when this life began.
	restarting bool
}

// abandon lets go of what outlives no life.
func (c *choreography) abandon() {
	if c.gate != nil {
		c.gate.close()
		c.gate = nil
	}
}

func (c *choreography) enter(s stage, now time.Time) { c.stage, c.since = s, now }

// choreograph decides which of the wanted peers that are not there yet may be added now, and
// when to look again (zero: when something happens).
//
// First return, all together behind the gate, the peers that are no suspects; then, when they
// have told everything and been told everything, each suspect alone. A peer that is held back
// is not added at all. Nobody waits for one that the speaker refuses: it is tried again with
// every round.
func (l *life) choreograph(ctx context.Context, now time.Time, want *bgp.Speaker) (add []bgp.Peer, next time.Time) {
	var first, last, refused []bgp.Peer // missing and free
	restarting := false
	l.r.mu.Lock()
	l.r.suspects.forget(now)
	l.r.suspects.pardon(func(a netip.Addr) bool {
		return slices.ContainsFunc(want.Peers, func(p bgp.Peer) bool { return p.Addr == a })
	})
	l.releaseLastPeers(want, now)
	for _, p := range want.Peers {
		l.r.suspects.limitChanged(p.Addr, p.MaxPrefixes)
		restarting = restarting || l.r.restartingFor(p, now)
		if _, there := l.peers[p.Addr]; there {
			continue
		}
		if _, _, held := l.r.suspects.held(p.Addr, now); held {
			continue
		}
		switch {
		case l.failures[p.Addr] != nil:
			refused = append(refused, p)
		case l.r.suspects.last(p.Addr, now):
			last = append(last, p)
		default:
			first = append(first, p)
		}
	}
	free := l.r.suspects.next(now)
	l.r.mu.Unlock()

	add, next = l.advance(ctx, now, want, restarting, first, last)
	if c := &l.choreo; !c.single || c.stage == stageDone {
		add = append(add, refused...)
	}
	return add, earliest(next, free)
}

// advance goes through the stages as far as the missing peers allow.
func (l *life) advance(ctx context.Context, now time.Time, want *bgp.Speaker, restarting bool, first, last []bgp.Peer) (add []bgp.Peer, next time.Time) {
	c := &l.choreo
	if c.stage == stageBegin {
		c.enter(stageFirst, now)
		c.restarting = restarting
		l.setDeferring(restarting)
		if restarting && len(first) > 1 {
			if err := l.openGate(ctx, want); err != nil {
				l.log.Warn("cannot defer End-of-RIB for all peers (no restart gate); adding peers one at a time", "reason", err)
				c.single = true
			}
		}
	}
	for {
		switch c.stage {
		case stageFirst:
			if !c.single || !now.Before(l.stalls.deadline(c.since, l.r.pace.window)) {
				if len(first) > 0 {
					return first, time.Time{}
				}
				if wait := l.stalls.deadline(c.since, l.r.pace.gate); !c.single && !l.expectedSettled(now) && now.Before(wait) && c.restarting {
					return nil, earliest(wait, l.silence())
				}
			} else if p, wait := l.oneByOne(first, now); p != nil || !wait.IsZero() {
				return p, wait
			}
			if err := l.closeGate(ctx, now); err != nil {
				l.log.Warn("cannot release the deferred End-of-RIB (restart gate); each peer receives routes when its own deferral ends", "reason", err)
			}
			l.setDeferring(false)
			c.enter(stageSettle, time.Now())
		case stageSettle:
			if wait := l.stalls.deadline(c.since, l.r.pace.settle); len(last) > 0 && now.Before(wait) {
				return nil, wait
			}
			c.enter(stageLast, now)
			c.turn = netip.Addr{}
		case stageLast:
			if p, wait := l.oneByOne(last, now); p != nil || !wait.IsZero() {
				return p, wait
			}
			c.enter(stageDone, now)
		case stageDone:
			add = append(first, last...)
			if c.synced {
				return add, time.Time{}
			}
			wait := l.stalls.deadline(l.started, l.r.pace.window)
			if t := l.stalls.deadline(c.added, l.r.pace.turn); c.single && t.After(wait) {
				wait = t
			}
			if len(add) > 0 || !l.settled(now) && now.Before(wait) {
				return add, earliest(wait, l.silence())
			}
			c.synced = true
			l.syncNow <- struct{}{}
			return nil, time.Time{}
		}
	}
}

// oneByOne returns the next of the missing peers, when the one before it has settled or had its
// time; until then, when to look again. It returns nothing when all are through.
func (l *life) oneByOne(missing []bgp.Peer, now time.Time) ([]bgp.Peer, time.Time) {
	c := &l.choreo
	if wait := l.stalls.deadline(c.turnAt, l.r.pace.turn); c.turn.IsValid() && l.failures[c.turn] == nil && now.Before(wait) && !l.peerSettled(c.turn, now) {
		return nil, earliest(wait, l.silence())
	}
	if len(missing) == 0 {
		return nil, time.Time{}
	}
	c.turn, c.turnAt = missing[0].Addr, now
	return missing[:1], time.Time{}
}

// openGate adds the gate to the speaker and takes its place.
func (l *life) openGate(ctx context.Context, want *bgp.Speaker) error {
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	listener := gateListener(want)
	addr, err := gateAddr(listener, want.Peers)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.gateAddr = addr
	l.mu.Unlock()
	if _, err := l.client.AddPeer(ctx, &api.AddPeerRequest{Peer: gatePeer(addr, want.ASN)}); err != nil {
		return fmt.Errorf("AddPeer %s: %w", addr, err)
	}
	g, err := openGate(ctx, l.r.dial, addr, netip.AddrPortFrom(listener, want.ListenPort), want.ASN, want.RouterID)
	if err != nil {
		_ = l.deletePeer(ctx, addr.String())
		return err
	}
	l.choreo.gate = g
	return nil
}

// closeGate releases the peers that are back, and removes the gate. Those that are not back are
// added anew with their restart bits, which the release has cleared.
func (l *life) closeGate(ctx context.Context, now time.Time) error {
	g := l.choreo.gate
	if g == nil {
		return nil
	}
	var missing []bgp.Peer
	up := l.established()
	for _, a := range sortedAddrs(l.peers) {
		if _, ok := up[a]; !ok {
			missing = append(missing, l.peers[a])
		}
	}
	if len(missing) > 0 {
		l.restrictListeners(ctx, now)
	}
	for _, p := range missing {
		switch err := l.deletePeer(erratum.IfDown(ctx, p.Addr.String()), p.Addr.String()); {
		case err == nil:
			delete(l.peers, p.Addr)
		case !erratum.IsUp(err): // a peer that is up has received the restart bits
			l.log.Error("cannot delete peer", "peer", p.Addr.String(), "error", err)
		}
	}
	wait, cancel := l.stalls.withTimeout(ctx, releaseTime)
	err := g.release(wait)
	cancel()
	if derr := l.deletePeer(ctx, g.addr.String()); derr != nil && err == nil {
		err = derr
	}
	l.choreo.abandon()
	for _, p := range missing {
		if _, there := l.peers[p.Addr]; !there {
			if aerr := l.addPeer(ctx, p, now); aerr != nil {
				l.log.Error("cannot add peer again", "peer", p.Addr.String(), "error", aerr)
			}
		}
	}
	return err
}

// passesOn reports whether routes of another peer are passed on to p.
func (l *life) passesOn(p bgp.Peer) bool {
	for _, q := range l.choreo.want.Peers {
		switch {
		case q.Addr == p.Addr || q.Addr.Is4() != p.Addr.Is4() && q.Addr.Zone() == "" && p.Addr.Zone() == "":
		case !p.IBGP() && q.IBGP(), p.IBGP() && !q.IBGP():
			return true
		case p.IBGP() && q.IBGP() && (p.RRClient || q.RRClient):
			return true
		case filtersAllowTransit(l.choreo.want, p):
			return true
		}
	}
	return false
}

// settled reports whether every peer that was added has told all its routes.
func (l *life) settled(now time.Time) bool {
	for a := range l.peers {
		if !l.peerSettled(a, now) {
			return false
		}
	}
	return true
}

func (l *life) peerSettled(a netip.Addr, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[a]
	if !s.up() {
		return false
	}
	return s.eor() || s.graceful == unable && !now.Before(l.stalls.deadline(s.since, silentTime))
}

// silence returns when the next peer that sends no End-of-RIB counts as settled.
func (l *life) silence() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	var t time.Time
	for _, s := range l.sessions {
		if at := l.stalls.deadline(s.since, silentTime); s.up() && !s.eor() && s.graceful == unable && at.After(time.Now()) {
			t = earliest(t, at)
		}
	}
	return t
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// keepsStale reports whether the peer is back from a restart and will not say what of its earlier
// routes is gone: it does not know graceful restart any more, or its End-of-RIB does not come. Its
// stale routes must go then (RFC 4724, section 4.2), which GoBGP has only a new session do. Until it
// can be told, next is when to look again.
func (l *life) keepsStale(a netip.Addr, now time.Time) (stale bool, next time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[a]
	if !s.up() || !s.stale || s.eor() {
		return false, time.Time{}
	}
	if next = l.stalls.deadline(s.since, l.r.pace.stale); s.graceful == unable || !now.Before(next) {
		return true, time.Time{}
	}
	return false, next
}

// learnCapabilities reads, for each new session, whether the peer will send End-of-RIB, and for which families.
func (l *life) learnCapabilities(ctx context.Context) error {
	var ask []netip.Addr
	l.mu.Lock()
	for a, s := range l.sessions {
		if _, ours := l.peers[a]; ours && s.up() && s.graceful == unknown {
			ask = append(ask, a)
		}
	}
	l.mu.Unlock()
	for _, a := range ask {
		ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
		s, err := l.client.ListPeer(ctx, &api.ListPeerRequest{Address: a.String()})
		err = list(s, err, func(x *api.ListPeerResponse) {
			known := unable
			var offered familySet
			for _, c := range x.Peer.GetState().GetRemoteCap() {
				if is(c, "GracefulRestartCapability") {
					known = able
				}
				if m := new(api.MultiProtocolCapability); c.UnmarshalTo(m) == nil {
					offered |= setOf(m.Family)
				}
			}
			l.mu.Lock()
			if s := l.sessions[a]; s.up() {
				s.graceful, s.stale = known, x.Peer.GetGracefulRestart().GetPeerRestarting()
				s.restartTime = time.Duration(x.Peer.GetGracefulRestart().GetPeerRestartTime()) * time.Second
				s.families &= offered
				if x.Peer.GetState().GetSessionState() == api.PeerState_ESTABLISHED {
					s.notifications = erratum.SentNotifications(x.Peer)
				}
			}
			l.mu.Unlock()
		})
		cancel()
		if err != nil {
			return fmt.Errorf("ListPeer %s: %w", a, err)
		}
	}
	return nil
}
