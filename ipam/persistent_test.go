package ipam_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

func machine(id string) model.AddressRequest {
	r := req(id)
	r.Owner = model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm", UID: "instance", MachineUID: "machine"}
	return r
}

func target(id string) model.AddressRequest {
	r := machine(id)
	r.Owner.MigrationUID = "migration"
	r.MigrationTarget = true
	return r
}

func replica(id string) model.AddressRequest {
	r := req(id)
	r.Pod = "db-0"
	r.Owner = model.AddressOwner{Kind: model.KindStatefulSet, Name: "db", UID: "set"}
	return r
}

// pair returns two nodes with one Store. The default is a pool of each family.
func pair(t *testing.T, pools ...model.Pool) (n1, n2 *box) {
	if len(pools) == 0 {
		pools = []model.Pool{pool(t, "a", "10.0.0.0/24", 28), pool(t, "b", "fd00::/120", 124)}
	}
	s := ipamtest.NewStore()
	noSync := func(c *ipam.Config) { c.SyncFile = func(*os.File) error { return nil } }
	return open(t, "n1", s, snapshot(pools...), noSync), open(t, "n2", s, snapshot(pools...), noSync)
}

func (b *box) ok(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *box) leave(id string) {
	b.t.Helper()
	_, err := b.Release(ctx, id, "")
	b.ok(err)
	b.ok(b.Flush(ctx, false))
}

func (b *box) gets(r model.AddressRequest, want []string) model.Endpoint {
	b.t.Helper()
	ep, err := b.Assign(ctx, r)
	if err != nil || !slices.Equal(strs(ep.Addresses), want) {
		b.t.Fatalf("got %v, %v; want %v", ep.Addresses, err, want)
	}
	return ep
}

func (b *box) refuses(r model.AddressRequest, kind error, text string) {
	b.t.Helper()
	if ep, err := b.Assign(ctx, r); !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		b.t.Fatalf("got %v, %v; want an error with %q", ep.Addresses, err, text)
	}
}

// holders requires so many persistent slots and claims, all with the nodes "ACTIVE/ALTERNATE".
func (b *box) holders(n int, want string) {
	b.t.Helper()
	var got []string
	for _, block := range blocks(b.t, b.client.Store) {
		for _, s := range block.Slots {
			if s.IndexedHandle() != "" {
				got = append(got, s.Attrs[ipam.AttrNode]+"/"+s.Alternate[ipam.AttrNode])
			}
		}
	}
	if !slices.Equal(got, slices.Repeat([]string{want}, n)) {
		b.t.Fatalf("holders %v, want %d of %s", got, n, want)
	}
}

// controller edits each persistent slot.
func (b *box) controller(edit func(*ipam.Block, int)) {
	for _, block := range blocks(b.t, b.client.Store) {
		for i, s := range block.Slots {
			if s.Persistent() {
				edit(block, i)
			}
		}
		b.ok(b.client.Store.Update(ctx, block))
	}
}

// hookedStore lets a test intercept writes, and counts reads.
type hookedStore struct {
	ipam.Store
	update func(*ipam.Block) error
	onGet  func() // optional
	gets   int
	lists  []ipam.Query
}

func (b *box) hook() *hookedStore {
	h := &hookedStore{Store: b.client.Store}
	h.update = func(block *ipam.Block) error { return h.Store.Update(ctx, block) }
	b.client.Store = h
	return h
}

func (h *hookedStore) Update(_ context.Context, b *ipam.Block) error { return h.update(b) }

func (h *hookedStore) Get(ctx context.Context, cidr netip.Prefix) (*ipam.Block, error) {
	h.gets++
	if h.onGet != nil {
		h.onGet()
	}
	return h.Store.Get(ctx, cidr)
}

func (h *hookedStore) List(ctx context.Context, q ipam.Query) iter.Seq2[*ipam.Block, error] {
	h.lists = append(h.lists, q)
	return h.Store.List(ctx, q)
}

