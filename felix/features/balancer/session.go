package balancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// session has the sockets and the state of the time in which the node balances.
type session struct {
	cfg      Config
	services func(all bool) map[netip.Addr][]*model.Service
	routing  *rtnl.Conn
	watcher  drift.Watcher
	stacks   []*stack

	in     input        // of the last pass
	device netlink.Link // nil if it must be read, and its routes written
	link   tunnelLink
	// inherited is set while the rules of the previous agent stay, because the first probes are outstanding.
	inherited bool
}

// stack is the state of one family. The device receives both families, so each needs its guard.
type stack struct {
	*plan
	family family
	table  *owned.Reconciler
	groups *owned.Groups
	prober *prober
	timer  *time.Timer // for the end of the next window
}

func startSession(cfg Config, loop *reconcile.Loop, services func(bool) map[netip.Addr][]*model.Service) (*session, error) {
	routing, err := rtnl.Open()
	if err != nil {
		return nil, err
	}
	s := &session{cfg: cfg, services: services, routing: routing}
	s.inherited, _ = owned.Balancer[ipv4].Exists() // the first write reports the error
	for _, f := range []family{ipv4, ipv6} {
		if f == ipv6 && !external.HasIPv6(s.cfg.Sysctls()) {
			continue
		}
		table := owned.New(owned.Balancer[f], cfg.Log, loop.Poke)
		groups := owned.NewGroups(table)
		s.stacks = append(s.stacks, &stack{newPlan(groups.Set), f, table, groups, newProber(f, loop.Poke, s.sentPackets), time.AfterFunc(udpWindow, loop.Poke)})
	}
	kinds := drift.Link | drift.Address | drift.Sysctl | drift.Route | drift.Rule | drift.Neighbour | drift.Qdisc
	s.watcher = drift.Watcher{Log: cfg.Log, Kinds: kinds, Concerns: s.concerns, Repair: loop.PokeResync}
	return s, nil
}

// concerns reports whether a change needs a read of the kernel.
func (s *session) concerns(c drift.Change) bool {
	switch c.Kind {
	case drift.Route, drift.Rule:
		return s.routing.Damages(ipv4.scope(), c)
	case drift.Sysctl, drift.Qdisc:
		return c.Link != "" && !c.OfPod() && !strings.HasPrefix(c.Link, "bw"+model.WorkloadPrefix)
	}
	return c.Kind == drift.Lost || c.Link == model.BalancerDevice || c.Link == ipvsDevice
}

// stop closes the sockets. The kernel keeps its state.
func (s *session) stop() {
	s.watcher.Stop()
	s.routing.Close()
	for _, x := range s.stacks {
		x.timer.Stop()
		x.prober.close()
		x.table.Close()
	}
}

func (s *session) pass(ctx context.Context, in input, resync bool) error {
	port := in.snap.BGP.Balancer.Port
	reread := resync || s.device == nil || port != s.in.snap.BGP.Balancer.Port
	if reread {
		if err := s.readLinks(port); err != nil {
			return err
		}
	}
	now := s.cfg.now()
	changed := (reread || in != s.in) && s.setViews(in)
	for addr, services := range s.services(changed) {
		for _, x := range s.stacks {
			x.setAddress(addr, services, now)
		}
	}
	var errs []error
	for _, x := range s.stacks {
		x.expireMembers(now)
		errs = append(errs, x.readProbes(ctx))
	}
	probed := !s.hasMember(unknown, starting)
	wasUp := s.device.Attrs().Flags&net.FlagUp != 0
	s.inherited = s.inherited && wasUp && !probed
	if !s.inherited {
		errs = append(errs, s.writeRules(ctx, now, resync))
	}
	err := errors.Join(errs...)
	if wasUp || err == nil {
		err = errors.Join(err, s.connect(ctx, reread || changed))
	}
	switch {
	case err != nil:
		s.device = nil
		s.inherited = false
	case !probed:
		return errWaiting
	}
	return err
}

func (s *session) readLinks(port int) error {
	s.device = nil
	if err := s.watcher.Start(); err != nil {
		return err
	}
	device, err := ensureLink(s.cfg.Sysctls(), s.cfg.Node, port)
	if err != nil {
		return err
	}
	strict, err := strictLinks(s.cfg.Sysctls())
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	s.device = device
	s.link = tunnelLink{device.Attrs().Index, strict}
	s.routing.Links = map[string]int{model.BalancerDevice: s.link.index}
	return nil
}

// setViews reports whether a view has changed.
func (s *session) setViews(in input) (changed bool) {
	const defaultMTU = 1500
	s.in = in
	for _, x := range s.stacks {
		v := newView(in.snap, s.cfg.Node, cmp.Or(in.uplinkMTU, defaultMTU), x.family)
		changed = x.setView(v, s.link) || changed
	}
	return changed
}

// readProbes sets the members to probe, and applies their results.
func (x *stack) readProbes(ctx context.Context) error {
	if lost := x.setReach(x.prober.set(x.targets(), len(x.view.peers))); !lost {
		return nil
	}
	// The UDP flows of the lost member need another endpoint.
	table := owned.Balancer[x.family]
	return x.table.Run(ctx, fmt.Sprintf("flush map %s %s %s", table.Family, table.Name, mapLocations))
}

// hasMember reports whether the probes of some member have one of the results.
func (s *session) hasMember(results ...reachability) bool {
	for _, x := range s.stacks {
		for _, state := range x.reach {
			if slices.Contains(results, state) {
				return true
			}
		}
	}
	return false
}

func (s *session) writeRules(ctx context.Context, now time.Time, resync bool) (err error) {
	for _, x := range s.stacks {
		if next := x.update(now); !next.IsZero() {
			x.timer.Reset(max(next.Sub(now), time.Second)) // one transaction ends the windows of many addresses
		}
		err = errors.Join(err, x.groups.Sync(ctx, resync))
	}
	return err
}

// connect starts the probes. With routes it first sets the device up, and writes its routes.
func (s *session) connect(ctx context.Context, routes bool) (err error) {
	if routes {
		if err := rtnl.SetLink(s.device, rtnl.LinkSettings{Up: true}); err != nil {
			return linkError(err, s.in.snap.BGP.Balancer.Port)
		}
		err = external.CapTimestamps(model.BalancerDevice, s.link.index)
	}
	for _, x := range s.stacks {
		if routes && x.view.addr.IsValid() {
			err = errors.Join(err, s.routing.Sync(x.family.scope(), x.family.routing(x.view)))
		}
		var source probeSource
		if len(x.reach) > 1 { // this node has an entry too
			source = probeSource{x.view.addr, s.link.index}
		}
		err = errors.Join(err, x.prober.listen(ctx, source))
	}
	return err
}
