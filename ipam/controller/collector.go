package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

const (
	// minPersistentGrace is Calico's time in which a deleted machine can be created again.
	minPersistentGrace = 5 * time.Minute
	// checksPerGrace is how often a workload without a pod is read in one grace period.
	checksPerGrace = 5
	// checksPerSecond limits those reads. A check has two requests, or more in a pool without room.
	checksPerSecond = 10
)

// The states of a vacant address, as in the metric.
const (
	vacantKept     = "kept"
	vacantExpiring = "expiring"
	vacantUnknown  = "unknown"
)

// vacancy is the state of a persistent address that no pod holds.
type vacancy struct {
	state string
	since time.Time
	// lone is set if the last holder's instance had no VirtualMachine. As in Calico, there is then no grace period.
	lone bool
}

// collector frees the persistent addresses of deleted workloads. It reads only the workloads of vacant addresses, so
// running ones cost no request. A new leader starts the grace periods again.
type collector struct {
	*controller.Worker
	t       *term
	limiter flowcontrol.RateLimiter
	event   controller.EventFunc

	mu sync.Mutex
	// vacancies has the vacant addresses of the cached blocks. The state is empty until the first check.
	vacancies map[netip.Addr]vacancy
}

func newCollector(t *term) *collector {
	c := &collector{t: t, event: t.Event, limiter: flowcontrol.NewTokenBucketRateLimiter(checksPerSecond, checksPerSecond), vacancies: map[netip.Addr]vacancy{}}
	c.Worker = controller.NewWorker("persistent addresses", t.Log, c.reconcile)
	return c
}

// blockChanged queues the handles that became vacant.
func (c *collector) blockChanged(old, now *entry) {
	if old == nil {
		old = &entry{}
	}
	if now == nil {
		now = &entry{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, handle := range old.vacant {
		if now.vacant[i] != handle {
			delete(c.vacancies, old.block.Addr(i))
		}
	}
	for i, handle := range now.vacant {
		if old.vacant[i] != handle {
			c.vacancies[now.block.Addr(i)] = vacancy{lone: heldByLoneInstance(old.block, i, handle)}
			c.Add(handle)
		}
	}
}

// heldByLoneInstance reports whether slot i of b, which may be nil, is held for an instance without a VirtualMachine.
func heldByLoneInstance(b *ipam.Block, i int, handle string) bool {
	if b == nil || i >= len(b.Slots) || b.Slots[i].Handle != handle {
		return false
	}
	s := b.Slots[i]
	holder := cmp.Or(ipam.OwnerOf(s.Attrs), ipam.OwnerOf(s.Alternate))
	return holder.Kind == model.KindVirtualMachine && holder.UID != "" && holder.MachineUID == ""
}

// reconcile reads the blocks before the workload. An ADD after that read therefore makes the release conflict.
func (c *collector) reconcile(ctx context.Context, handle string) (time.Duration, error) {
	if err := c.limiter.Wait(ctx); err != nil {
		return 0, err
	}
	slots := c.t.blockCache.vacantOf(handle)
	if len(slots) == 0 {
		return 0, nil
	}
	workload, _ := slots[0].block.Slots[slots[0].index].Workload()
	keeps, cause := c.keeps(ctx, workload)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	grace := c.grace()
	interval := grace / checksPerGrace
	for _, s := range slots {
		addr := s.block.Addr(s.index)
		state := vacantExpiring
		switch {
		case !c.inPool(addr): // ADD does not use it
		case cause != nil:
			state = vacantUnknown
		case keeps:
			state = vacantKept
		}
		age, entered := c.observe(addr, state)
		if state == vacantUnknown && entered {
			c.t.Log.Warn("keeping a persistent address whose owner cannot be checked", "address", addr, "owner", workload.String(), "error", cause)
			c.event(blockReference(s.obj), corev1.EventTypeWarning, "AddressOwnerUnknown", "Keep", fmt.Sprintf("%s stays with %s: %v", addr, workload, cause))
		}
		lone := c.isLone(addr)
		if lone { // KubeVirt removes the instance shortly after its pod
			interval = min(interval, max(age, time.Second))
		}
		expired := state == vacantExpiring && (age >= grace || lone)
		if expired || state == vacantKept && c.isSpare(ctx, workload, addr) {
			if err := c.release(ctx, s, workload); err != nil {
				return 0, err
			}
		}
	}
	return interval, nil
}

// keeps reports whether the workload's next pod would use its persistent addresses.
func (c *collector) keeps(ctx context.Context, w ipam.Workload) (bool, error) {
	switch {
	case w.Kind == model.KindStatefulSet:
		return owner.ReplicaKeeps(ctx, c.t.Clients, w.Namespace, w.Name)
	case c.t.view().snap.IPAM.NoVMPersistence:
		return false, nil
	case w.Name == "":
		return false, errors.New("the block does not have the machine's name")
	}
	return owner.MachineKeeps(ctx, c.t.Clients, w.Namespace, w.Name)
}

// inPool also counts invalid pools, because they may be corrected.
func (c *collector) inPool(addr netip.Addr) bool {
	return slices.ContainsFunc(controller.Objects[*v3.IPPool](c.t.pools), func(p *v3.IPPool) bool {
		cidr, err := netip.ParsePrefix(p.Spec.CIDR)
		return err != nil || cidr.Contains(addr)
	})
}

func (c *collector) grace() time.Duration {
	if c.t.cfg.PersistentGrace > 0 {
		return c.t.cfg.PersistentGrace
	}
	config := controller.Cached[v3.KubeControllersConfiguration](c.t.kcc, "default")
	if config == nil || config.Spec.Controllers.Node == nil || config.Spec.Controllers.Node.LeakGracePeriod == nil {
		return watch.DefaultLeakGrace
	}
	return max(minPersistentGrace, config.Spec.Controllers.Node.LeakGracePeriod.Duration)
}

// observe records the state of an address, and returns how long it has had that state.
func (c *collector) observe(addr netip.Addr, state string) (age time.Duration, entered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, vacant := c.vacancies[addr]
	switch {
	case !vacant: // a pod has taken it during the check
		return 0, false
	case v.state == state:
		return c.t.Now().Sub(v.since), false
	}
	c.vacancies[addr] = vacancy{state: state, since: c.t.Now(), lone: v.lone}
	return 0, true
}

func (c *collector) isLone(addr netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.vacancies[addr].lone
}

func (c *collector) release(ctx context.Context, s vacantSlot, w ipam.Workload) error {
	next := s.block.Clone()
	free(next, s.index, c.t.Now(), c.t.cooldown())
	o, err := c.t.blockClient.update(ctx, s.obj, next)
	if err != nil {
		return err
	}
	c.t.blockCache.written(o)
	addr := next.Addr(s.index)
	c.t.counts.persistentFreed.Inc()
	c.t.Log.Info("released a persistent address", "address", addr, "owner", w.String())
	c.event(blockReference(s.obj), corev1.EventTypeNormal, "AddressReleased", "Release", fmt.Sprintf("%s no longer belongs to %s", addr, w))
	return nil
}

// count returns the number of vacant addresses in each state.
func (c *collector) count() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]int{vacantKept: 0, vacantExpiring: 0, vacantUnknown: 0}
	for _, v := range c.vacancies {
		if v.state != "" {
			out[v.state]++
		}
	}
	return out
}

// blockReference includes the resource version, so that the events of two writes are not merged.
func blockReference(o *v3.IPAMBlock) corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindIPAMBlock, Name: o.Name, UID: o.UID, ResourceVersion: o.ResourceVersion}
}