func TestPersistentMigration(t *testing.T) {
	n1, n2 := pair(t)
	addrs := n1.add(machine("a"))
	n1.refuses(target("b"), ipam.ErrAddressInUse, "Pod ns/pod-a on this node")
	n2.refuses(machine("b"), ipam.ErrAddressInUse, "Pod ns/pod-a on node n1 still holds "+addrs[0])
	stranger := target("b")
	stranger.Owner.UID = "next instance"
	n2.refuses(stranger, ipam.ErrRenumbers, "no persistent addresses of this machine")

	h := n2.hook()
	ep := n2.gets(target("b"), addrs)
	n2.ok(n2.Promote(ctx, ep.Key))
	if !ep.Standby || h.gets != 2 || !slices.Equal(h.lists, []ipam.Query{{Handle: "net.vmi.ns.vm"}}) {
		t.Errorf("standby %t, %d reads, lists %v; want one list and one read per family", ep.Standby, h.gets, h.lists)
	}
	n2.client.Store = h.Store
	n2.ok(n2.Promote(ctx, ep.Key))
	n2.holders(2, "n2/n1")
	n1.ok(n1.Promote(ctx, req("a").Key)) // its cache still shows it as active
	n1.holders(2, "n1/n2")
	n1.leave("a")
	n2.flush()
	n2.holders(2, "/n2")

	n2.ok(n2.SetStandby(ep.Key, false))
	n2.ok(n2.Wired(ctx, ep))
	n2.reopen(nil)
	n2.ok(n2.Promote(ctx, ep.Key))
	n2.holders(2, "n2/")
	if got := n2.Endpoints()[0]; got.Standby || got.Owner != ep.Owner {
		t.Errorf("after a restart: %+v", got)
	}
}

// TestPersistentPartlyPromoted starts a second migration while only one block names the first target as active.
func TestPersistentPartlyPromoted(t *testing.T) {
	for _, lateIPv4 := range []bool{true, false} {
		n1, n2 := pair(t)
		addrs := n1.add(machine("a"))
		ep := n2.gets(target("b"), addrs)
		n1.leave("a")

		h := n2.hook()
		h.update = func(b *ipam.Block) error {
			if b.CIDR.Addr().Is4() == lateIPv4 {
				return errors.New("no response")
			}
			return h.Store.Update(ctx, b)
		}
		if n2.Promote(ctx, ep.Key) == nil {
			t.Fatal("Promote has written both blocks")
		}
		n1.refuses(target("c"), ipam.ErrAddressInUse, "node n2 has not recorded the machine's previous migration")

		n2.client.Store = h.Store
		n2.ok(n2.Promote(ctx, ep.Key))
		n1.gets(target("c"), addrs)
	}
}

// TestPersistentEarlierTarget starts a second migration while the first source is the active holder. The slot does not
// show whether the first target runs the guest, so the error must not advise its deletion without that condition.
func TestPersistentEarlierTarget(t *testing.T) {
	p := pool(t, "a", "10.0.0.0/24", 28)
	n1, n2 := pair(t, p)
	n3 := open(t, "n3", n1.client.Store, withNodes(snapshot(p), "n3"))
	addrs := n1.add(machine("a"))
	ep := n2.gets(target("b"), addrs)
	n3.refuses(target("c"), ipam.ErrAddressInUse,
		"Pod ns/pod-b on node n2 still holds "+addrs[0]+" after an earlier migration; delete that pod only if it does not run the guest")

	n2.ok(n2.Promote(ctx, ep.Key))
	n3.refuses(target("c"), ipam.ErrAddressInUse, "Pod ns/pod-a on node n1 still holds "+addrs[0]+" after an earlier migration")

	n1.leave("a")
	n3.gets(target("c"), addrs)
}

// TestPersistentRace runs n2's whole ADD before each write of n1's.
func TestPersistentRace(t *testing.T) {
	t.Run("dual stack", func(t *testing.T) { raceForHandle(t, 2) })
	t.Run("another family on each node", func(t *testing.T) {
		on := func(node string) func(*model.Pool) {
			return func(p *model.Pool) { p.NodeSelector = sel(t, "rack == '"+node+"'") }
		}
		raceForHandle(t, 1, pool(t, "a", "10.0.0.0/24", 28, on("n1")), pool(t, "b", "fd00::/120", 124, on("n2")))
	})
}

