package iptables

import "time"

// HealEvery replaces the shortest time between two heals.
func (r *Reconciler) HealEvery(d time.Duration) { r.healEvery = d }

// PokeResync has everything read again.
func (r *Reconciler) PokeResync() { r.loop.PokeResync() }

// Edit changes chains and hooks at once.
func (r *Reconciler) Edit(t Table, set []Chain, del []string, hooks []Hook) {
	r.edit(t, set, del, hooks)
}

var SameVNI, OtherVNI = sameVNI, otherVNI
