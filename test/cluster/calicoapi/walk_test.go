package calicoapi_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/test/sandbox"
)

// seed is a multiple of 3, for which ipamtest.Walk has no cooldown, like Calico before 3.33.
func seed() uint64 { return 3 * sandbox.Seed() }

// TestRandomWalk is ipam's random walk with its golden model (I1), on Calico's CRD.
func TestRandomWalk(t *testing.T) {
	reset(t, "ipamblocks")
	ipamtest.Walk{Seed: seed(), Steps: 60, Open: func(node string) ipam.Store { return store(t, node) }}.Do(t)
}

// calicoNode allocates as Calico's IPAM does (libcalico-go/lib/ipam). Each write erases the block's labels and
// annotations. A deletion has two steps, and the second has no resourceVersion.
type calicoNode struct {
	name string
	rng  *rand.Rand
}

type block struct {
	v3.IPAMBlockSpec
	object *unstructured.Unstructured // nil before the claim
}

func (b *block) write(ctx context.Context) error {
	b.SequenceNumber++
	spec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&b.IPAMBlockSpec)
	if err != nil {
		return err
	}
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": convert.Stored.String(), "kind": "IPAMBlock", "spec": spec}}
	o.SetName(v3.BlockName(netip.MustParsePrefix(b.CIDR)))
	o.SetAnnotations(map[string]string{"projectcalico.org/metadata": `{"creationTimestamp":null}`})
	if b.object == nil {
		b.object, err = stored("ipamblocks").Create(ctx, o, metav1.CreateOptions{})
		return err
	}
	o.SetResourceVersion(b.object.GetResourceVersion())
	b.object, err = stored("ipamblocks").Update(ctx, o, metav1.UpdateOptions{})
	return err
}

func (b *block) remove(ctx context.Context) error {
	return stored("ipamblocks").Delete(ctx, b.object.GetName(), metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(b.object.GetUID()))})
}

func readBlock(ctx context.Context, cidr netip.Prefix) (*block, error) {
	o, err := stored("ipamblocks").Get(ctx, v3.BlockName(cidr), metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	_, spec, err := convert.BlockSpec(o)
	if err != nil {
		return nil, err
	}
	return &block{*spec, o}, nil
}

func (c *calicoNode) claim(ctx context.Context, cidr netip.Prefix) (*block, error) {
	b := &block{IPAMBlockSpec: v3.IPAMBlockSpec{
		CIDR: cidr.String(), Affinity: new("host:" + c.name), Allocations: make([]*int, 4), Unallocated: []int{0, 1, 2, 3},
		Attributes: []v3.AllocationAttribute{}, SequenceNumber: uint64(time.Now().UnixNano()),
	}}
	return b, b.write(ctx)
}

// lostRace reports whether another writer was faster.
func lostRace(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
}

// assign claims a random block or borrows from it. It returns the zero Addr if that block has no address for it.
func (c *calicoNode) assign(ctx context.Context, id string) (netip.Addr, error) {
	base := byte(4 * c.rng.IntN(poolBlocks))
	cidr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, base}), 30)
	b, err := readBlock(ctx, cidr)
	if apierrors.IsNotFound(err) {
		b, err = c.claim(ctx, cidr)
	}
	var addr netip.Addr
	switch {
	case err != nil:
	case b.Deleted:
		err = b.remove(ctx)
	case len(b.Unallocated) > 0:
		slot := b.Unallocated[0]
		b.Unallocated, b.Allocations[slot] = b.Unallocated[1:], new(len(b.Attributes))
		b.Attributes = append(b.Attributes, v3.AllocationAttribute{HandleID: new("net." + id), ActiveOwnerAttrs: map[string]string{"node": c.name, "namespace": "default", "pod": id}})
		if b.SequenceNumberForAllocation == nil {
			b.SequenceNumberForAllocation = map[string]uint64{}
		}
		b.SequenceNumberForAllocation[strconv.Itoa(slot)] = b.SequenceNumber
		addr, err = netip.AddrFrom4([4]byte{10, 0, 0, base + byte(slot)}), b.write(ctx)
	}
	if lostRace(err) {
		return netip.Addr{}, nil
	}
	return addr, err
}

// release frees an address, and deletes the block if that is then empty. Half of the deletions stop after the mark.
func (c *calicoNode) release(ctx context.Context, id string, addr netip.Addr) error {
	for {
		b, err := readBlock(ctx, netip.PrefixFrom(addr, 30).Masked())
		if err != nil {
			return err
		}
		slot := int(addr.As4()[3] % 4)
		index := b.Allocations[slot]
		if _, numbered := b.SequenceNumberForAllocation[strconv.Itoa(slot)]; b.Deleted || index == nil || *b.Attributes[*index].HandleID != "net."+id || !numbered {
			return fmt.Errorf("the allocation of %s to %s was changed: %v", addr, id, b.object.Object["spec"])
		}
		b.Allocations[slot], b.Unallocated = nil, append(b.Unallocated, slot)
		delete(b.SequenceNumberForAllocation, strconv.Itoa(slot))
		b.Deleted = len(b.Unallocated) == len(b.Allocations)
		if err = b.write(ctx); apierrors.IsConflict(err) {
			continue
		}
		if err == nil && b.Deleted && c.rng.IntN(2) == 0 {
			if err = b.remove(ctx); lostRace(err) {
				return nil
			}
		}
		return err
	}
}

