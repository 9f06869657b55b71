package controller

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/serviceaddr"
	"github.com/causeway-net/causeway/ipam"
)

// This file decides which addresses an EgressGateway has. Firewalls outside the cluster depend on them, so an address
// is removed only if the spec excludes it, and a replaced address stays until its replacement is allocated.

// namedPools returns the active pools that a gateway names, in its order, and the indexes of the other entries.
func namedPools(g *api.EgressGateway, v *view) (pools []*model.Pool, unknown []int) {
	for i, ref := range g.Spec.IPPools {
		if k := slices.IndexFunc(v.pools, func(p model.Pool) bool { return egress.Names(ref, p.Name, p.CIDR) }); k >= 0 {
			pools = append(pools, &v.pools[k])
		} else {
			unknown = append(unknown, i)
		}
	}
	return pools, unknown
}

func containing(pools []*model.Pool, a netip.Addr) *model.Pool {
	if i := slices.IndexFunc(pools, func(p *model.Pool) bool { return p.CIDR.Contains(a) }); i >= 0 {
		return pools[i]
	}
	return nil
}

// unsuitable returns why a pool must not provide egress addresses, or nil.
func unsuitable(pool *model.Pool, nodes []model.Node) error {
	selected := func(n model.Node) bool { return pool.NodeSelector == nil || pool.NodeSelector.Matches(n.Labels) }
	forNodes := !pool.Manual && (pool.Allows(model.UseWorkload) || pool.Allows(model.UseTunnel))
	switch {
	case forNodes && (selected(model.Node{}) || slices.ContainsFunc(nodes, selected)):
		return fmt.Errorf(`nodes may claim the blocks of IPPool %s; use a separate pool with nodeSelector "!all()"`, pool.Name)
	case pool.DisableBGPExport:
		return fmt.Errorf("IPPool %s has disableBGPExport, so its addresses cannot be advertised; remove that field", pool.Name)
	}
	return nil
}

// assignment computes the addresses of one gateway.
type assignment struct {
	*egressPass
	gateway *api.EgressGateway
	pools   []*model.Pool
	// partial is set if an entry of spec.ipPools is unknown. It may be a typo, so no address counts as excluded.
	partial  bool
	problems problems
}

// addresses returns the sorted addresses of a valid gateway, and allocates those that are not in held.
func (p *egressPass) addresses(ctx context.Context, g *api.EgressGateway, held []netip.Addr) ([]netip.Addr, problems, error) {
	pools, unknown := namedPools(g, p.view)
	s := &assignment{egressPass: p, gateway: g, pools: pools, partial: len(unknown) > 0}
	for _, i := range unknown {
		ref := g.Spec.IPPools[i]
		s.problems.add(reasonPoolNotFound, "spec.ipPools[%d]: there is no active IPPool %s; create the pool or correct the entry", i, strings.TrimSpace(ref.Name+" "+ref.CIDR))
	}
	for _, pool := range pools {
		if err := unsuitable(pool, p.cluster.nodes); err != nil {
			s.problems.add(reasonPoolUnsuitable, "%v", err)
		}
	}
	// The addresses in the status come first: clients use them.
	published := statusAddrs(g)
	held = slices.SortedFunc(slices.Values(held), netip.Addr.Compare)
	held = append(only(held, func(a netip.Addr) bool { return slices.Contains(published, a) }),
		only(held, func(a netip.Addr) bool { return !slices.Contains(published, a) })...)
	var out []netip.Addr
	for _, v6 := range []bool{false, true} {
		keep, err := s.family(ctx, v6, only(held, ofFamily(v6)))
		if err != nil {
			return nil, nil, err
		}
		out = append(out, keep...)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	for _, a := range out { // the cluster may have changed since the allocation
		if err := p.conflict(a, p.cluster.services); err != nil {
			s.problems.add(reasonAddressConflict, "%v", err)
		}
	}
	return out, s.problems, nil
}

func only[T any](in []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(in), func(x T) bool { return !keep(x) })
}

func ofFamily(v6 bool) func(netip.Addr) bool { return func(a netip.Addr) bool { return a.Is6() == v6 } }

// family returns the addresses of one IP family.
func (s *assignment) family(ctx context.Context, v6 bool, held []netip.Addr) ([]netip.Addr, error) {
	g := s.gateway
	pools := only(s.pools, func(p *model.Pool) bool { return p.CIDR.Addr().Is6() == v6 })
	fixed := only(egress.Fixed(g), ofFamily(v6))
	if len(pools) == 0 && len(fixed) == 0 && !s.partial {
		return nil, nil
	}
	var keep []netip.Addr
	for _, a := range fixed {
		if slices.Contains(held, a) {
			keep = append(keep, a)
			continue
		}
		var refused refusal
		if err := s.allocateExact(ctx, a); errors.As(err, &refused) {
			s.problems.add(reasonAddressUnavailable, "spec.addresses: %v", err)
		} else if err != nil {
			return nil, err
		} else {
			keep = append(keep, a)
		}
	}

	replicas := egress.Replicas(g, v6)
	want := len(keep) + replicas - len(fixed) // no other address substitutes for a fixed one
	fill := func(limit int, from []netip.Addr) {
		for _, a := range from {
			if len(keep) < limit && !slices.Contains(keep, a) {
				keep = append(keep, a)
			}
		}
	}
	published := only(statusAddrs(g), ofFamily(v6))
	fill(want, only(held, func(a netip.Addr) bool { return s.partial || containing(pools, a) != nil }))
	for _, a := range published { // restore an allocation whose block was deleted
		if len(keep) >= want || slices.Contains(held, a) || slices.Contains(keep, a) {
			continue
		}
		if err := s.allocateExact(ctx, a); err == nil {
			keep = append(keep, a)
		} else if _, ok := errors.AsType[refusal](err); !ok {
			return nil, err
		}
	}
	for len(keep) < want && len(pools) > 0 {
		a, err := s.allocateAny(ctx, pools)
		if _, ok := errors.AsType[refusal](err); ok {
			s.problems.add(reasonNoFreeAddress, "%d of %d %s addresses are missing: %v", want-len(keep), replicas, serviceaddr.Family(pools[0].CIDR.Addr()), err)
			break
		} else if err != nil {
			return nil, err
		}
		keep = append(keep, a)
	}
	fill(replicas, only(held, func(a netip.Addr) bool { return slices.Contains(published, a) }))
	return keep, nil
}

