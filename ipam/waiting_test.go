package ipam_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/file"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/test/sandbox"
)

// waitForRelease configures a node to wait until another node releases addresses.
func waitForRelease(c *ipam.Config) {
	c.Patience, c.Batch, c.Linger = time.Minute, time.Millisecond, time.Millisecond
}

// withNodes adds nodes to the snapshot and returns it.
func withNodes(s *model.Snapshot, names ...string) *model.Snapshot {
	for _, n := range names {
		s.Nodes = append(s.Nodes, model.Node{Name: n, Labels: map[string]string{"kubernetes.io/hostname": n}})
	}
	return s
}

// run runs the nodes in the background. It simulates each node's watch of the blocks that it owns, borrows from or
// waits in.
func run(t *testing.T, s ipam.Store, snap *model.Snapshot, nodes ...*box) {
	t.Helper()
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, b := range nodes {
		wg.Go(func() {
			if err := b.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		wg.Go(func() {
			for last := ""; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				now := *snap
				for _, q := range []ipam.Query{{Owner: b.cfg.Node}, {Borrower: b.cfg.Node}} {
					list, err := ipam.Collect(s.List(ctx, q))
					if err != nil && ctx.Err() == nil {
						t.Error(err)
					}
					for _, blk := range list {
						now.Blocks = append(now.Blocks, ipamtest.Seen(blk))
					}
				}
				if state := fmt.Sprint(now.Blocks); state != last {
					b.Set(&now)
					last = state
				}
			}
		})
	}
	t.Cleanup(func() { cancel(); wg.Wait() })
}

// TestSmallPoolServesAllNodes checks that a pod gets an address when all free ones are in other nodes' stashes. The
// nodes share only the Store.
func TestSmallPoolServesAllNodes(t *testing.T) {
	for name, c := range map[string]struct {
		cidr   string
		block  int
		owners int // nodes that get a pod first, and so claim all blocks
		strict bool
	}{
		"one block":                      {"10.0.0.0/29", 29, 1, false},
		"two blocks":                     {"10.0.0.0/28", 29, 2, false},
		"blocks of one address":          {"10.0.0.0/30", 32, 2, false},
		"IPv6":                           {"fd00::/124", 125, 2, false},
		"an empty block, strictAffinity": {"10.0.0.0/29", 29, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := ipamtest.NewStore()
				snap := withNodes(snapshot(pool(t, "a", c.cidr, c.block)), "n3")
				snap.IPAM.StrictAffinity = c.strict
				for i := range c.owners {
					b := open(t, fmt.Sprint("n", i+1), s, snap, waitForRelease)
					b.add(req(fmt.Sprint("first", i)))
					b.flush() // fills the stash
					if c.strict {
						if _, err := b.Release(ctx, fmt.Sprint("first", i), ""); err != nil {
							t.Fatal(err)
						}
						b.flush()
					}
					run(t, s, snap, b)
				}
				late := open(t, "n3", s, snap, waitForRelease)
				run(t, s, snap, late)
				late.add(req("late"))
			})
		})
	}
}

// TestAddressInAnotherStash checks that a pod gets the address that it requests even if another node has stashed it.
func TestAddressInAnotherStash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ipamtest.NewStore()
		snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
		n1, n2 := open(t, "n1", s, snap, waitForRelease), open(t, "n2", s, snap, waitForRelease)
		n1.add(req("first"))
		n1.flush()
		r := req("named")
		for _, b := range blocks(t, s) {
			for i, slot := range b.Slots {
				if slot.Handle == ipam.StashPrefix+"n1" {
					r.Addresses = []netip.Addr{b.Addr(i)}
				}
			}
		}
		run(t, s, snap, n1, n2)
		if got := n2.add(r); got[0] != r.Addresses[0].String() {
			t.Errorf("%v, want %v", got, r.Addresses)
		}
	})
}

// TestManyWait checks that many nodes waiting for the same full pool cause at most one write per block. The owners
// never react to the mark, like agents of older releases.
func TestManyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ipamtest.NewStore()
		var names []string
		for i := range 30 {
			names = append(names, fmt.Sprintf("w%02d", i))
		}
		snap := withNodes(snapshot(pool(t, "a", "10.0.0.0/27", 29)), names...)
		for _, n := range []string{"n1", "n2"} {
			b := open(t, n, s, snap)
			b.add(req("of-" + n))
			b.flush()
		}
		free := 0
		for _, b := range blocks(t, s) {
			free += b.Free()
		}
		if free > 0 {
			t.Fatalf("%d addresses are free, so no node will wait", free)
		}
		others := *snap
		others.IPAM.AutoAllocateBlocks = false // unclaimed blocks exist, but these nodes may not claim them
		var waiting []*box
		for _, n := range names {
			waiting = append(waiting, open(t, n, s, &others))
		}
		before := s.Writes()
		var wg sync.WaitGroup
		for _, b := range waiting {
			wg.Go(func() {
				if _, err := b.Assign(ctx, req("x")); !errors.Is(err, ipam.ErrExhausted) || !strings.Contains(err.Error(), "pool a") {
					t.Errorf("%s: %v", b.cfg.Node, err)
				}
			})
		}
		wg.Wait()
		if n := s.Writes() - before; n > 2 {
			t.Errorf("%d nodes that wait for two blocks cost %d writes, want 2 at most", len(waiting), n)
		}
		// The marks are removed when the waits expire.
		for _, b := range waiting {
			b.now.Add(600)
			b.flush()
		}
		for cidr, b := range blocks(t, s) {
			if len(b.Waiting) > 0 {
				t.Errorf("block %s: marks %v are left", cidr, b.Waiting)
			}
		}
	})
}

