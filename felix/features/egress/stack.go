package egress

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// stack is the state of one IP family. It belongs to the loop.
type stack struct {
	planner
	family family
	ledger *ledger
	table  *owned.Reconciler
	prober *prober

	current   bool // the ledger has the kernel's objects
	planned   basis
	unswept   bool                   // running pods may have connections that contradict the plan
	outcomes  map[netip.Addr]outcome // of the addresses that this node uses or holds, as planned
	moves     map[netip.Addr]uint64  // outcome.moves, when the connections were last refreshed
	handovers map[netip.Addr]uint64  // outcome.handovers, when the zone was last emptied

	// upgrading is set while a node on which release 0.3.0 has steered pods waits for its first port range.
	upgrading bool

	hadGuards     bool // at the last read of the kernel
	sysctlChecked bool // since that read
	dupChecked    bool
	replan        bool // planner.lacks has changed
}

// basis is what a plan depends on, beside the view and the single pods and clients.
type basis struct {
	mtu                                     int
	addressesKnown, podsKnown, clientsKnown bool
}

// The parts of the ledger, beside those of pods and clients.
type part int

const (
	partBase part = iota
	partRanges
	partAliases
	partAddresses
)

func newStack(f family, self string, log *slog.Logger, changed func()) *stack {
	return &stack{
		planner: planner{dialect: newDialect(f)}, family: f, ledger: newLedger(), prober: newProber(f, self, changed),
		table: owned.New(owned.Egress[f], log, changed), moves: map[netip.Addr]uint64{}, handovers: map[netip.Addr]uint64{},
	}
}

// read updates the ledger from the kernel. The first call restores the previous agent's slots.
func (s *stack) read(conn *rtnl.Conn) error {
	s.current = false
	contents, tableErr := s.table.Read()
	routing, routingErr := conn.Read(s.family.scope())
	if err := errors.Join(tableErr, routingErr); err != nil {
		return err
	}
	objects := make([]object, 0, len(contents)+len(routing))
	for _, o := range contents {
		objects = append(objects, nftObject{o})
		if s.ledger.have == nil && o.Kind == owned.KindChain {
			if n, addr, ok := parseAddressChain(o.Name); ok && familyOf(addr) == s.family {
				s.slots.assign(addr, n)
			}
		}
	}
	for _, o := range routing {
		objects = append(objects, routingObject{o})
	}
	s.sysctlChecked = false
	s.hadGuards = slices.ContainsFunc(routing, func(o rtnl.Object) bool { return routingObject{o}.key().kind == kindGuard })
	first := s.ledger.have == nil
	s.ledger.observe(objects)
	if first {
		s.upgrading = s.steers() && !s.ledger.keeps(s.chain(chainPorts, "").key())
	}
	s.current = true
	return nil
}

// plan updates the desired objects from the input. After a read of the kernel, reread is set. plan does no I/O.
func (s *stack) plan(in *input, v *view, now basis, reread bool) {
	everything := s.view == nil || s.replan || reread && s.slots.exhausted
	allClients := everything || v != s.view && (!sameTunnels(s.view, v) || v.addr != s.view.addr)
	allPods := everything || v != s.view && !sameGuards(s.view, v) || now.podsKnown != s.planned.podsKnown || reread && !now.podsKnown
	s.unswept = s.unswept || now.podsKnown && !s.planned.podsKnown
	changed := everything || reread || v != s.view || now != s.planned
	s.view, s.planned, s.slots.exhausted = v, now, s.slots.exhausted && !everything
	if now.addressesKnown && len(v.undecided) == 0 && now.podsKnown && !in.recovering && (now.clientsKnown || len(v.holds) == 0) {
		s.ledger.disinherit()
	}
	if changed {
		s.ledger.set(partBase, s.preferInherited(s.base(now.mtu), !now.addressesKnown || len(v.undecided) > 0))
	}
	s.planPods(in, allPods)
	if s.planClients(in, allClients) || changed {
		s.ledger.set(partRanges, s.preferInherited(s.clientRanges(in.clients.ranges(s.family), in.clients.all), !now.clientsKnown))
	}
	if changed || in.clients.nodesChanged {
		s.planAliases(in)
	}
	s.planAddresses()
}