// raceForHandle requires one winner with so many addresses. Each address takes two writes: the claim and the holder.
func raceForHandle(t *testing.T, addresses int, pools ...model.Pool) {
	for at := range 2 * addresses {
		n1, n2 := pair(t, pools...)
		h, writes := n1.hook(), 0
		var second error
		h.update = func(b *ipam.Block) error {
			if writes == at {
				_, second = n2.Assign(ctx, replica("b"))
			}
			writes++
			return h.Store.Update(ctx, b)
		}
		_, first := n1.Assign(ctx, replica("a"))
		if (first == nil) == (second == nil) {
			t.Fatalf("write %d: %v and %v; want one winner", at, first, second)
		}
		n1.leave("a")
		n2.leave("b")
		n1.holders(addresses, "/")
	}
}

// TestPersistentLateWrite fails each write of an ADD, restarts the agent, and applies the write before or after that.
func TestPersistentLateWrite(t *testing.T) {
	for _, c := range []struct{ exists, late bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		for at := range map[bool]int{false: 4, true: 2}[c.exists] {
			n1, n2 := pair(t)
			if c.exists {
				n2.add(replica("old"))
				n2.leave("old")
			}
			h, writes := n1.hook(), 0
			var delayed *ipam.Block
			h.update = func(b *ipam.Block) error {
				writes++
				if writes != at+1 {
					return h.Store.Update(ctx, b)
				}
				delayed = b.Clone()
				return ipamtest.ErrAway
			}
			n1.refuses(replica("a"), ipamtest.ErrAway, "")
			if !c.late {
				n1.ok(h.Store.Update(ctx, delayed.Clone()))
			}
			n1.reopen(snapshot())
			n1.flush()
			if h.Store.Update(ctx, delayed) == nil {
				t.Errorf("%+v: write %d was applied after the cleanup", c, at)
			}
			n2.add(replica("b"))
			n2.holders(2, "n2/")
		}
	}
}

// TestPersistentHandOff shows that a DEL needs no Store, and that the next pod does not wait for Linger.
func TestPersistentHandOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, snap := ipamtest.NewStore(), snapshot(pool(t, "a", "10.0.0.0/24", 28))
		slow := func(c *ipam.Config) { c.Linger, c.Patience = time.Hour, time.Minute }
		n1, n2 := open(t, "n1", s, snap, slow), open(t, "n2", s, snap, slow)
		addrs := n1.add(replica("a"))
		n1.flush()
		n1.client.Faults(0, 0, true)
		_, err := n1.Release(ctx, "a", "")
		n1.ok(err)
		n1.client.Faults(0, 0, false)
		done := make(chan error)
		go func() { done <- n1.Run(t.Context()) }()
		t.Cleanup(func() { n1.ok(<-done) })
		start := time.Now()
		n2.gets(replica("b"), addrs)
		t.Logf("the next pod waited %s", time.Since(start))
	})
}

func TestPersistentFenced(t *testing.T) {
	n1, n2 := pair(t, pool(t, "a", "10.0.0.0/24", 28))
	var superseded model.AttachmentKey
	n1.cfg.Superseded = func(key model.AttachmentKey) { superseded = key }
	n1.reopen(nil)
	watch := func() {
		snap := snapshot(pool(t, "a", "10.0.0.0/24", 28))
		for _, b := range blocks(t, n1.client.Store) {
			snap.Blocks = append(snap.Blocks, ipamtest.Seen(b))
		}
		n1.Set(snap)
		n1.ok(n1.Flush(ctx, false))
	}
	addrs := n2.add(replica("first"))
	backup := blocks(t, n1.client)
	n2.leave("first")
	n1.now.Add(10)
	n2.now.Add(20)
	watch()
	key := n1.gets(replica("a"), addrs).Key
	watch()

	// A restored block names the previous pod.
	n1.controller(func(b *ipam.Block, i int) { b.Slots[i] = backup[b.CIDR.String()].Slots[i] })
	watch()
	if superseded == key || len(n1.Problems()) != 1 {
		t.Errorf("an older holder: superseded %v, problems %v", superseded, n1.Problems())
	}
	n1.controller(func(b *ipam.Block, i int) { b.Slots[i] = b.Slots[i].WithoutHolder("n2") })
	n1.flush()
	n1.holders(1, "n1/")
	watch()

	n1.controller(func(b *ipam.Block, i int) { b.Slots[i] = b.Slots[i].WithoutHolder("n1") })
	n2.gets(replica("b"), addrs)
	watch()
	if p := n1.Problems(); len(p) != 1 || !strings.Contains(p[0].Message, "Pod ns/db-0 of node n2") || superseded != key {
		t.Errorf("problems %v, superseded %v", p, superseded)
	}
	if err := n1.Promote(ctx, key); !errors.Is(err, ipam.ErrNotHolder) {
		t.Errorf("Promote: %v", err)
	}
	n1.leave("a")
	n1.holders(1, "n2/")
}