// refusal is an error that only a change of the cluster can end. It belongs in the status.
type refusal struct{ error }

// closed returns why a pool provides no new address, or nil.
func (p *egressPass) closed(pool *model.Pool) error {
	switch {
	case !p.view.allocatable(pool):
		return fmt.Errorf("IPPool %s is disabled or being deleted; enable it or name another pool", pool.Name)
	case unsuitable(pool, p.cluster.nodes) != nil:
		return fmt.Errorf("IPPool %s is unsuitable", pool.Name)
	}
	return nil
}

// conflict returns an error if a is the address of a node or a Service, or is in one of the Service ranges.
func (p *egressPass) conflict(a netip.Addr, services []netip.Prefix) error {
	if node, ok := p.cluster.nodeAddrs[a]; ok {
		return fmt.Errorf("address %s belongs to Node %s; use another address", a, node)
	}
	if users := p.assigner.services.claiming(claimStatus + a.String()); len(users) > 0 {
		return fmt.Errorf("address %s is in use by Service %s; use another address", a, keyOf(users[0]))
	}
	if i := slices.IndexFunc(services, func(r netip.Prefix) bool { return r.Contains(a) }); i >= 0 {
		return fmt.Errorf("address %s is in the Service range %s; use a pool outside the Service ranges", a, services[i])
	}
	return nil
}

// serviceRanges returns the ranges of the BGPConfiguration and of the ServiceCIDRs. It lists the latter once in a pass.
func (p *egressPass) serviceRanges(ctx context.Context) ([]netip.Prefix, error) {
	if !p.listed {
		ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
		defer cancel()
		cidrs, err := serviceCIDRs(ctx, p.assigner.clients.Core)
		if err != nil {
			return nil, err
		}
		p.services, p.listed = append(cidrs, p.cluster.services...), true
	}
	return p.services, nil
}

// allocateExact allocates a. As for pods and Services, IPReservations and cooldowns do not apply to a requested address.
func (s *assignment) allocateExact(ctx context.Context, a netip.Addr) error {
	pool := containing(s.pools, a)
	if pool == nil {
		return refusal{fmt.Errorf("address %s is in no pool of spec.ipPools; add its pool", a)}
	}
	if err := s.closed(pool); err != nil {
		return refusal{fmt.Errorf("address %s: %w", a, err)}
	}
	services, err := s.serviceRanges(ctx)
	if err != nil {
		return err
	}
	if err := s.conflict(a, services); err != nil {
		return refusal{err}
	}
	c, err := exact(pool, a, s.assigner.allocator.blockCache.all())
	if err != nil {
		return refusal{err}
	}
	if c.entry != nil && !strings.HasPrefix(c.entry.block.Affinity, "virtual:") {
		return refusal{fmt.Errorf("address %s is in the block %s, which nodes use for pods; use another address", a, c.cidr)}
	}
	return s.allocate(ctx, c)
}

// allocateAny allocates a free address of the first pool that has one.
func (s *assignment) allocateAny(ctx context.Context, pools []*model.Pool) (netip.Addr, error) {
	services, err := s.serviceRanges(ctx)
	if err != nil {
		return netip.Addr{}, err
	}
	var reasons []string
	for _, pool := range pools {
		if err := s.closed(pool); err != nil {
			reasons = append(reasons, err.Error())
			continue
		}
		overlaps := only(services, pool.CIDR.Overlaps)
		v := s.view.reserving(append(only(s.claimed, pool.CIDR.Overlaps), overlaps...))
		if c, ok := anyOf(pool, egressAffinity, v, s.assigner.allocator.blockCache.all(), s.assigner.allocator.now(), s.assigner.services.uses); ok {
			return c.addr, s.allocate(ctx, c)
		}
		if len(overlaps) > 0 {
			reasons = append(reasons, fmt.Sprintf("IPPool %s has no free address outside the Service range %s; use a pool outside the Service ranges", pool.Name, overlaps[0]))
		} else {
			reasons = append(reasons, fmt.Sprintf("IPPool %s has no free address; add a pool or lower spec.replicas", pool.Name))
		}
	}
	return netip.Addr{}, refusal{errors.New(strings.Join(reasons, ". "))}
}

func (s *assignment) allocate(ctx context.Context, c choice) error {
	id := idOf(s.gateway)
	attrs := map[string]string{attrGateway: id.Name, ipam.AttrNamespace: id.Namespace, ipam.AttrType: api.Kind}
	if err := s.assigner.allocator.allocate(ctx, c, egressAffinity, id.handle, attrs); err != nil {
		return err
	}
	s.assigner.log.Info("allocated an egress address", "gateway", id.String(), "address", c.addr.String(), "block", c.cidr.String())
	return nil
}
