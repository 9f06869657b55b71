package gobgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc/status"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
)

// apply brings the speaker to the desired state: StartBgp, policies, own paths, peers. It adds
// before it deletes, and one bad object does not block the others.
func (l *life) apply(ctx context.Context, resync bool) error {
	want := l.r.desired()
	switch {
	case want == nil:
		l.finish(outcome{end: endUnwanted})
		return nil
	case !l.reaches(want):
		l.log.Info("a peer uses a new TCP port; restarting the speaker so that its sandbox allows that port")
		l.finish(outcome{end: endGlobal})
		return nil
	case l.choreo.global == nil:
		if err := l.startBGP(ctx, want); err != nil {
			// What it has opened half-way cannot be closed again: begin anew.
			l.finish(outcome{endFailed, err})
			return nil
		}
	case !want.SameGlobal(l.choreo.global):
		l.identityChanged = want.ASN != l.choreo.global.ASN || want.RouterID != l.choreo.global.RouterID
		l.finish(outcome{end: endGlobal})
		return nil
	case resync:
		if err := l.observe(ctx); errors.Is(err, errStopped) {
			l.finish(outcome{endFailed, err})
			return nil
		} else if err != nil {
			return l.excused(ctx, err)
		}
	}
	var errs []error
	errs = append(errs, l.applyPolicy(ctx, want), l.enforceMaxPrefix(ctx, time.Now()))
	errs = append(errs, l.dropOnCarrierLoss(ctx, want), l.dropOnHoldTimer(ctx), l.hasten(ctx, time.Now()))
	if errs[0] == nil {
		// Without its policy a peer could become a transit: sessions wait for that.
		l.choreo.want = want
		errs = append(errs, l.advertise(ctx, want), l.advertiseEarly(ctx), l.applyPeers(ctx, want))
	} else {
		// A failing policy must not hold back withdrawals. Its error repeats this pass.
		_, err := l.observeDeferral(ctx)
		errs = append(errs, err)
	}
	if len(l.deferredSessions()) == 0 {
		errs = append(errs, l.withdraw(ctx, want))
	}
	err := errors.Join(errs...)
	l.r.mu.Lock()
	l.r.err = err
	l.r.mu.Unlock()
	l.recordShutdownProgress(want, time.Now())
	return l.excused(ctx, err)
}

// reaches reports whether the process may connect to the ports of all peers.
func (l *life) reaches(want *bgp.Speaker) bool {
	x, held := l.inst.(interface{ Reaches(port uint16) bool })
	return !held || !slices.ContainsFunc(want.Ports(), func(p uint16) bool { return !x.Reaches(p) })
}

// excused drops the errors of calls to a speaker that is dead: the death is reported itself.
func (l *life) excused(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case <-l.inst.Died():
		return nil
	case <-time.After(100 * time.Millisecond):
		return err
	}
}

// stream is a server-side stream of the GoBGP API.
type stream[T any] interface{ Recv() (T, error) }

