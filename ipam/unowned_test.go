package ipam_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

const onlyBlock = "10.0.0.0/28"

// withOneBlock returns two nodes of a pool with one block, in which n1 has left a vacant address.
func withOneBlock(t *testing.T, strict bool) (n1, n2 *box, snap *model.Snapshot, vacant []string) {
	snap = snapshot(pool(t, "a", onlyBlock, 28))
	snap.IPAM.StrictAffinity = strict
	n1, n2 = pair(t)
	n1.Set(snap)
	n2.Set(snap)
	vacant = n1.add(machine("a"))
	n1.leave("a")
	return n1, n2, snap, vacant
}

func (b *box) ownerIs(want string) {
	b.t.Helper()
	if got := blocks(b.t, b.client.Store)[onlyBlock].Node(); got != want {
		b.t.Fatalf("the block's owner is %q, want %q", got, want)
	}
}

// deleteOwner does what the controller does with the block of a deleted node.
func (b *box) deleteOwner() {
	block := blocks(b.t, b.client.Store)[onlyBlock]
	block.Affinity = ""
	for i, s := range block.Slots {
		if s.Handle != "" && !s.Persistent() {
			block.Release(i, s.ReleasedAt)
		}
	}
	b.ok(b.client.Store.Update(ctx, block))
}

func TestUnownedBlockIsAdopted(t *testing.T) {
	for _, strict := range []bool{false, true} {
		_, n2, _, vacant := withOneBlock(t, strict)
		n2.deleteOwner()
		if got := n2.add(req("b")); got[0] == vacant[0] {
			t.Errorf("an ordinary pod got the machine's %v", got)
		}
		n2.ownerIs("n2")
		n2.gets(machine("c"), vacant)
	}
}

func TestUnownedBlockOfANamedAddress(t *testing.T) {
	_, n2, _, _ := withOneBlock(t, true)
	n2.deleteOwner()
	n2.gets(requesting(req("b"), "10.0.0.9"), []string{"10.0.0.9"})
	n2.ownerIs("n2")
}

func TestAdoptionRace(t *testing.T) {
	_, n2, _, _ := withOneBlock(t, true)
	n2.deleteOwner()
	h := n2.hook()
	h.update = func(b *ipam.Block) error {
		if current := blocks(t, h.Store)[onlyBlock]; current.Affinity == "" {
			current.Affinity = "host:n3"
			n2.ok(h.Store.Update(ctx, current))
		}
		return h.Store.Update(ctx, b)
	}
	n2.refuses(req("b"), ipam.ErrExhausted, "strictAffinity")
	n2.ownerIs("n3")
}

func TestNoAdoptionWithoutClaims(t *testing.T) {
	_, n2, snap, _ := withOneBlock(t, false)
	n2.deleteOwner()
	manual := *snap
	manual.IPAM.AutoAllocateBlocks = false
	n2.Set(&manual)
	n2.add(req("b"))
	n2.ownerIs("")
}

// A live node gives up a block for a node that waits, as it does without the stopped machine.
func TestVacantAddressPinsNoBlock(t *testing.T) {
	n1, n2, snap, vacant := withOneBlock(t, true)
	n2.refuses(req("b"), ipam.ErrExhausted, "strictAffinity")
	seen := *snap
	seen.Blocks = []model.Block{ipamtest.Seen(blocks(t, n1.client)[onlyBlock])}
	n1.Set(&seen)
	n1.flush()
	n1.ownerIs("")
	n2.add(req("b"))
	n2.ownerIs("n2")
	n1.gets(machine("c"), vacant)
}

func TestStoppedMachinesDoNotCountAsBlocks(t *testing.T) {
	n1, _ := pair(t, pool(t, "a", "10.0.0.0/24", 32))
	for i := range 30 {
		r := machine("a")
		r.Owner.Name = fmt.Sprint("vm", i)
		n1.add(r)
		n1.leave("a")
	}
	n1.add(req("b"))
	n1.holders(30, "/")
}

// The holder's node has no host route to every router, so the block's owner must keep attracting the packets.
func TestOwnerForwardsForARemoteHolder(t *testing.T) {
	n1, n2, snap, vacant := withOneBlock(t, true)
	n1.cfg.HostRouted = func(_ *model.Snapshot, node string, _ netip.Addr, owned bool) bool { return owned || node == "n1" }
	n2.gets(machine("b"), vacant)
	n2.refuses(req("c"), ipam.ErrExhausted, "strictAffinity")
	seen := *snap
	seen.Blocks = []model.Block{ipamtest.Seen(blocks(t, n1.client)[onlyBlock])}
	seen.Blocks[0].Waiting = []string{model.NodeMark("n2")}
	n1.reopen(&seen)
	n1.flush()
	n1.ownerIs("n1")
}

func TestAdoptionBeforeBorrowing(t *testing.T) {
	n1, n2 := pair(t, pool(t, "a", "10.0.0.0/27", 28))
	for _, cidr := range []string{onlyBlock, "10.0.0.16/28"} {
		n1.ok(n1.client.Create(ctx, ipam.NewBlock(netip.MustParsePrefix(cidr), "n1", time.Time{})))
	}
	n1.gets(requesting(machine("a"), "10.0.0.1"), []string{"10.0.0.1"})
	n1.leave("a")
	n2.deleteOwner()
	n2.add(req("b"))
	n2.ownerIs("n2")
}