// planAliases plans the aliases as clients. While the input is incomplete, those of the previous agent stay as they are.
func (s *stack) planAliases(in *input) {
	var objects []object
	for source, c := range s.aliasClients(&in.clients) {
		if !s.ledger.keeps(element(mapClients, source.Addr().String(), "").key()) || s.planned.addressesKnown && s.planned.clientsKnown {
			objects = append(objects, s.client(source, c)...)
		}
	}
	s.ledger.set(partAliases, objects)
}

// preferInherited omits, if the input is incomplete, the chains of which the previous agent has left an intact version.
func (s *stack) preferInherited(objects []object, incomplete bool) []object {
	return slices.DeleteFunc(objects, func(o object) bool {
		return incomplete && nftPart(s.ledger.have[o.key()]).Intact() && s.ledger.keeps(o.key())
	})
}

func (s *stack) planPods(in *input, all bool) {
	for key := range changedKeys(in.changedPods, in.pods, all) {
		var objects []object
		if p := in.pods[key]; p != nil && !(in.provisional(p) && s.inheritsElement(p)) {
			objects = s.pod(p)
		}
		s.ledger.set(key, objects)
	}
}

// inheritsElement reports whether the kernel has the previous agent's element for a pod.
func (s *stack) inheritsElement(p *pod) bool {
	return slices.ContainsFunc(p.Addresses, func(a netip.Addr) bool { return s.ledger.keeps(element(mapPods, a.String(), "").key()) })
}

// planClients plans the clients with one address, and reports whether a range has changed.
func (s *stack) planClients(in *input, all bool) (ranges bool) {
	for source := range changedKeys(in.clients.changed, in.clients.all, all) {
		switch c := in.clients.all[source]; {
		case familyOf(source.Addr()) != s.family:
		case !source.IsSingleIP():
			ranges = true
		case c == nil:
			s.ledger.set(source, nil)
		default:
			s.ledger.set(source, s.client(source, c))
		}
	}
	return ranges
}

// changedKeys returns changed, and with all set also the keys of current.
func changedKeys[K comparable, V any](changed map[K]bool, current map[K]V, all bool) map[K]bool {
	if !all {
		return changed
	}
	out := maps.Clone(changed)
	for k := range current {
		out[k] = true
	}
	return out
}

// chainOf returns the key of the chain that an address has in a role.
func (s *stack) chainOf(role string, a netip.Addr) key {
	return chainKey(addressChain(role, s.slots.of[a], a))
}

// planAddresses plans the routes that depend on the probes.
func (s *stack) planAddresses() {
	probed := map[netip.Addr]address{}
	for addr := range s.slots.of {
		a, known := s.addresses[addr]
		if via := s.viaInKernel(addr); via != "" && !s.planned.addressesKnown && !slices.Contains(a.Holders, via) && s.ledger.keeps(s.chainOf(roleVia, addr)) {
			continue // a cached snapshot may be older than the previous agent's route
		}
		if known && (s.ledger.needs(s.chainOf(roleVia, addr)) || s.ledger.needs(s.chainOf(roleHold, addr))) {
			probed[addr] = a
		}
	}
	s.outcomes = s.prober.set(probed, s.viaInKernel)
	objects := s.preferInherited([]object{s.portsChain()}, !s.planned.addressesKnown)
	for addr := range s.slots.of {
		if s.ledger.needs(s.chainOf(roleVia, addr)) {
			objects = append(objects, s.steering(addr, s.outcomes[addr].via)...)
		}
		objects = append(objects, s.relay(addr, s.outcomes[addr].relay)...)
	}
	s.ledger.set(partAddresses, objects)
}

// viaInKernel returns the holder to which the kernel sends the packets for an address, or "".
func (s *stack) viaInKernel(a netip.Addr) string {
	r, ok := routingPart(s.ledger.have[s.slots.of[a].throw(s.family.everything()).key()]).(rtnl.Route)
	if !ok {
		return ""
	}
	return s.nodeAt(r)
}

// written is the result of a write.
type written struct {
	tableErr, routingErr error
	reselected           bool // the rules of running pods have changed
	aliasRemoved         bool // another node may claim its ports
	guardsOnly           bool // see failure
}