func TestPersistentRecovery(t *testing.T) {
	for _, c := range []struct {
		name                  string
		link, journal, backup bool
	}{
		{"journal lost", true, false, true}, {"backup lost too", true, false, false},
		{"reboot", false, true, false}, {"reinstallation", false, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t)
			ep := h.gets(target("b"), open(t, "n2", h.store, h.snap).add(machine("a")))
			if c.link {
				h.links["b"] = model.Endpoint{Key: ep.Key, Network: ep.Network, HostInterface: "calib"}
			}
			if !c.journal {
				h.ok(os.RemoveAll(h.cfg.JournalDir))
			}
			if !c.backup {
				h.ok(os.RemoveAll(h.cfg.BackupDir))
			}
			h.reopen(h.snap)
			h.flush()
			if c.link {
				h.holders(1, "n2/n1")
				if got, _ := h.Endpoint(ep.Key); !got.Standby || got.Owner != ep.Owner || !slices.Equal(got.Addresses, ep.Addresses) {
					t.Errorf("recovered %+v, want %+v", got, ep)
				}
				_, err := h.Retain(ctx, "net", nil)
				h.ok(err)
				h.ok(h.HandBack(ctx))
			}
			h.holders(1, "n2/")
			journal, err := os.ReadFile(filepath.Join(h.cfg.JournalDir, "journal"))
			if err != nil || strings.Contains(string(journal), ".vmi.") {
				t.Errorf("0.5.0 would free a handle that the journal names: %q, %v", journal, err)
			}
		})
	}
}

func TestPersistentFollows(t *testing.T) {
	for name, change := range map[string]func(*model.Snapshot, *model.AddressRequest){
		"another rack":   func(s *model.Snapshot, _ *model.AddressRequest) { s.Pools[0].NodeSelector = sel(t, "rack == 'n1'") },
		"strictAffinity": func(s *model.Snapshot, _ *model.AddressRequest) { s.IPAM.StrictAffinity = true },
		"disabled pool":  func(s *model.Snapshot, _ *model.AddressRequest) { s.Pools[0].Disabled = true },
		"pool annotation": func(s *model.Snapshot, r *model.AddressRequest) {
			s.Pools = append(s.Pools, pool(t, "b", "10.1.0.0/24", 28))
			r.IPv4Pools = []string{"b"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := pool(t, "a", "10.0.0.0/24", 28)
			n1, n2 := pair(t, a)
			addrs := n1.add(replica("a"))
			n1.leave("a")
			snap, r := snapshot(a), replica("b")
			change(snap, &r)
			n1.Set(snap)
			n1.flush()
			n2.Set(snap)
			n2.gets(r, addrs)
		})
	}
}

func TestPersistentFamilyAdded(t *testing.T) {
	n1, n2 := pair(t)
	r := machine("a")
	r.SkipIPv6 = true
	addrs := n1.add(r)
	n2.gets(target("b"), addrs)
	n1.leave("a")
	n2.leave("b")
	if got := n2.add(machine("c")); len(got) != 2 || got[0] != addrs[0] {
		t.Errorf("got %v after %v", got, addrs)
	}
}

func TestPersistentRenumbering(t *testing.T) {
	n1, _ := pair(t)
	at := func(r model.AddressRequest, addr string) model.AddressRequest {
		r.Addresses = []netip.Addr{netip.MustParseAddr(addr)}
		return r
	}
	collect := func(b *ipam.Block, i int) {
		if b.Slots[i].Retired() {
			b.Release(i, time.Time{})
		}
	}
	n1.add(at(machine("a"), "10.0.0.1"))
	n1.leave("a")
	n1.add(at(req("other"), "10.0.0.2"))
	n1.refuses(at(machine("b"), "10.0.0.2"), ipam.ErrAddressInUse, "other")
	n1.controller(collect)
	n1.refuses(at(req("c"), "10.0.0.1"), ipam.ErrAddressInUse, "allocates it to a workload without a pod")

	n1.refuses(at(machine("b"), "10.0.0.3"), ipam.ErrAddressInUse, "10.0.0.1 is not freed yet")
	n1.controller(collect)
	n1.gets(at(machine("b"), "10.0.0.3"), []string{"10.0.0.3"})
	n1.add(at(req("c"), "10.0.0.1"))
	n1.leave("b")

	n1.Set(snapshot(pool(t, "new", "10.1.0.0/28", 28)))
	n1.falls(machine("d"), "10.0.0.3 is in no IPPool")
	n1.leave("d")
	n1.controller(func(b *ipam.Block, i int) { b.Release(i, time.Time{}) })
	n1.add(machine("d"))
	n1.holders(1, "n1/")
}

