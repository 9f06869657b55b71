package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// Another load balancer may remove each address that Causeway writes: MetalLB does so for a Service without a class.
// After maxWrites, a status is written once in rewriteInterval. The count restarts after a quiet writeMemory.
const (
	maxWrites       = 3
	rewriteInterval = 30 * time.Second
	writeMemory     = 5 * time.Minute
)

// servicePass brings the allocations and the status of one managed Service up to date.
type servicePass struct {
	assigner *assigner
	request
	state *serviceState
	view  *view
	held  map[netip.Addr]user // the Service's records before the pass

	isForeign bool
	addrs     []netip.Addr // the addresses of the new status
	edits     []string     // the edits of the request that change the status
	warnings  []string
	dispensed []string // why a PreferDualStack Service gets no address of a family
	lacking   bool
	again     time.Duration
}

func (p *servicePass) run(ctx context.Context) (time.Duration, error) {
	p.isForeign = p.foreign(p.view, p.held)
	p.warnings = p.problems()
	accepted := map[corev1.IPFamily]string{}
	for _, f := range bothFamilies {
		digest, err := p.family(ctx, f)
		if err != nil {
			return 0, err
		}
		accepted[f] = digest
	}
	if !maps.Equal(accepted, p.state.accepted) || p.assigner.now().Sub(p.state.lastWrite) > writeMemory {
		p.state.writes = 0
	}
	if err := p.publish(ctx); err != nil {
		return 0, err
	}
	p.state.accepted = accepted
	p.report(ctx)
	return p.again, nil
}

// family adds the addresses of one family to p.addrs, and returns the digest under which they are accepted.
func (p *servicePass) family(ctx context.Context, f corev1.IPFamily) (string, error) {
	current := p.current(f)
	accepted := p.state.accepted[f]
	if len(current) > 0 {
		accepted = cmp.Or(p.held[current[0]].digest, accepted)
	}
	digest := p.digest(f)
	switch p.decide(p.view, f, current, accepted, p.isForeign) {
	case stepRemove:
		if len(current) > 0 {
			p.edits = append(p.edits, fmt.Sprintf(".spec.ipFamilies has no %s", f))
		}
		return digest, nil
	case stepAssign:
		c, why := p.choose(ctx, f)
		if why == nil {
			if len(current) > 0 {
				p.edits = append(p.edits, p.describe(f))
			}
			p.addrs = append(p.addrs, c.addr)
			return digest, p.assigner.record(ctx, p.svc, c, digest)
		}
		if len(current) == 0 && p.dispensable(f, why) {
			p.dispensed = append(p.dispensed, why.Error())
		} else {
			p.warnings = append(p.warnings, why.Error())
			p.lacking = true
		}
		if len(current) > 0 {
			digest = accepted // the edit takes effect when an address is available
		}
	case stepMismatch:
		p.warnings = append(p.warnings, fmt.Sprintf("%s, but the Service keeps %s, because the request was not edited; "+
			"correct the request, or remove it and add it again to change the address", p.describe(f), listAddrs(current)))
	case stepKeep:
		if p.err != nil {
			digest = accepted // a typo and its correction are no edit
		}
	}
	for _, addr := range current {
		if err := p.keep(ctx, addr, digest); err != nil {
			return "", err
		}
	}
	return digest, nil
}

// current returns the addresses of a family in the status. Without one, it returns an allocated address, which is
// either new or was removed from the status by another writer.
func (p *servicePass) current(f corev1.IPFamily) []netip.Addr {
	inFamily := ofFamily(f == corev1.IPv6Protocol)
	out := only(published(p.svc), inFamily)
	if len(out) > 0 || p.isForeign {
		return out
	}
	for _, addr := range slices.SortedFunc(maps.Keys(p.held), netip.Addr.Compare) {
		if inFamily(addr) && serviceaddr.Conflict(p.svc, p.assigner.services.sharers(p.svc, addr)) == nil {
			return []netip.Addr{addr}
		}
	}
	return nil
}

// choose returns a new address of a family, or the reason why none is available.
func (p *servicePass) choose(ctx context.Context, f corev1.IPFamily) (choice, error) {
	// Otherwise an address that is freed during the search would not queue the Service again.
	p.assigner.setPending(keyOf(p.svc), true)
	w, err := p.missing(p.view, f)
	if err != nil {
		return choice{}, err
	}
	w, err = p.assigner.forNamespace(ctx, w, p.svc.Namespace)
	if err != nil {
		p.again = namespaceRetry
		return choice{}, err
	}
	c, err := p.assigner.find(p.svc, w, p.view)
	if errors.Is(err, errNoFreeAddress) && p.view.cooldown() > 0 {
		p.again = p.view.cooldown() + time.Second // retry when the current cooldowns have expired
	}
	return c, err
}

