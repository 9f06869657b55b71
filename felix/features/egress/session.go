package egress

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
)

// session is the state that exists while egress addresses are enabled. It belongs to the loop.
type session struct {
	*Egress
	stacks  []*stack
	flows   *flows
	routing *rtnl.Conn
	watcher drift.Watcher
	cancel  func()
	running sync.WaitGroup

	snap       *model.Snapshot // the source of views
	views      [2]*view
	links      links
	linkConfig [2]int                          // the port and the MTU of links; zero after a failure
	holds      map[netip.Addr]model.EgressHold // as passed to Agent.SetEgress; nil before the first call
	published  string                          // the last claim of ports; empty while the previous agent's applies
}

// startSession starts the goroutines of a session. It must be called in the node's network namespace.
func startSession(ctx context.Context, e *Egress) (*session, error) {
	s := &session{Egress: e, flows: newFlows(&e.cfg, e.staleFlows)}
	for _, f := range families {
		if f == ipv4 || external.HasIPv6(e.cfg.Sysctls()) {
			s.stacks = append(s.stacks, newStack(f, e.cfg.Node, e.cfg.Log, e.loop.Poke))
		}
	}
	var err error
	if s.routing, err = rtnl.Open(); err != nil {
		return nil, err
	}
	s.watcher = drift.Watcher{Log: e.cfg.Log, Kinds: watched, Concerns: s.concerns, Repair: e.loop.PokeResync}
	if err := s.watcher.Start(); err != nil {
		s.routing.Close()
		return nil, err
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.running.Go(func() { _ = s.flows.loop.Run(ctx) }) // it returns nil
	s.running.Go(func() { (&monitor{session: s}).run(ctx) })
	return s, nil
}

func (s *session) stop() {
	s.cancel()
	for _, st := range s.stacks {
		st.prober.stop()
		st.table.Close()
	}
	s.watcher.Stop()
	s.routing.Close()
	s.running.Wait()
}

// pass brings the kernel to the input.
func (s *session) pass(ctx context.Context, in settings, resync bool) report {
	if s.snap != in.snap {
		for _, f := range families {
			s.views[f] = newView(in.snap, in.addresses, s.cfg.Node, f)
		}
		s.snap = in.snap
	}
	reread, linksErr := s.updateLinks(in, resync)
	reread = reread || slices.ContainsFunc(s.stacks, func(st *stack) bool { return !st.current || st.table.Stale() })
	for _, st := range s.stacks {
		if !reread {
			break
		} else if err := st.read(s.routing); err != nil {
			return failed(err)
		}
	}
	for _, st := range s.stacks {
		st.bridgeUpgrade(s.views[st.family])
		st.replan = st.checkFeatures(s.views[st.family], &s.cfg, reread)
	}
	clientsKnown := s.plan(in, reread)
	s.advertise(in, s.advertised) // withdraws addresses before their translation is removed

	r, errs := report{views: s.views, addresses: map[netip.Addr]addressReport{}}, []error{linksErr}
	var complete, unroutable [2]bool
	for _, st := range s.stacks {
		w := st.write(ctx, s.routing, &s.cfg)
		if len(st.holds) > 0 && w.tableErr == nil && (reread || len(s.holds) == 0) {
			errs = append(errs, relaxConntrack(s.cfg.Sysctls()), s.links.prepareRelay())
		}
		if w.reselected {
			s.cfg.Agent.FlushOffload()
		}
		s.flows.emptyZones(st.family, st.handedOver())
		s.flows.schedule(st.family, st.moved(), st.releaseSlots(), w.reselected || w.aliasRemoved)
		r.faults[st.family], r.limited = failure{w.tableErr, w.guardsOnly}, errors.Join(r.limited, st.limitation())
		complete[st.family], unroutable[st.family] = st.current && clientsKnown, errors.Is(w.routingErr, unix.EOPNOTSUPP)
		errs = append(errs, w.tableErr, w.routingErr, st.prober.listen(ctx, st.addr))
	}
	s.advertise(in, func(st *stack, h model.EgressHold) bool {
		return linksErr == nil && !unroutable[st.family] && st.translates(h) && (complete[st.family] || s.advertised(st, h))
	})
	s.addReports(&r)
	if r.faults == [2]failure{} && in.addressesKnown {
		r.ports = &s.views[ipv4].claims.usable
	}
	r.err = errors.Join(append(errs, s.claim(in, resync))...)
	return r
}

// updateLinks reports whether the links may have lost routes and neighbour entries.
func (s *session) updateLinks(in settings, resync bool) (changed bool, err error) {
	config := [2]int{in.snap.Felix.Egress.Defaulted().Port, tunnelMTU(in.snap, s.cfg.Node, in.uplink)}
	if !resync && config == s.linkConfig {
		return false, nil
	}
	s.linkConfig = config
	if s.links, err = ensureLinks(s.cfg.Sysctls(), config[0], config[1]); err != nil {
		s.linkConfig = [2]int{}
	}
	s.routing.Links = s.links.index
	return true, err
}

// plan plans the changes of pods and clients, and reports whether all clients are known.
func (s *session) plan(in settings, reread bool) (clientsKnown bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.stacks {
		st.plan(&s.in, s.views[st.family], basis{s.links.mtu, in.addressesKnown, s.in.podsKnown, s.in.clientsKnown}, reread)
	}
	s.in.clearChanges()
	return s.in.clientsKnown
}

// advertised reports whether this agent advertises an address, or continues the previous agent's advertisement.
func (s *session) advertised(st *stack, h model.EgressHold) bool {
	_, ok := s.holds[h.Addr]
	return ok || s.holds == nil && st.translates(h)
}

// advertise passes the held addresses that are ready to Agent.SetEgress. While addresses may be missing from the snapshot,
// the previous agent's advertisements stay as they are (I4).
func (s *session) advertise(in settings, ready func(*stack, model.EgressHold) bool) {
	holds, inherited := map[netip.Addr]model.EgressHold{}, false
	for _, st := range s.stacks {
		for _, h := range st.holds {
			if ready(st, h) {
				holds[h.Addr] = h
			}
		}
		st.prober.setHolding(holds)
		inherited = inherited || st.ledger.keeps(activeTable.key())
	}
	if s.holds == nil && inherited && !in.addressesKnown || s.holds != nil && maps.Equal(holds, s.holds) {
		return
	}
	s.holds = holds
	s.cfg.Agent.SetEgress(slices.SortedFunc(maps.Values(holds), func(a, b model.EgressHold) int { return a.Addr.Compare(b.Addr) }))
}

// addReports adds the state of each address, and logs the changes of holders.
func (s *session) addReports(r *report) {
	s.mu.Lock()
	previous := s.report.addresses
	s.mu.Unlock()
	for _, st := range s.stacks {
		r.exhausted = r.exhausted || st.slots.exhausted
		for addr, o := range st.outcomes {
			hold := model.EgressHold{Addr: addr}
			a := addressReport{slot: st.slots.of[addr], via: st.viaInKernel(addr), active: o.active, changes: o.changes, held: s.advertised(st, hold)}
			if r.addresses[addr] = a; a.active != previous[addr].active || a.via != previous[addr].via {
				s.cfg.Log.Info("holder of an egress address changed", "address", addr, "active", a.active, "via", a.via)
			}
		}
	}
}