func TestPersistentUnsupported(t *testing.T) {
	n1, _ := pair(t, pool(t, "a", "10.0.0.0/16", 28, func(p *model.Pool) {
		p.UsePodCIDR = true
		p.PodCIDR = netip.MustParsePrefix("10.0.1.0/24")
	}))
	n1.falls(replica("a"), "podCIDR")
	n1.falls(machine("b"), "podCIDR")
	n1.refuses(target("c"), ipam.ErrRenumbers, "persistent-addresses=false")
	n1.flush()
	n1.holders(0, "")

	n1, _ = pair(t)
	for _, network := range []string{"net.vmi.other", "net.sts", "net.vmi", strings.Repeat("n", 101)} {
		r := replica("a")
		r.Network = network
		n1.falls(r, "rename the network")
		n1.leave("a")
	}
	for ifName, network := range map[string]string{"eth0": "net", "net1": "net", "net2": "second", "net3": "a.vmi.b"} {
		r := machine("a")
		r.Key.IfName, r.Network = ifName, network
		n1.add(r)
	}
	n1.flush()
	n1.holders(4, "n1/")
}

func TestPersistentFullPool(t *testing.T) {
	n1, n2 := pair(t, pool(t, "a", "10.0.0.0/31", 31))
	n1.add(machine("a"))
	n1.add(replica("b"))
	n1.leave("a")
	const text = "keep 1 of its addresses, such as [10.0.0.0]"
	n2.refuses(req("c"), ipam.ErrExhausted, text)
	if w := n2.Faults().Messages(); len(w) != 1 || !strings.Contains(w[0], text) {
		t.Errorf("warnings %v", w)
	}
	n2.gets(machine("d"), []string{"10.0.0.0"})
}

// TestPersistentCalico uses the attributes of cmdAdd in Calico 3.32.1 (cni-plugin/pkg/ipamplugin).
func TestPersistentCalico(t *testing.T) {
	n1, n2 := pair(t)
	cidr := netip.MustParsePrefix("10.0.0.0/28")
	source := map[string]string{
		"node": "n1", "namespace": "ns", "pod": "pod-a", "timestamp": "2027-01-15 08:00:00 +0000 UTC",
		"vmi-name": "vm", "vmi-uid": "instance", "vm-uid": "machine",
	}
	b := ipam.NewBlock(cidr, "n1", time.Time{})
	b.Slots[0] = ipam.Slot{Handle: "net.vmi.ns.vm", Attrs: source}
	b.Unallocated = b.Unallocated[1:]
	n1.ok(n1.client.Create(ctx, b))
	slot := func() ipam.Slot { return blocks(t, n1.client)[cidr.String()].Slots[0] }

	ep := n2.gets(target("b"), []string{"10.0.0.0"})
	want := maps.Clone(source)
	maps.Copy(want, map[string]string{"node": "n2", "pod": "pod-b", "vmim-uid": "migration", "container": "b", "interface": "eth0"})
	if s := slot(); !maps.Equal(s.Attrs, source) || !maps.Equal(s.Alternate, want) {
		t.Errorf("slot %v, want the alternate %v", s, want)
	}
	var recovered []model.Endpoint
	n1.cfg.OwnerRecovered = func(ep model.Endpoint) { recovered = append(recovered, ep) }
	n1.reopen(snapshot(pool(t, "a", "10.0.0.0/24", 28)))
	adopted := model.Endpoint{Key: req("a").Key, Network: "net", Namespace: "ns", Pod: "pod-a", Addresses: ep.Addresses}
	n1.ok(n1.Adopt(ipam.Adoption{Endpoints: []model.Endpoint{adopted}, Blocks: map[netip.Addr]netip.Prefix{cidr.Addr(): cidr}}))
	n1.flush()
	if got := n1.Endpoints()[0]; got.Owner != machine("a").Owner || got.Standby || slot().Attrs["container"] != "a" {
		t.Errorf("adopted %+v, slot %v", got, slot())
	}
	n1.flush()
	if len(recovered) != 1 || recovered[0].Key != adopted.Key || recovered[0].Owner != machine("a").Owner {
		t.Errorf("OwnerRecovered got %+v, want one call with the owner", recovered)
	}
	n1.leave("a")
	n2.leave("b")
	if s := slot(); s.Handle != "net.vmi.ns.vm" || s.Attrs != nil || s.Alternate != nil {
		t.Errorf("vacant slot %v", s)
	}
}

