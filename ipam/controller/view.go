package controller

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// view is the validated IPAM configuration: pools, IPAMConfiguration and reservations. It is immutable.
type view struct {
	snap        *model.Snapshot
	pools       []model.Pool // active pools, sorted by name
	terminating map[string]bool
	groups      map[string]string    // serviceaddr.AnnotationPoolGroup, by the name of the pool
	poolState   map[string]poolState // of all pools, including inactive ones
}

// Reasons of the Allocatable condition. All but Invalid come from Calico.
const (
	reasonOK          = "OK"
	reasonDisabled    = "PoolDisabled"
	reasonTerminating = "Terminating"
	reasonOverlap     = "CIDROverlap"
	reasonInvalid     = "Invalid"
)

// poolState holds the reason and message of a pool's Allocatable condition.
type poolState struct {
	reason, message string
	active          bool // the pool is valid and takes precedence over any overlapping pool
}

// newView validates the objects and resolves overlapping pools with internal/datastore/watch, so it agrees with the agents.
func newView(pools []*v3.IPPool, config []*v3.IPAMConfiguration, reservations []*v3.IPReservation) *view {
	v := &view{terminating: map[string]bool{}, groups: map[string]string{}, poolState: map[string]poolState{}}
	var in watch.Input
	add := func(o *watch.Object) { in.Objects = append(in.Objects, watch.Sourced{Object: o}) }
	for _, p := range pools {
		add(watch.Check(p, watch.Options{}))
	}
	for _, c := range config {
		add(watch.Check(c, watch.Options{}))
	}
	for _, r := range reservations {
		add(watch.Check(r, watch.Options{}))
	}
	v.snap = watch.Build(in, watch.Options{})
	v.pools = v.snap.Pools
	valid := map[string]bool{}
	for _, o := range in.Objects {
		if o.Key.Kind == v3.KindIPPool {
			valid[o.Key.Name] = o.Valid()
		}
	}
	for _, p := range pools {
		if p.DeletionTimestamp != nil {
			v.terminating[p.Name] = true
		}
		v.groups[p.Name] = p.Annotations[serviceaddr.AnnotationPoolGroup]
		v.poolState[p.Name] = v.stateOf(p, valid[p.Name])
	}
	return v
}

func (v *view) stateOf(p *v3.IPPool, valid bool) poolState {
	s := poolState{active: v.pool(p.Name) != nil}
	switch {
	case !valid:
		s.reason, s.message = reasonInvalid, v.problem(p.Name)
	case isDeleted(p):
		s.reason, s.message = reasonTerminating, "The pool is being deleted; deletion completes when its last block is released."
	case !s.active:
		s.reason, s.message = reasonOverlap, v.problem(p.Name)
	case p.Spec.Disabled:
		s.reason, s.message = reasonDisabled, ".spec.disabled is true; existing addresses remain valid."
	default:
		s.reason, s.message = reasonOK, "Addresses can be allocated from the pool."
	}
	return s
}

// problem returns the reason why a pool is inactive.
func (v *view) problem(name string) string {
	for _, p := range v.snap.Problems {
		if p.Object.Kind == v3.KindIPPool && p.Object.Name == name && !p.Ignored {
			return p.Field + " " + p.Message
		}
	}
	return "The pool is not active."
}

// pool returns the active pool with the given name, or nil.
func (v *view) pool(name string) *model.Pool {
	i := slices.IndexFunc(v.pools, func(p model.Pool) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &v.pools[i]
}

// poolOf returns the active pool that contains a, or nil.
func (v *view) poolOf(a netip.Addr) *model.Pool {
	i := slices.IndexFunc(v.pools, func(p model.Pool) bool { return p.CIDR.Contains(a) })
	if i < 0 {
		return nil
	}
	return &v.pools[i]
}

// named reports whether p is one of the pools that a Service names.
func (v *view) named(p *model.Pool, names serviceaddr.Pools) bool {
	return names.Match(p.Name, v.groups[p.Name], p.CIDR)
}

// allocatable reports whether new addresses may be allocated from an active pool.
func (v *view) allocatable(p *model.Pool) bool { return !p.Disabled && !v.terminating[p.Name] }

func (v *view) cooldown() time.Duration { return v.snap.IPAM.Cooldown }

// reserving returns a copy of the view with more reservations.
func (v *view) reserving(more []netip.Prefix) *view {
	out, snap := *v, *v.snap
	snap.Reservations = slices.Concat(snap.Reservations, more)
	out.snap = &snap
	return &out
}

// differs returns the names of the pools whose state differs from that in o, which may be nil.
func (v *view) differs(o *view) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(v.poolState)) {
		if o == nil || o.poolState[name] != v.poolState[name] {
			out = append(out, name)
		}
	}
	return out
}
