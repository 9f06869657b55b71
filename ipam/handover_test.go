package ipam_test

import (
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

// TestAdopt starts with an empty journal, as after Calico. A running pod keeps its address, and a deleted pod's is freed.
func TestAdopt(t *testing.T) {
	s := ipamtest.NewStore()
	snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
	b := open(t, "n1", s, snap)
	running, deleted := b.add(req("running"))[0], b.add(req("deleted"))[0]
	b.flush()
	in := ipam.Adoption{Blocks: map[netip.Addr]netip.Prefix{}}
	for _, ep := range b.Endpoints() {
		in.Blocks[ep.Addresses[0]] = netip.PrefixFrom(ep.Addresses[0], 26).Masked()
		if ep.Key.ContainerID == "deleted" {
			in.Deleted = append(in.Deleted, ep)
		} else {
			in.Endpoints = append(in.Endpoints, ep)
		}
	}
	b.cfg.JournalDir = filepath.Join(t.TempDir(), "new")
	b.reopen(snap)
	for range 2 {
		if err := b.Adopt(in); err != nil {
			t.Fatal(err)
		}
	}
	b.reopen(snap)
	b.flush()
	if got := b.Endpoints(); len(got) != 1 || got[0].Key.ContainerID != "running" {
		t.Errorf("endpoints: %v", got)
	}
	if handle(t, s, running) != "net.running" || handle(t, s, deleted) == "net.deleted" {
		t.Errorf("%s has the handle %q, and %s has %q", running, handle(t, s, running), deleted, handle(t, s, deleted))
	}
}