// keep adds a current address to p.addrs, and records it with the digest if it is in a pool or a slot.
func (p *servicePass) keep(ctx context.Context, addr netip.Addr, digest string) error {
	a := p.assigner
	p.addrs = append(p.addrs, addr)
	if err := serviceaddr.Conflict(p.svc, a.services.sharers(p.svc, addr)); err != nil {
		p.warnings = append(p.warnings, fmt.Sprintf("the Service keeps %s, which is also %v", addr, err))
	}
	if p.held[addr].digest == digest {
		return nil
	}
	if c, ok := slotOf(a.blockCache.ofService(keyOf(p.svc)), addr); ok {
		return a.record(ctx, p.svc, c, digest)
	}
	pool := p.adoptable(p.view, addr)
	if pool == nil {
		return nil
	}
	// A stale status may have an address that was just released. The update of the cache queues the Service again.
	if current, err := a.isCurrent(ctx, keyOf(p.svc), p.svc); err != nil || !current {
		return err
	}
	c, why := locate(pool, addr, a.blockCache.all())
	if why != nil {
		p.warnings = append(p.warnings, fmt.Sprintf("the Service keeps an address that cannot be recorded: %v", why))
		p.again = namespaceRetry
		return nil
	}
	if err := a.record(ctx, p.svc, c, digest); err != nil {
		return err
	}
	a.log.Info("adopted the address of a Service", "service", keyOf(p.svc).String(), "address", addr.String())
	a.notify(ctx, p.svc, corev1.EventTypeNormal, reasonAddressAdopted, fmt.Sprintf("recorded the Service's address %s in IPPool %s", addr, pool.Name))
	return nil
}

// publish writes p.addrs to the status if they differ from it, and then releases the other addresses.
func (p *servicePass) publish(ctx context.Context) error {
	a := p.assigner
	before := published(p.svc)
	added := only(p.addrs, func(addr netip.Addr) bool { return !slices.Contains(before, addr) })
	removed := only(before, func(addr netip.Addr) bool { return !slices.Contains(p.addrs, addr) })
	if len(added)+len(removed) == 0 {
		return a.releaseOthers(ctx, p.svc, p.held, p.addrs)
	}
	if wait := p.state.lastWrite.Add(rewriteInterval).Sub(a.now()); wait > 0 && p.state.writes >= maxWrites {
		p.warnings = append(p.warnings, "another controller keeps removing the address from the status; "+
			"create the Service with .spec.loadBalancerClass "+serviceaddr.Class+", or limit that controller to its own class")
		p.again = wait
		p.lacking = true
		return nil
	}
	// The event comes first, so that a crash cannot leave a change without one.
	if len(removed) == 0 {
		a.notify(ctx, p.svc, corev1.EventTypeNormal, reasonAddressAssigned, "assigned "+listAddrs(added))
	} else {
		note := fmt.Sprintf("changed the addresses from %v to %v, because %s", before, p.addrs, strings.Join(p.edits, " and "))
		a.notify(ctx, p.svc, corev1.EventTypeNormal, reasonAddressChanged, note)
	}
	if err := a.writeStatus(ctx, p.svc, p.addrs); err != nil {
		return err
	}
	a.log.Info("assigned addresses to a Service", "service", keyOf(p.svc).String(), "addresses", p.addrs, "previous", before)
	p.state.writes++
	p.state.lastWrite = a.now()
	return a.releaseOthers(ctx, p.svc, p.held, p.addrs)
}

// report logs the problems and records them in an event, if they have changed.
func (p *servicePass) report(ctx context.Context) {
	a := p.assigner
	if len(p.addrs) == 0 {
		p.warnings = append(p.warnings, p.dispensed...)
		p.lacking = true
	}
	eventType := corev1.EventTypeWarning
	text := strings.Join(p.warnings, "; ")
	switch {
	case p.isForeign && len(p.edits) == 0 && !serviceaddr.Explicit(p.svc):
		eventType = corev1.EventTypeNormal // two load balancers in one cluster are no fault
		text = "the status has an entry from no Causeway IPPool, so another implementation manages this Service"
	case p.isForeign && len(p.edits) == 0 && text == "":
		text = "the Service keeps a status entry from no Causeway IPPool; create a pool that contains the address, or edit the request to change it"
	}
	a.setPending(keyOf(p.svc), p.lacking && eventType == corev1.EventTypeWarning)
	if text == p.state.reported {
		return
	}
	p.state.reported = text
	if text == "" {
		return
	}
	if eventType == corev1.EventTypeWarning {
		a.log.Warn("cannot assign the requested address to a Service", "service", keyOf(p.svc).String(), "reason", text)
	}
	a.notify(ctx, p.svc, eventType, reasonProblem, text)
}