// TestPersistentHandles starts with the examples of Calico's CreateVMHandleID.
func TestPersistentHandles(t *testing.T) {
	vm, set, long := model.KindVirtualMachine, model.KindStatefulSet, strings.Repeat("x", 100)
	for _, c := range [][5]string{
		{"k8s-pod-network", vm, "default", "vm1", "k8s-pod-network.vmi.default.vm1"},
		{"multus-net1", vm, "default", "vm1", "multus-net1.vmi.default.vm1"},
		{"k8s-pod-network", vm, "default", long, "k8s-pod-network.vmi.default." + long},
		{"k8s-pod-network", vm, "default", long + "y", "k8s-pod-network.vmi._NCwelnRwV1fJgmyuDI1wdJUXmY03ar0PtgZE8TNTAhc"},
		{long, vm, "default", long + "y", long + ".vmi._NCwelnRwV1fJgmyuDI1wdJ"},
		{"a.b", vm, "sts", "c.vmi.d", "a.b.vmi.sts.c.vmi.d"},
		{"a.b", set, "vmi", "c.sts.d-0", "a.b.sts.vmi.c.sts.d-0"},
	} {
		w := ipam.Workload{Network: c[0], Kind: c[1], Namespace: c[2], Name: c[3]}
		held := ipam.Slot{Handle: c[4], Attrs: map[string]string{"node": "n1", "namespace": w.Namespace, "vmi-name": w.Name}}
		vacant := held.WithoutHolder("n1")
		if got, _ := vacant.Workload(); w.Handle() != c[4] || got != w || !vacant.Vacant() {
			t.Errorf("%v: handle %s, vacant slot %v of %v", c, w.Handle(), vacant, got)
		}
	}
}

// TestPersistentRestoredLocalHolder restores blocks that name the machine's previous pod on the same node.
func TestPersistentRestoredLocalHolder(t *testing.T) {
	for _, want := range []string{"n1/", "n2/n1"} {
		n1, n2 := pair(t)
		pod := machine
		if want == "n2/n1" {
			n2.add(machine("source"))
			pod = target
		}
		addrs := n1.add(pod("a"))
		backup := blocks(t, n1.client)
		n1.leave("a")
		key := n1.gets(pod("b"), addrs).Key
		n1.controller(func(b *ipam.Block, i int) { b.Slots[i] = backup[b.CIDR.String()].Slots[i] })
		n1.flush()
		n1.holders(2, want)
		if p := n1.Problems(); len(p) > 0 {
			t.Errorf("%s: problems %v", want, p)
		}
		n1.ok(n1.Promote(ctx, key))
	}
}

// TestPersistentWaitPollsBlock counts lists, because each of them reads all blocks during a takeover.
func TestPersistentWaitPollsBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := pool(t, "a", "10.0.0.0/24", 28)
		n1, n2 := pair(t, a)
		addrs := n1.add(replica("a"))
		n2.cfg.Patience = 10 * time.Second
		n2.reopen(snapshot(a))
		n2.flush()
		h := n2.hook()
		h.onGet = func() {
			if h.gets == 3 {
				n1.leave("a")
			}
		}
		if ep, err := n2.Assign(ctx, replica("b")); err != nil || !slices.Equal(strs(ep.Addresses), addrs) || len(h.lists) != 2 {
			t.Errorf("got %v, %v after %d lists; want %v after 2", ep.Addresses, err, len(h.lists), addrs)
		}
	})
}
