package calicoapi_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
)

var first = netip.MustParsePrefix("10.0.0.0/30")

func store(t testing.TB, node string) *kube.Store {
	t.Helper()
	s, err := kube.New(kube.Config{Clients: clients(t, takeover.Calico{Version: "v3.28.5"}), Node: node, Log: quiet})
	check(t, err)
	return s
}

// calicoBlock stores the block 10.0.0.0/30 with one address of a pod of node c1.
func calicoBlock(t *testing.T, affinity string) {
	reset(t, "ipamblocks")
	apply(t, v1+`kind: IPAMBlock
metadata: {name: 10-0-0-0-30, annotations: {projectcalico.org/metadata: '{"creationTimestamp":null}'}}
spec: {cidr: 10.0.0.0/30, affinity: "`+affinity+`", allocations: [0, null, null, null], unallocated: [1, 2, 3], strictAffinity: false,
  attributes: [{handle_id: net.c, secondary: {node: c1}}], sequenceNumber: 1798278282407697041, sequenceNumberForAllocation: {"0": 1798278282407697039}}`)
}

func storedBlock(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	o, err := stored("ipamblocks").Get(t.Context(), "10-0-0-0-30", metav1.GetOptions{})
	check(t, err)
	return o
}

func list(t *testing.T, s ipam.Store, q ipam.Query) []*ipam.Block {
	t.Helper()
	out, err := ipam.Collect(s.List(t.Context(), q))
	check(t, err)
	return out
}

// TestStoredForm checks the block that Calico reads after a node has borrowed one address and released another.
func TestStoredForm(t *testing.T) {
	calicoBlock(t, "host:c1")
	s := store(t, "n1")
	b, err := s.Get(t.Context(), first)
	check(t, err)
	stale := b.Clone()
	b.Slots[1] = ipam.Slot{ReleasedAt: time.Now()}
	b.Slots[2] = ipam.Slot{Handle: ipam.StashPrefix + "n1", Attrs: map[string]string{"node": "n1"}, ReleasedAt: time.Now()}
	b.Unallocated = []int{3, 1}
	check(t, s.Update(t.Context(), b))

	o := storedBlock(t)
	const want = `map[] map[projectcalico.org/metadata:{"creationTimestamp":null}] map[affinity:host:c1 allocations:[0 <nil> 1 <nil>] ` +
		`attributes:[map[handle_id:net.c secondary:map[node:c1]] map[handle_id:causeway-stash-n1 secondary:map[node:n1]]] cidr:10.0.0.0/30 ` +
		`sequenceNumber:1798278282407697042 sequenceNumberForAllocation:map[0:1798278282407697039 2:1798278282407697041] strictAffinity:false unallocated:[3 1]]`
	if got := fmt.Sprint(o.GetLabels(), o.GetAnnotations(), o.Object["spec"]); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := list(t, s, ipam.Query{Borrower: "n1"}); len(got) != 1 {
		t.Errorf("n1 borrows from %d blocks, want 1", len(got))
	}
	for _, err := range []error{s.Update(t.Context(), stale), s.Delete(t.Context(), stale)} {
		if !errors.Is(err, ipam.ErrConflict) {
			t.Errorf("write of a stale block: %v, want a conflict", err)
		}
	}
	check(t, s.Delete(t.Context(), b))
	if _, err := stored("ipamblocks").Get(t.Context(), "10-0-0-0-30", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("after the deletion: %v", err)
	}
}

// TestWaitingLabel checks that the owner sees a node that waits for its stash.
func TestWaitingLabel(t *testing.T) {
	calicoBlock(t, "host:n1")
	waiter, owner := store(t, "n2"), store(t, "n1")
	b, err := waiter.Get(t.Context(), first)
	check(t, err)
	for _, waiting := range [][]string{{model.NodeMark("n2")}, nil} {
		b.Waiting = waiting
		check(t, waiter.Update(t.Context(), b))
		if got := list(t, owner, ipam.Query{Owner: "n1"}); len(got) != 1 || !slices.Equal(got[0].Waiting, waiting) {
			t.Errorf("the owner reads %+v, want waiting nodes %v", got, waiting)
		}
		if got := storedBlock(t).GetLabels(); len(got) != len(waiting) {
			t.Errorf("stored labels %v, want %d", got, len(waiting))
		}
	}
}

// TestInterruptedDeletion covers a block that Calico has marked as deleted.
func TestInterruptedDeletion(t *testing.T) {
	calicoBlock(t, "host:n1")
	s := store(t, "n1")
	b, err := s.Get(t.Context(), first)
	check(t, err)
	patchBlock(t, "10-0-0-0-30", `{"spec":{"deleted":true}}`)
	if got := list(t, s, ipam.Query{}); len(got) != 0 {
		t.Errorf("listed %+v", got)
	}
	fresh := ipam.NewBlock(first, "n1", time.Now())
	if err := s.Create(t.Context(), fresh); !errors.Is(err, ipam.ErrExists) {
		t.Errorf("claim before the deletion has ended: %v", err)
	}
	if err := s.Update(t.Context(), b); !errors.Is(err, ipam.ErrNotFound) {
		t.Errorf("update: %v, want ErrNotFound", err)
	}
	check(t, s.Create(t.Context(), fresh))
}

// TestForeignBlocks checks that a block of Calico's LoadBalancer IPAM is not offered, and that it prevents an
// overlapping claim although it has no labels.
func TestForeignBlocks(t *testing.T) {
	calicoBlock(t, "virtual:load-balancer")
	s := store(t, "n1")
	if got := list(t, s, ipam.Query{}); len(got) != 0 {
		t.Errorf("listed %+v", got)
	}
	if err := s.Create(t.Context(), ipam.NewBlock(netip.MustParsePrefix("10.0.0.0/29"), "n1", time.Now())); !errors.Is(err, ipam.ErrExists) {
		t.Errorf("overlapping claim: %v", err)
	}
	if got, err := s.Claimed(t.Context(), true); err != nil || !slices.Equal(got, []netip.Prefix{first}) {
		t.Errorf("claimed: %v, %v", got, err)
	}
}

// TestPages checks a selection whose first page is empty.
func TestPages(t *testing.T) {
	reset(t, "ipamblocks")
	for i := range 101 {
		node := "c1"
		if i == 100 {
			node = "n1"
		}
		_, err := (&calicoNode{name: node}).claim(t.Context(), netip.MustParsePrefix(fmt.Sprintf("10.0.%d.0/30", 100+i)))
		check(t, err)
	}
	if got := list(t, store(t, "n1"), ipam.Query{Owner: "n1"}); len(got) != 1 {
		t.Errorf("%d blocks, want 1", len(got))
	}
}