// TestMarkOfDeletedNode checks that a deleted node's mark does not prevent another node from requesting addresses.
func TestMarkOfDeletedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ipamtest.NewStore()
		snap := withNodes(snapshot(pool(t, "a", "10.0.0.0/28", 29)), "n3", "n4")
		snap.IPAM.MaxBlocksPerHost = 1 // the pool never fills, so a stash is released only on request
		n1 := open(t, "n1", s, snap, waitForRelease)
		n1.add(req("first"))
		n1.flush()
		n3 := open(t, "n3", s, snap)
		for i := range 8 {
			n3.add(req(fmt.Sprint("fills", i)))
		}
		n3.flush()
		if _, err := n3.Assign(ctx, req("waits")); !errors.Is(err, ipam.ErrExhausted) {
			t.Fatal(err)
		}
		marked := 0
		for _, b := range blocks(t, s) {
			marked += len(b.Waiting)
		}
		if marked != 1 {
			t.Fatalf("%d marks, want 1", marked)
		}
		// n3 is deleted and its mark remains. n4 must get its address from n1's stash.
		without := *snap
		without.Nodes = slices.DeleteFunc(slices.Clone(snap.Nodes), func(n model.Node) bool { return n.Name == "n3" })
		run(t, s, &without, n1)
		n4 := open(t, "n4", s, &without, waitForRelease)
		run(t, s, &without, n4)
		n4.add(req("late"))
	})
}

// TestBorrowerWaitsAgain checks that a node gets a stashed address of a block in which it already has one. The blocks
// are files, where a mark is a label.
func TestBorrowerWaitsAgain(t *testing.T) {
	s, err := file.New(file.Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	snap := snapshot(pool(t, "a", "10.0.0.0/29", 29))
	owner := open(t, "n1", s, snap, waitForRelease)
	borrower := open(t, "n2", s, snap, waitForRelease)
	named := req("named")
	named.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	first := req("first")
	first.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.0")}
	owner.add(first)
	borrower.add(named)
	owner.add(req("second"))
	owner.flush()
	for cidr, b := range blocks(t, s) {
		if b.Free() > 0 {
			t.Fatalf("block %s has %d free addresses, so no node will wait", cidr, b.Free())
		}
	}
	run(t, s, snap, owner, borrower)
	borrower.add(req("late"))
	borrower.flush()
	for cidr, b := range blocks(t, s) {
		if len(b.Waiting) > 0 {
			t.Errorf("block %s: marks %v are left", cidr, b.Waiting)
		}
	}
}

// TestLendingIsSteady checks that a node does not refill its stash for a while after releasing it, so that the next
// pods on other nodes need not wait again.
func TestLendingIsSteady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ipamtest.NewStore()
		snap := withNodes(snapshot(pool(t, "a", "10.0.0.0/27", 29)), "n3")
		snap.IPAM.MaxBlocksPerHost = 1
		n1, n2 := open(t, "n1", s, snap, waitForRelease), open(t, "n2", s, snap, waitForRelease)
		n1.add(req("first"))
		n1.flush()
		for i := range 8 {
			n2.add(req(fmt.Sprint("fills", i)))
		}
		n2.flush()
		run(t, s, snap, n1, n2)
		n2.add(req("asks"))
		n1.flush()
		n2.flush()
		if n := countStashed(t, s); n > 0 {
			t.Errorf("%d addresses were stashed again", n)
		}
		// The stash is refilled later, once the watch shows no waiter.
		sandbox.Until(t, "n1 refills its stash", func() bool {
			if countStashed(t, s) > 0 {
				return true
			}
			n1.now.Add(600)
			n1.flush()
			return false
		})
	})
}

// countStashed returns the number of addresses in all nodes' stashes.
func countStashed(t *testing.T, s ipam.Store) (n int) {
	t.Helper()
	for _, b := range blocks(t, s) {
		for _, slot := range b.Slots {
			if strings.HasPrefix(slot.Handle, ipam.StashPrefix) {
				n++
			}
		}
	}
	return n
}
