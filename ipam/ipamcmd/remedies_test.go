package ipamcmd

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// machine is a virtual machine in a new cluster with one node.
type machine struct {
	t     *testing.T
	store ipam.Store
	alloc *ipam.Allocator
	req   model.AddressRequest
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, store: ipamtest.NewStore(), req: model.AddressRequest{
		Key: model.AttachmentKey{ContainerID: "c", IfName: "eth0"}, Network: "net", Namespace: "shop", Pod: "launcher",
		Persistence: model.Persistence{Owner: model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm", UID: "instance", MachineUID: "machine"}},
	}}
	var err error
	m.alloc, err = ipam.New(ipam.Config{Node: "a", Store: m.store, JournalDir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Patience: time.Millisecond})
	m.ok(err)
	t.Cleanup(func() { m.alloc.Close() })
	m.disablePool("10.1.0.0/24")
	return m
}

func (m *machine) ok(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// disablePool also enables the other pools.
func (m *machine) disablePool(disabled string) {
	all, err := selector.Parse("all()")
	m.ok(err)
	snap := &model.Snapshot{Nodes: []model.Node{{Name: "a"}}, IPAM: model.IPAMConfig{AutoAllocateBlocks: true, MaxBlocksPerHost: 20}}
	for _, name := range []string{"10.0.0.0/24", "10.1.0.0/24", "fd00::/120"} {
		cidr := netip.MustParsePrefix(name)
		snap.Pools = append(snap.Pools, model.Pool{
			Name: name, CIDR: cidr, BlockSize: cidr.Bits() + 4, NodeSelector: all, AllowedUses: []model.Use{model.UseWorkload}, Disabled: name == disabled,
		})
	}
	m.alloc.Set(snap)
}

func (m *machine) start() []netip.Addr {
	m.t.Helper()
	ep, err := m.alloc.Assign(m.t.Context(), m.req)
	m.ok(err)
	return ep.Addresses
}

func (m *machine) startWith(want []netip.Addr) {
	m.t.Helper()
	if got := m.start(); !slices.Equal(got, want) {
		m.t.Fatalf("got %v, want %v", got, want)
	}
}

func (m *machine) stop() {
	_, err := m.alloc.Release(m.t.Context(), m.req.Key.ContainerID, "")
	m.ok(err)
	m.ok(m.alloc.Flush(m.t.Context(), false))
	m.req.Key.ContainerID += "c"
}

func (m *machine) show() []address {
	var blocks []v3.IPAMBlock
	for b, err := range m.store.List(m.t.Context(), ipam.Query{}) {
		m.ok(err)
		blocks = append(blocks, *manifest.ToV3(b, 1))
	}
	return list(blocks)
}

func (m *machine) release(addr netip.Addr) error {
	_, err := release(m.t.Context(), m.store, m.show(), addr)
	return err
}

func TestReleaseUnusedFamily(t *testing.T) {
	m := newMachine(t)
	addrs := m.start()
	m.stop()
	m.req.SkipIPv6 = true
	m.startWith(addrs[:1])
	if err := m.release(addrs[0]); err == nil || !strings.Contains(err.Error(), "is held by") {
		t.Errorf("release of the held address: %v", err)
	}
	m.ok(m.release(addrs[1]))
	if left := m.show(); len(left) != 1 || left[0].Address != addrs[0] || left[0].Absent {
		t.Errorf("left %+v, want only %s", left, addrs[0])
	}
}

func TestReleaseAfterOptOut(t *testing.T) {
	m := newMachine(t)
	m.req.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.7")}
	addrs := m.start()
	m.stop()
	m.req.Owner = model.AddressOwner{}
	if _, err := m.alloc.Assign(t.Context(), m.req); err == nil || !strings.Contains(err.Error(), "ipam release 10.0.0.7") {
		t.Errorf("got %v, want an error with the remedy", err)
	}
	m.ok(m.release(addrs[0]))
	m.startWith(addrs)
}

func TestRetirePool(t *testing.T) {
	m := newMachine(t)
	addrs := m.start()
	m.disablePool("10.0.0.0/24")
	m.stop()
	m.startWith(addrs)
	m.stop()
	m.ok(m.release(addrs[0]))
	if got := m.start(); !netip.MustParsePrefix("10.1.0.0/24").Contains(got[0]) || len(m.show()) != 2 {
		t.Errorf("got %v, with the persistent addresses %+v", got, m.show())
	}
}

func TestPinInNewCluster(t *testing.T) {
	old := newMachine(t)
	old.start()
	old.stop()
	old.req.Owner.Name = "second"
	addrs := old.start()

	unpinned := newMachine(t)
	unpinned.req = old.req
	if got := unpinned.start(); slices.Equal(got, addrs) {
		t.Errorf("got %v again without the blocks", got)
	}
	pinned := newMachine(t)
	pinned.req = old.req
	pinned.req.Addresses = addrs
	pinned.startWith(addrs)
	pinned.stop()
	pinned.req.Addresses = nil
	pinned.startWith(addrs)
}