// write brings the kernel to the plan. Routes are added before the rules that use them, and removed after those.
// Guards have the opposite order, because they drop the packets that the rules have not marked.
func (s *stack) write(ctx context.Context, conn *rtnl.Conn, cfg *Config) (w written) {
	var before, rules, guards, removed []change
	var transaction []owned.Change
	for _, c := range s.ledger.changes() {
		switch k := c.key().kind; {
		case k == kindNFTables:
			rules, transaction = append(rules, c), append(transaction, owned.Change{Old: nftPart(c.old), New: nftPart(c.next)})
		case k == kindGuard && c.next != nil:
			guards = append(guards, c)
		case k == kindGuard || c.next != nil:
			before = append(before, c)
		default:
			removed = append(removed, c)
		}
	}
	w.routingErr = s.writeRouting(conn, before)
	if w.tableErr = s.table.Write(ctx, transaction); w.tableErr == nil {
		w.reselected, s.unswept = s.unswept, false
		for _, c := range rules {
			s.ledger.record(c)
			w.reselected = w.reselected || reselects(c)
			w.aliasRemoved = w.aliasRemoved || removesAlias(c)
		}
		slices.Reverse(removed)
		w.routingErr = errors.Join(w.routingErr, s.addGuards(guards, conn, cfg), s.writeRouting(conn, removed))
	} else if !s.hasTable() { // pods that select a gateway must not send with another source
		w.routingErr = errors.Join(w.routingErr, s.addGuards(guards, conn, cfg))
		w.guardsOnly = !slices.ContainsFunc(s.ledger.changes(), func(c change) bool {
			r, _ := routingPart(c.next).(rtnl.Route)
			return c.key().kind == kindGuard || r.Table == slotGuards.table()
		})
	}
	s.current = w.tableErr == nil && w.routingErr == nil
	return w
}

// addGuards adds guards. Once after each read of the kernel, it checks the sysctl that guards need.
func (s *stack) addGuards(guards []change, conn *rtnl.Conn, cfg *Config) error {
	if s.family == ipv4 && !s.sysctlChecked && (s.hadGuards || len(guards) > 0) {
		if err := checkReversePathByMark(cfg); err != nil {
			return err
		}
		s.sysctlChecked = true
	}
	return s.writeRouting(conn, guards)
}

// reselects reports whether a change can move the connections of a running pod.
func reselects(c change) bool {
	if e := nftPart(c.next); e.Kind == owned.KindElement {
		return e.Name == mapPods && c.old != nil
	}
	return c.key() == chainKey("internal") || c.key() == chainKey(chainExempt) || c.key() == chainKey("prerouting")
}

func removesAlias(c change) bool {
	source, _ := netip.ParseAddr(nftPart(c.old).Member)
	return c.next == nil && model.IsEgressAlias(source)
}

// moved returns the slots whose connections the holder in use may lack.
func (s *stack) moved() (out []slot) {
	for addr, o := range s.outcomes {
		if o.moves != s.moves[addr] && s.viaInKernel(addr) == o.via {
			s.moves[addr], out = o.moves, append(out, s.slots.of[addr])
		}
	}
	return out
}

// handedOver returns the slots whose connections have moved from this node to another holder.
func (s *stack) handedOver() (out []slot) {
	for addr, o := range s.outcomes {
		if o.handovers > s.handovers[addr] && o.active != s.self {
			out = append(out, s.slots.of[addr])
		}
		s.handovers[addr] = o.handovers
	}
	return out
}

// releaseSlots releases and returns the slots that no chain uses.
func (s *stack) releaseSlots() (out []slot) {
	for addr, n := range s.slots.of {
		if !slices.ContainsFunc([]string{roleVia, roleRequest, roleHold}, func(role string) bool {
			return s.ledger.needs(s.chainOf(role, addr)) || s.ledger.have[s.chainOf(role, addr)] != nil
		}) {
			s.slots.release(addr)
			delete(s.moves, addr)
			delete(s.handovers, addr)
			out = append(out, n)
		}
	}
	return out
}

// translates reports whether the kernel has the rules of a held address.
func (s *stack) translates(h model.EgressHold) bool {
	return s.ledger.have[s.chainOf(roleHold, h.Addr)] != nil
}
