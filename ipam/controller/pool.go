package controller

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// Condition types and reasons of an IPPool. Allocatable comes from Calico; Exhausted is specific to Causeway.
const (
	conditionAllocatable = "Allocatable"
	conditionExhausted   = "Exhausted"

	reasonNoFreeAddress = "NoFreeAddress"
	reasonFreeAddresses = "FreeAddresses"
)

// poolFinalizer delays the deletion of a pool until its last block is gone, because the pool defines encapsulation,
// NAT and BGP export for the addresses still in use. Calico uses the same name.
const poolFinalizer = "projectcalico.org/ippool-finalizer"

func prefix(s string) (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err == nil
}

// usage describes how much of a pool is in use.
type usage struct {
	addressCounts
	blocks    int // claimed
	bits      int // the pool has 2^bits addresses
	blockBits int // a block has 2^blockBits addresses
}

func powerOfTwo(n int) string {
	if n < 63 {
		return strconv.FormatInt(1<<n, 10)
	}
	return "2^" + strconv.Itoa(n)
}

// capacity returns the number of addresses in the pool.
func (u usage) capacity() float64 { return math.Ldexp(1, u.bits) }

// exhausted reports whether all addresses are allocated. The number of blocks does not show that: in a widened pool
// they differ in size.
func (u usage) exhausted() bool { return float64(u.inUse+u.stash) >= u.capacity() }

func (u usage) String() string {
	return fmt.Sprintf("%d of %s addresses in use, %d more preallocated on nodes, %d in cooldown and %d free in claimed blocks; %d of %s blocks claimed",
		u.inUse, powerOfTwo(u.bits), u.stash, u.coolingDown, u.free, u.blocks, powerOfTwo(u.bits-u.blockBits))
}

// conditions returns the desired conditions of a pool.
func conditions(s poolState, u usage, generation int64) []metav1.Condition {
	allocatable := metav1.Condition{Type: conditionAllocatable, Status: metav1.ConditionFalse, Reason: s.reason, Message: s.message, ObservedGeneration: generation}
	if s.reason == reasonOK {
		allocatable.Status = metav1.ConditionTrue
	}
	exhausted := metav1.Condition{Type: conditionExhausted, Status: metav1.ConditionFalse, Reason: reasonFreeAddresses, Message: u.String(), ObservedGeneration: generation}
	if u.exhausted() {
		exhausted.Status, exhausted.Reason = metav1.ConditionTrue, reasonNoFreeAddress
	}
	return []metav1.Condition{allocatable, exhausted}
}

// report records the last status write for a pool.
type report struct {
	at    time.Time
	usage usage
	known bool // false until this leader has written the status
}

// due reports whether the status must be written, and how long to wait to respect interval. A change in the counts
// alone is written only if it is at least 1% of the pool, or if the pool became or stopped being empty.
func (r report) due(u usage, urgent, numbers bool, now time.Time, interval time.Duration) (wait time.Duration, ok bool) {
	moved := math.Abs(float64(u.inUse-r.usage.inUse)) >= u.capacity()/100 && u.inUse != r.usage.inUse
	crossed := (u.inUse == 0) != (r.usage.inUse == 0)
	if !urgent && (!numbers || r.known && !moved && !crossed) {
		return 0, false
	}
	return max(0, r.at.Add(interval).Sub(now)), true
}

// finalizers returns the desired finalizers of a pool and whether they differ from the current ones. An active pool
// gets poolFinalizer, and a terminating pool loses it with its last block. An inactive pool never has it, because the
// blocks in its CIDR belong to another pool.
func finalizers(p *v3.IPPool, s poolState, blocks int) (out []string, changed bool) {
	has := false
	for _, f := range p.Finalizers {
		if f == poolFinalizer {
			has = true
		} else {
			out = append(out, f)
		}
	}
	want := has && s.active && blocks > 0
	if p.DeletionTimestamp == nil {
		want = s.active
	}
	if want {
		out = append(out, poolFinalizer)
	}
	return out, want != has
}