type causewayNode struct{ *ipam.Allocator }

func (c causewayNode) assign(ctx context.Context, id string) (netip.Addr, error) {
	ep, err := c.Assign(ctx, model.AddressRequest{Key: model.AttachmentKey{ContainerID: id, IfName: "eth0"}, Network: "net", Namespace: "default", Pod: id})
	if errors.Is(err, ipam.ErrExhausted) {
		return netip.Addr{}, nil
	}
	if err != nil {
		return netip.Addr{}, err
	}
	return ep.Addresses[0], nil
}

func (c causewayNode) release(ctx context.Context, id string, _ netip.Addr) error {
	_, err := c.Release(ctx, id, "")
	return err
}

type allocator interface {
	assign(ctx context.Context, id string) (netip.Addr, error)
	release(ctx context.Context, id string, addr netip.Addr) error
}

// poolBlocks is the number of /30 blocks in the pool of TestRandomTwoAllocators.
const poolBlocks = 8

// ledger has the pods that are alive, by address.
type ledger struct {
	sync.Mutex
	pods     map[netip.Addr]string
	assigned map[string]int // by node
}

// churn adds and deletes pods on one node, and keeps up to six.
func (l *ledger) churn(ctx context.Context, node string, a allocator, rng *rand.Rand) error {
	var own []netip.Addr
	for step := range 150 {
		if len(own) > rng.IntN(6) {
			addr := own[0]
			own = own[1:]
			l.Lock()
			id := l.pods[addr]
			delete(l.pods, addr)
			l.Unlock()
			if err := a.release(ctx, id, addr); err != nil {
				return err
			}
			continue
		}
		id := fmt.Sprint(node, "-", step)
		addr, err := a.assign(ctx, id)
		if err != nil {
			return err
		}
		if !addr.IsValid() {
			continue
		}
		own = append(own, addr)
		l.Lock()
		other := l.pods[addr]
		l.pods[addr] = id
		l.assigned[node]++
		l.Unlock()
		if other != "" {
			return fmt.Errorf("I1: %s and %s both have %s", other, id, addr)
		}
	}
	return nil
}

// TestRandomTwoAllocators checks I1 while two nodes of Causeway and two of Calico compete for a small pool.
func TestRandomTwoAllocators(t *testing.T) {
	reset(t, "ipamblocks")
	seed := seed()
	t.Logf("seed %d", seed)
	snap := &model.Snapshot{
		Nodes: []model.Node{{Name: "c1"}, {Name: "c2"}, {Name: "n1"}, {Name: "n2"}},
		Pools: []model.Pool{{Name: "p", CIDR: netip.MustParsePrefix("10.0.0.0/27"), BlockSize: 30, NodeSelector: ipamtest.Selector(nil), AllowedUses: []model.Use{model.UseWorkload}}},
		IPAM:  model.IPAMConfig{AutoAllocateBlocks: true, MaxBlocksPerHost: 20, Cooldown: time.Millisecond}, // the cooldown causes releasedAt
	}
	l := &ledger{pods: map[netip.Addr]string{}, assigned: map[string]int{}}
	var ours []*ipam.Allocator
	var running sync.WaitGroup
	for i, node := range snap.Nodes {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		var a allocator = &calicoNode{node.Name, rng}
		if strings.HasPrefix(node.Name, "n") {
			alloc, err := ipam.New(ipam.Config{
				Node: node.Name, Store: store(t, node.Name), JournalDir: filepath.Join(t.TempDir(), "journal"), Log: quiet,
				Batch: time.Millisecond, Linger: time.Millisecond, BlockIdle: time.Millisecond, Patience: time.Millisecond,
			})
			check(t, err)
			t.Cleanup(func() { alloc.Close() })
			alloc.Set(snap)
			run(t, alloc.Run)
			a, ours = causewayNode{alloc}, append(ours, alloc)
		}
		running.Go(func() {
			if err := l.churn(t.Context(), node.Name, a, rng); err != nil {
				t.Errorf("%s: %v", node.Name, err)
			}
		})
	}
	running.Wait()
	if t.Logf("addresses assigned: %v", l.assigned); len(l.assigned) != len(snap.Nodes) {
		t.Error("a node got no address")
	}
	poll.Succeeds(t, func() error {
		for _, a := range ours {
			if err := a.Flush(t.Context(), true); err != nil {
				return err
			}
		}
		allocated := map[netip.Addr]string{}
		for _, b := range list(t, store(t, ""), ipam.Query{}) {
			for i, slot := range b.Slots {
				if slot.Handle != "" && !slices.Contains([]string{ipam.StashPrefix + "n1", ipam.StashPrefix + "n2"}, slot.Handle) {
					allocated[b.Addr(i)] = strings.TrimPrefix(slot.Handle, "net.")
				}
			}
		}
		if !maps.Equal(allocated, l.pods) {
			return fmt.Errorf("the blocks have %v, and the pods are %v", allocated, l.pods)
		}
		return nil
	})
}
