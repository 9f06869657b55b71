package ipam_test

import (
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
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

// TestAdoptReplacesStaleEndpoints checks that an adopted pod displaces the journal's endpoints with its link or address.
func TestAdoptReplacesStaleEndpoints(t *testing.T) {
	b := open(t, "n1", ipamtest.NewStore(), snapshot(pool(t, "a", "10.0.0.0/24", 26)))
	wired := func(container string) model.Endpoint {
		ep, err := b.Assign(ctx, req(container))
		b.ok(err)
		ep.HostInterface = "cali-" + container
		b.ok(b.Wired(ctx, ep))
		return ep
	}
	wired("other")
	adopted := wired("address")
	adopted.Key.ContainerID = "adopted"
	adopted.HostInterface = wired("link").HostInterface
	addr := adopted.Addresses[0]
	b.ok(b.Adopt(ipam.Adoption{
		Endpoints: []model.Endpoint{adopted}, Blocks: map[netip.Addr]netip.Prefix{addr: netip.PrefixFrom(addr, 26).Masked()},
	}))
	if got := b.Endpoints(); len(got) != 2 || got[0].Key.ContainerID != "adopted" || got[1].Key.ContainerID != "other" {
		t.Errorf("endpoints: %v", got)
	}
}

// TestHandBack checks that the blocks have each pod and no stash when another IPAM client continues.
func TestHandBack(t *testing.T) {
	s := ipamtest.NewStore()
	b := open(t, "n1", s, snapshot(pool(t, "a", "10.0.0.0/24", 26)))
	deleted := b.add(req("deleted"))[0]
	b.flush()
	unwritten := b.add(req("unwritten"))[0]
	_, err := b.Release(ctx, "deleted", "")
	b.ok(err)
	b.ok(b.HandBack(ctx))
	if n := countStashed(t, s); n > 0 {
		t.Errorf("%d addresses are still stashed", n)
	}
	if handle(t, s, unwritten) != "net.unwritten" || handle(t, s, deleted) != "" {
		t.Errorf("%s has the handle %q, and %s has %q", unwritten, handle(t, s, unwritten), deleted, handle(t, s, deleted))
	}
}
