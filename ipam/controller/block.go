package controller

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// loadBalancerAffinity is Calico's affinity for blocks that hold the addresses of LoadBalancer Services.
const loadBalancerAffinity = "virtual:load-balancer"

// free releases slot i. If cooldown is positive, the slot's cooldown starts at now.
func free(b *ipam.Block, i int, now time.Time, cooldown time.Duration) {
	b.Slots[i] = ipam.Slot{}
	if cooldown > 0 {
		b.Slots[i].ReleasedAt = now
	}
	b.Unallocated = append(b.Unallocated, i)
}

// coolingDown reports whether a free slot was released less than cooldown ago and so cannot be reused yet.
func coolingDown(s ipam.Slot, cooldown time.Duration, now time.Time) bool {
	return cooldown > 0 && !s.ReleasedAt.IsZero() && s.ReleasedAt.Add(cooldown).After(now)
}

// take allocates the free slot i to handle.
func take(b *ipam.Block, i int, handle string, attrs map[string]string) {
	b.Slots[i] = ipam.Slot{Handle: handle, Attrs: attrs}
	b.Unallocated = slices.DeleteFunc(b.Unallocated, func(n int) bool { return n == i })
}

// cooldownEnd returns when the last cooldown of the block's free addresses expires. It returns the zero time if no
// free address has a release time.
func cooldownEnd(b *ipam.Block, cooldown time.Duration) time.Time {
	var last time.Time
	for _, i := range b.Unallocated {
		if at := b.Slots[i].ReleasedAt; !at.IsZero() && at.Add(cooldown).After(last) {
			last = at.Add(cooldown)
		}
	}
	return last
}

// used returns the number of allocated addresses.
func used(b *ipam.Block) int { return len(b.Slots) - len(b.Unallocated) }

// holderNode returns the node that a slot is allocated to, or "".
func holderNode(s ipam.Slot) string {
	if node, ok := strings.CutPrefix(s.Handle, ipam.StashPrefix); ok {
		return node
	}
	if s.Handle == "" {
		return ""
	}
	return s.Attrs[ipam.AttrNode]
}

// compose returns a copy of old with the affinity and allocations of b. Fields that ipam.Block lacks are preserved.
func compose(old *v3.IPAMBlock, b *ipam.Block) *v3.IPAMBlock {
	out := old.DeepCopy()
	seq := old.Spec.SequenceNumber + 1
	spec := &manifest.ToV3(b, seq).Spec
	out.Spec.Affinity, out.Spec.AffinityClaimTime = spec.Affinity, spec.AffinityClaimTime
	out.Spec.Allocations, out.Spec.Unallocated, out.Spec.Attributes = spec.Allocations, spec.Unallocated, spec.Attributes
	out.Spec.SequenceNumber = seq
	// Calico records for each allocation the block's sequence number at the time it was made.
	seqs := map[string]uint64{}
	for i, s := range b.Slots {
		k := strconv.Itoa(i)
		was, ok := old.Spec.SequenceNumberForAllocation[k]
		switch {
		case s.Handle == "":
		case i < len(old.Spec.Allocations) && old.Spec.Allocations[i] == nil:
			seqs[k] = seq
		case ok:
			seqs[k] = was
		}
	}
	out.Spec.SequenceNumberForAllocation = nil
	if len(seqs) > 0 {
		out.Spec.SequenceNumberForAllocation = seqs
	}
	out.Annotations = blockroutes.Note(out.Annotations, b.CIDR, &out.Spec, old.Generation+1)
	relabel(out, b)
	return out
}

// relabel removes the borrower label of each node that has no address in the block. A node that is still waiting for
// an address sets its label again. Only agents add these labels. It also updates the labels of persistent handles.
func relabel(o *v3.IPAMBlock, b *ipam.Block) {
	hold := map[string]bool{}
	for _, s := range b.Slots {
		for _, node := range []string{holderNode(s), s.Alternate[ipam.AttrNode]} {
			if node != "" && node != b.Node() {
				hold[kube.BorrowerLabel(node)] = true
			}
		}
	}
	maps.DeleteFunc(o.Labels, func(k, _ string) bool { return strings.HasPrefix(k, kube.BorrowerPrefix) && !hold[k] })
	maps.DeleteFunc(o.Labels, func(k, _ string) bool { return strings.HasPrefix(k, kube.HandlePrefix) })
	for label, value := range kube.HandleLabels(b) {
		metav1.SetMetaDataLabel(&o.ObjectMeta, label, value)
	}
}

// blockClient writes blocks.
type blockClient struct {
	res kubeapi.Resource[*v3.IPAMBlock, *v3.IPAMBlockList]
}

func newBlockClient(c *kubeapi.Clients) blockClient {
	return blockClient{kubeapi.NewResource[v3.IPAMBlock, v3.IPAMBlockList](c.V3, "ipamblocks", "")}
}

// update replaces old with b by compare-and-swap. It returns a Conflict error if old is not the latest version.
func (c blockClient) update(ctx context.Context, old *v3.IPAMBlock, b *ipam.Block) (*v3.IPAMBlock, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	o, err := c.res.Update(ctx, compose(old, b), metav1.UpdateOptions{})
	if err != nil {
		return nil, fmt.Errorf("write block %s: %w", b.CIDR, err)
	}
	return o, nil
}

// create claims a block by creating its IPAMBlock.
func (c blockClient) create(ctx context.Context, b *ipam.Block) (*v3.IPAMBlock, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	made := manifest.ToV3(b, 0)
	made.Annotations = blockroutes.Note(nil, b.CIDR, &made.Spec, 1)
	o, err := c.res.Create(ctx, made, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("claim block %s: %w", b.CIDR, err)
	}
	return o, nil
}

// remove deletes the block only if its UID and resourceVersion still match o.
func (c blockClient) remove(ctx context.Context, o *v3.IPAMBlock) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	uid, rv := o.UID, o.ResourceVersion
	err := c.res.Delete(ctx, o.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid, ResourceVersion: &rv}})
	if err != nil {
		return fmt.Errorf("delete block %s: %w", o.Spec.CIDR, err)
	}
	return nil
}

// addressCounts counts the addresses of one block, or of all blocks of a pool, by state.
type addressCounts struct {
	inUse       int // allocated to pods, tunnels, Services and EgressGateways
	stash       int // preallocated by nodes for future pods
	free        int // available
	coolingDown int // released and in cooldown
}

func (t *addressCounts) add(o addressCounts, sign int) {
	t.inUse += sign * o.inUse
	t.stash += sign * o.stash
	t.free += sign * o.free
	t.coolingDown += sign * o.coolingDown
}

func count(b *ipam.Block) addressCounts {
	var t addressCounts
	for _, s := range b.Slots {
		switch {
		case strings.HasPrefix(s.Handle, ipam.StashPrefix):
			t.stash++
		case s.Handle != "":
			t.inUse++
		case !s.ReleasedAt.IsZero():
			t.coolingDown++
		default:
			t.free++
		}
	}
	return t
}

// reserved reports whether one of the prefixes contains a.
func reserved(in []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(in, func(p netip.Prefix) bool { return p.Contains(a) })
}