// list reads a stream to its end.
func list[T any](s stream[T], err error, f func(T)) error {
	for err == nil {
		var x T
		if x, err = s.Recv(); err == nil {
			f(x)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (l *life) startBGP(ctx context.Context, s *bgp.Speaker) error {
	listen := make([]string, 0, len(s.ListenAddrs)+1)
	for _, a := range s.ListenAddrs {
		listen = append(listen, a.String())
	}
	if gate := gateListener(s); !slices.Contains(s.ListenAddrs, unspecified(gate)) {
		listen = append(listen, gate.String())
	}
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	device := ""
	if child.CanListen() {
		device = child.Loopback
	}
	_, err := l.client.StartBgp(ctx, &api.StartBgpRequest{Global: &api.Global{
		Asn:              s.ASN,
		RouterId:         s.RouterID.String(),
		ListenPort:       int32(s.ListenPort),
		ListenAddresses:  listen,
		UseMultiplePaths: true,
		BindToDevice:     device,
	}})
	if err != nil {
		remedy := ""
		if strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
			remedy = "; another process on this host uses the port: change listenPort in the BGPConfiguration, or set bindMode NodeIP if that process listens on a different address"
		}
		return fmt.Errorf("StartBgp: AS %d, router ID %s, port %d on %v: %w%s", s.ASN, s.RouterID, s.ListenPort, listen, err, remedy)
	}
	l.choreo.global = s
	l.choreo.listeners = listenGuard{enabled: device != "", since: time.Now(), leftIdle: map[netip.Addr]bool{}}
	return nil
}

// observe reads what the speaker really does, so that what someone else changed is mended.
func (l *life) observe(ctx context.Context) error {
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	g, err := l.client.GetBgp(ctx, &api.GetBgpRequest{})
	if err != nil {
		return fmt.Errorf("GetBgp: %w", err)
	}
	if g.Global.GetAsn() != l.choreo.global.ASN || g.Global.GetRouterId() != l.choreo.global.RouterID.String() {
		return errStopped
	}
	return errors.Join(l.observePeers(ctx), l.observePolicy(ctx), l.observePaths(ctx))
}

// observePeers forgets of the applied peers those that the speaker does not have as they were
// applied, and removes those that nobody asked for.
func (l *life) observePeers(ctx context.Context) error {
	found := map[netip.Addr]bool{}
	var errs []error
	var foreign []*api.Peer
	s, err := l.client.ListPeer(ctx, &api.ListPeerRequest{})
	err = list(s, err, func(x *api.ListPeerResponse) {
		a, err := netip.ParseAddr(x.Peer.GetState().GetNeighborAddress())
		if err != nil {
			return
		}
		a = a.Unmap()
		found[a] = true
		p, ok := l.peers[a]
		switch {
		case ok && (asApplied(p, x.Peer) || overMaxPrefix(x.Peer)):
		case l.choreo.gate != nil && a == l.choreo.gate.addr:
		default:
			foreign = append(foreign, x.Peer)
		}
	})
	if err != nil {
		return fmt.Errorf("ListPeer: %w", err)
	}
	for _, p := range foreign {
		a := p.State.NeighborAddress
		l.log.Warn("peer was changed or added outside the agent; reverting the change", "peer", a)
		errs = append(errs, l.deletePeer(ctx, a))
		if b, err := netip.ParseAddr(a); err == nil {
			delete(l.peers, b.Unmap())
		}
	}
	for a := range l.peers {
		if !found[a] {
			delete(l.peers, a)
		}
	}
	return errors.Join(errs...)
}

// applyPeers removes what is not wanted, adds what is, and replaces what changed, in turns where
// sessions stand in for each other (stagger.go). Only those sessions bounce.
func (l *life) applyPeers(ctx context.Context, want *bgp.Speaker) error {
	now := time.Now()
	wanted := make(map[netip.Addr]bgp.Peer, len(want.Peers))
	for _, p := range want.Peers {
		wanted[p.Addr] = p
	}
	var errs []error
	var out, waiting []netip.Addr
	err := l.learnCapabilities(ctx)
	errs = append(errs, err)
	var expiry time.Time // of stale routes
	for _, a := range sortedAddrs(l.peers) {
		have := l.peers[a]
		p, ok := wanted[a]
		stale, next := l.keepsStale(a, now)
		expiry = earliest(expiry, next)
		switch {
		case stale:
			l.log.Info("peer reconnected without graceful restart or End-of-RIB; resetting the session to remove its stale routes", "peer", a.String())
			out = append(out, a)
		case ok && sameSession(have, p):
			l.peers[a] = p
		case ok && l.inTurn(have, p):
			waiting = append(waiting, a)
		default:
			out = append(out, a)
		}
	}
	due, turn := l.turns(waiting, now)
	for _, a := range append(out, due...) {
		_, ok := wanted[a]
		if err := l.deletePeer(ctx, a.String()); err != nil {
			errs = append(errs, fmt.Errorf("peer %s: delete: %w", a, err))
			delete(l.replacing, a)
			continue
		}
		delete(l.peers, a)
		l.forgetSession(a)
		l.log.Info("peer removed", "peer", a.String(), "replaced", ok)
	}
	add, next := l.choreograph(ctx, now, want)
	failures := map[netip.Addr]error{}
	for a, err := range l.failures {
		if _, there := l.peers[a]; !there && wanted[a].Addr == a {
			failures[a] = err
		}
	}
	again := false // what follows is decided in another round
	for _, p := range add {
		if err := l.addPeer(ctx, p, now); err != nil {
			again = again || failures[p.Addr] == nil
			failures[p.Addr] = err
			continue
		}
		again = true
		l.choreo.added = now
		delete(failures, p.Addr)
	}
	for _, a := range sortedAddrs(failures) {
		errs = append(errs, fmt.Errorf("peer %s: %w", a, failures[a]))
	}
	l.mu.Lock()
	l.failures = failures
	l.mu.Unlock()
	l.recordAbsent(now)
	open, err := l.openListeners(ctx, now)
	errs = append(errs, err)
	poll, err := l.observeDeferral(ctx)
	errs = append(errs, err)
	for _, t := range []time.Time{open, turn, expiry, poll} {
		next = earliest(next, t)
	}
	if again {
		l.r.changed()
		next = now
	}
	if !next.IsZero() {
		l.wake.Reset(max(time.Until(next), time.Millisecond))
	}
	return errors.Join(errs...)
}

func (l *life) forgetSession(a netip.Addr) {
	l.mu.Lock()
	delete(l.sessions, a)
	l.mu.Unlock()
}

func (l *life) addPeer(ctx context.Context, p bgp.Peer, now time.Time) error {
	if link := p.Addr.Zone(); link != "" {
		if _, err := net.InterfaceByName(link); err != nil { // GoBGP would try for ever, and never say why
			return fmt.Errorf("%s: no such network interface", link)
		}
	}
	l.r.mu.Lock()
	restarting := l.r.restartingFor(p, now)
	l.r.suspects.admit(p.Addr, now)
	l.r.mu.Unlock()
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := l.client.AddPeer(ctx, &api.AddPeerRequest{Peer: apiPeer(p, restarting)}); err != nil {
		return fmt.Errorf("rejected by the speaker: %s", status.Convert(err).Message())
	}
	l.mu.Lock()
	if l.gateAddr == p.Addr {
		l.gateAddr = netip.Addr{} // the gate is gone, or this one would have been refused
	}
	l.mu.Unlock()
	l.peers[p.Addr] = p
	l.returning[p.Addr] = restarting
	l.log.Info("peer added", "peer", p.Addr.String(), "asn", p.ASN, "resource", p.Resource, "restarting", restarting)
	return nil
}

// deletePeer removes a peer. The speaker also removes its TCP MD5 key from the listeners (erratum/md5.go).
func (l *life) deletePeer(ctx context.Context, addr string) error {
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := l.client.DeletePeer(ctx, &api.DeletePeerRequest{Address: addr}); err != nil {
		return fmt.Errorf("DeletePeer: %w", err)
	}
	return nil
}

// advertise adds the wanted own paths that are missing or differ.
func (l *life) advertise(ctx context.Context, want *bgp.Speaker) error {
	return l.tell(ctx, want, false)
}

// withdraw deletes the own paths that are not wanted any more.
func (l *life) withdraw(ctx context.Context, want *bgp.Speaker) error {
	return l.tell(ctx, want, true)
}

// tell tells the speaker which own paths are gone, or which are new or others.
func (l *life) tell(ctx context.Context, want *bgp.Speaker, gone bool) error {
	changes := slices.DeleteFunc(bgp.Changes(l.adverts, want.Adverts), func(c bgp.Change) bool { return c.Gone != gone })
	if len(changes) == 0 {
		return nil
	}
	var errs []error
	// One that is refused ends the call, and must not block the others.
	if len(changes) == 1 || l.tellPaths(ctx, changes) != nil {
		changes = slices.DeleteFunc(changes, func(c bgp.Change) bool {
			err := l.tellPaths(ctx, []bgp.Change{c})
			if err != nil {
				errs = append(errs, fmt.Errorf("local route %s: %w", c.Prefix, err))
			}
			return err != nil
		})
	}
	l.adverts = bgp.Apply(l.adverts, changes)
	return errors.Join(errs...)
}

// tellPaths makes all changes with one call, since thousands of Services can come and go at once.
func (l *life) tellPaths(ctx context.Context, changes []bgp.Change) error {
	ctx, cancel := l.stalls.withTimeout(ctx, callTimeout)
	defer cancel()
	s, err := l.client.AddPathStream(ctx)
	if err != nil {
		return fmt.Errorf("AddPathStream: %w", err)
	}
	for _, c := range changes {
		path, err := localPath(c.Advert)
		if err != nil {
			return err
		}
		if err := addWeight(path, c.Weight, l.choreo.global.ASN); err != nil {
			return err
		}
		path.IsWithdraw = c.Gone
		if s.Send(&api.AddPathStreamRequest{TableType: api.TableType_GLOBAL, Paths: []*api.Path{path}}) != nil {
			break // the answer says why
		}
	}
	if _, err := s.CloseAndRecv(); err != nil {
		return fmt.Errorf("AddPathStream: %w", err)
	}
	return nil
}

// observePaths forgets of the applied adverts those that the speaker does not have as they were
// applied, and deletes own paths that nobody asked for. Only our own prefixes are looked up:
// the whole table can be large. Foreign own paths show themselves in the events.
func (l *life) observePaths(ctx context.Context) error {
	have := map[netip.Prefix]bgp.Advert{}
	for _, v6 := range []bool{false, true} {
		var lookups []*api.TableLookupPrefix
		for _, a := range l.adverts {
			if p := a.Prefix; p.Addr().Is6() == v6 {
				lookups = append(lookups, &api.TableLookupPrefix{Prefix: p.String()})
			}
		}
		if len(lookups) == 0 {
			continue
		}
		s, err := l.client.ListPath(ctx, &api.ListPathRequest{TableType: api.TableType_GLOBAL, Family: familyOf(v6), Prefixes: lookups})
		err = list(s, err, func(x *api.ListPathResponse) {
			for _, path := range x.Destination.GetPaths() {
				if p, ok := prefixOf(path); ok && isLocal(path) {
					have[p] = advertOf(p, path)
				}
			}
		})
		if err != nil {
			return fmt.Errorf("ListPath: %w", err)
		}
	}
	l.adverts = slices.DeleteFunc(l.adverts, func(a bgp.Advert) bool {
		h, ok := have[a.Prefix]
		drifted := !ok || !h.Equal(a)
		if drifted {
			l.log.Warn("local route was changed or deleted outside the agent; restoring it", "prefix", a.Prefix.String())
		}
		return drifted
	})
	var errs []error
	l.mu.Lock()
	locals := slices.Collect(maps.Keys(l.locals))
	l.mu.Unlock()
	for _, p := range locals {
		if _, ours := bgp.FindAdvert(l.adverts, p); !ours && !have[p].Prefix.IsValid() {
			l.log.Warn("route was added to the speaker outside the agent; deleting it", "prefix", p.String())
			if err := l.tellPaths(ctx, []bgp.Change{{Advert: bgp.Advert{Prefix: p}, Gone: true}}); err != nil {
				errs = append(errs, fmt.Errorf("path %s: %w", p, err))
			}
		}
	}
	return errors.Join(errs...)
}
