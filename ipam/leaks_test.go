package ipam_test

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

// TestLeaksAreFreed removes a node's journal. The address of a deleted pod must be freed after the grace period. The
// addresses of running pods and allocations without a pod name must stay.
func TestLeaksAreFreed(t *testing.T) {
	s := ipamtest.NewStore()
	snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
	grace, lookupErr := 15*time.Minute, error(nil)
	known := map[netip.Addr]bool{}
	b := open(t, "n1", s, snap, func(c *ipam.Config) {
		c.LeakGrace = func() time.Duration { return grace }
		c.Known = func(context.Context, []ipam.Stray) (map[netip.Addr]bool, error) { return known, lookupErr }
	})
	anonymous := req("anonymous")
	anonymous.Pod, anonymous.Namespace = "", ""
	dead, alive, other := b.add(req("dead"))[0], b.add(req("alive"))[0], b.add(anonymous)[0]
	b.flush()
	b.cfg.JournalDir = filepath.Join(t.TempDir(), "new")
	b.reopen(snap)
	known[netip.MustParseAddr(alive)] = true
	pass := func(d time.Duration) {
		for range int(d / time.Minute) {
			b.now.Add(60)
			b.flush()
		}
	}
	pass(10 * time.Minute)
	if handle(t, s, dead) != "net.dead" {
		t.Error("an address was freed within the grace time")
	}
	lookupErr = errors.New("the API server is unreachable")
	pass(time.Hour)
	lookupErr, grace = nil, 0
	pass(time.Hour)
	if handle(t, s, dead) != "net.dead" {
		t.Error("an address was freed while the pod lookup failed, or leakGracePeriod was 0")
	}
	grace = 15 * time.Minute
	pass(30 * time.Minute)
	if h := handle(t, s, dead); h != "" {
		t.Errorf("the leaked address %s still has the handle %q", dead, h)
	}
	if handle(t, s, alive) != "net.alive" || handle(t, s, other) != "net.anonymous" {
		t.Errorf("%s has the handle %q, %s has %q", alive, handle(t, s, alive), other, handle(t, s, other))
	}
	known = map[netip.Addr]bool{} // the second pod is deleted too
	pass(30 * time.Minute)
	if h := handle(t, s, alive); h != "" {
		t.Errorf("%s has the handle %q after its pod was deleted", alive, h)
	}
}

// TestLeakOfAnotherClient has another Calico IPAM client allocate an address in this node's block to a pod that does
// not exist. The address must be freed after the grace period, without a periodic resync of the blocks.
func TestLeakOfAnotherClient(t *testing.T) {
	s := ipamtest.NewStore()
	snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
	b := open(t, "n1", s, snap, func(c *ipam.Config) {
		c.LeakGrace = func() time.Duration { return time.Minute }
		c.Known = func(context.Context, []ipam.Stray) (map[netip.Addr]bool, error) { return nil, nil }
	})
	b.add(req("own"))
	b.flush()
	pass := func() {
		for range 5 {
			b.now.Add(60)
			if err := b.Flush(ctx, false); err != nil {
				t.Fatal(err)
			}
		}
	}
	for generation := range int64(2) { // in the second round the block is already known to have another writer
		var leaked string
		for _, blk := range blocks(t, s) {
			i := blk.Unallocated[len(blk.Unallocated)-1]
			blk.Slots[i] = ipam.Slot{Handle: "leak", Attrs: map[string]string{"node": "n1", "namespace": "default", "pod": "gone"}}
			blk.Unallocated = slices.DeleteFunc(blk.Unallocated, func(n int) bool { return n == i })
			if err := s.Update(ctx, blk); err != nil {
				t.Fatal(err)
			}
			leaked = blk.Addr(i).String()
			changed := *snap
			changed.Blocks = []model.Block{{CIDR: blk.CIDR, Node: "n1", Stranger: generation + 7}}
			if generation == 0 { // the previous snapshot must already have the block
				same := changed
				same.Blocks = []model.Block{{CIDR: blk.CIDR, Node: "n1"}}
				b.Set(&same)
			}
			b.Set(&changed)
		}
		pass()
		if h := handle(t, s, leaked); h != "" {
			t.Errorf("the leaked address %s still has the handle %q", leaked, h)
		}
	}
}

// TestLeakGraceStartsAgain checks that the grace period starts again if the pod is found between two checks.
func TestLeakGraceStartsAgain(t *testing.T) {
	s := ipamtest.NewStore()
	snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
	known := map[netip.Addr]bool{}
	b := open(t, "n1", s, snap, func(c *ipam.Config) {
		c.LeakGrace = func() time.Duration { return 10 * time.Minute }
		c.Known = func(context.Context, []ipam.Stray) (map[netip.Addr]bool, error) { return known, nil }
	})
	addr := b.add(req("pod"))[0]
	b.flush()
	b.cfg.JournalDir = filepath.Join(t.TempDir(), "new")
	b.reopen(snap)
	for i, check := range []struct{ found, kept bool }{
		{found: false, kept: true},
		{found: false, kept: true},
		{found: true, kept: true},
		{found: false, kept: true},
		{found: false, kept: true},
		{found: false, kept: false},
	} {
		known[netip.MustParseAddr(addr)] = check.found
		b.flush()
		b.flush() // writes a release
		if kept := handle(t, s, addr) == "net.pod"; kept != check.kept {
			t.Fatalf("after %d minutes the address is allocated: %t, want %t", 5*i, kept, check.kept)
		}
		b.now.Add(5 * 60)
	}
}
