package admission_test

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/ipam/manifest"
)

const holderRule = "its own node's holder of a persistent address"

// machineSlot has holders on the given nodes. An empty name means no holder.
func machineSlot(active, alternate string) ipam.Slot {
	holder := func(node string) map[string]string {
		if node == "" {
			return nil
		}
		return map[string]string{ipam.AttrNode: node, ipam.AttrNamespace: "ns", ipam.AttrPod: "virt-launcher-" + node, ipam.AttrVMIName: "vm"}
	}
	return ipam.Slot{Handle: "net.vmi.ns.vm", Attrs: holder(active), Alternate: holder(alternate)}
}

// TestHolders tries changes of a persistent slot with node1's token, in node1's block.
func TestHolders(t *testing.T) {
	c := setUp(t)
	vm, free := machineSlot, ipam.Slot{}
	renamed := func(s ipam.Slot, handle string) ipam.Slot {
		s.Handle = handle
		return s
	}
	ordinary := ipam.Slot{Handle: "net.abc", Attrs: map[string]string{ipam.AttrNode: own}}
	named := ipam.Slot{Handle: "net.vmi.ns.vm", Attrs: map[string]string{ipam.AttrNamespace: "ns", ipam.AttrVMIName: "vm"}}
	edited := vm(other, own)
	edited.Attrs[ipam.AttrPod] = "another"
	for i, tc := range []struct {
		name     string
		from, to ipam.Slot
		refusal  string
	}{
		{"create", ordinary, vm(own, ""), ""},
		{"restore", free, vm("", own), ""},
		{"join", vm("", ""), vm(own, ""), ""},
		{"join a hashed handle", named, vm(own, ""), ""},
		{"join as target", vm(other, ""), vm(other, own), ""},
		{"promote", vm(other, own), vm(own, other), ""},
		{"promote without a source", vm("", own), vm(own, ""), ""},
		{"leave", vm(own, ""), vm("", ""), ""},
		{"leave a hashed handle", vm(own, ""), named, ""},
		{"leave as active", vm(own, other), vm("", other), ""},
		{"leave as alternate", vm(other, own), vm(other, ""), ""},
		{"free an ordinary address of a network with an infix", renamed(ordinary, "a.vmi.b.abc"), free, ""},

		{"free ours", vm(own, ""), free, slotsRule},
		{"free a shared one", vm(own, other), free, slotsRule},
		{"free a vacant one", vm("", ""), free, slotsRule},
		{"make it ordinary", vm("", ""), renamed(ordinary, "net.vmi.ns.vm"), slotsRule},
		{"create a vacant one", free, vm("", ""), slotsRule},
		{"create with another's holder", free, vm(own, other), slotsRule},
		{"change the handle", vm(own, ""), renamed(vm(own, ""), "net.vmi.ns.x"), holderRule},
		{"overwrite the active", vm(other, ""), vm(own, ""), holderRule},
		{"overwrite the alternate", vm(other, "node3"), vm(other, own), holderRule},
		{"remove the active", vm(other, own), vm("", own), holderRule},
		{"remove the alternate", vm(own, other), vm(own, ""), holderRule},
		{"edit the active", vm(other, own), edited, holderRule},
		{"add another's holder", vm(own, ""), vm(own, other), holderRule},
		{"exchange two others", vm(other, "node3"), vm("node3", other), holderRule},
		{"share a replica's", renamed(vm(other, ""), "net.sts.ns.a-0"), renamed(vm(other, own), "net.sts.ns.a-0"), holderRule},
	} {
		t.Run(tc.name, func(t *testing.T) {
			set := func(s ipam.Slot) func(*ipam.Block) {
				return func(b *ipam.Block) { b.Slots[1] = s }
			}
			b := block(t, fmt.Sprintf("10.91.%d.0/29", i), own, map[int]string{1: own})
			rewrite(t, b, set(tc.from))
			b = c.put(t.Context(), t, b)
			rewrite(t, b, set(tc.to))
			_, err := c.blocks.Update(t.Context(), b, metav1.UpdateOptions{})
			if tc.refusal == "" {
				must(t, err)
				return
			}
			refused(t, err, tc.refusal)
		})
	}
}

// TestHoldersOfAgents migrates a machine between two Allocators that have their nodes' tokens.
func TestHoldersOfAgents(t *testing.T) {
	c := setUp(t)
	log := slog.New(slog.DiscardHandler)
	snap := &model.Snapshot{
		Nodes: []model.Node{{Name: own}, {Name: other}}, IPAM: model.IPAMConfig{AutoAllocateBlocks: true, MaxBlocksPerHost: 1000},
		Pools: []model.Pool{{Name: "p", CIDR: netip.MustParsePrefix("10.92.0.0/24"), BlockSize: 26, AllowedUses: []model.Use{model.UseWorkload}}},
	}
	admin, err := kube.New(kube.Config{Clients: c.admin, Log: log})
	must(t, err)
	var agents []*ipam.Allocator
	var ep model.Endpoint
	expect := func(active, alternate string) *ipam.Block {
		t.Helper()
		list, err := ipam.Collect(admin.List(t.Context(), ipam.Query{Handle: "net.vmi.ns.moving"}))
		if err != nil || len(list) != 1 {
			t.Fatalf("%d blocks, %v", len(list), err)
		}
		b := list[0]
		s := b.Slots[b.Ordinal(ep.Addresses[0])]
		if s.Attrs[ipam.AttrNode] != active || s.Alternate[ipam.AttrNode] != alternate || len(b.Waiting) > 0 {
			t.Fatalf("slot %v, waiting %v; want holders on %q and %q", s, b.Waiting, active, alternate)
		}
		return b
	}
	for _, node := range []string{own, other} {
		store, err := kube.New(kube.Config{Clients: agentClients(t, c.admin, node), Node: node, Log: log})
		must(t, err)
		a, err := ipam.New(ipam.Config{Node: node, Store: store, JournalDir: t.TempDir(), Log: log})
		must(t, err)
		defer a.Close()
		a.Set(snap)
		ep, err = a.Assign(t.Context(), model.AddressRequest{
			Key: model.AttachmentKey{ContainerID: "c", IfName: "eth0"}, Network: "net", Namespace: "ns", Pod: "on-" + node,
			Persistence: model.Persistence{Owner: model.AddressOwner{Kind: model.KindVirtualMachine, Name: "moving", UID: "1"}, MigrationTarget: node == other},
		})
		must(t, err)
		agents = append(agents, a)
	}
	b := expect(own, other)
	borrowed, err := ipam.Collect(admin.List(t.Context(), ipam.Query{Borrower: other}))
	if err != nil || !slices.ContainsFunc(borrowed, b.Equal) {
		t.Errorf("the target's node has no borrower label: %v", err)
	}
	start := time.Now()
	must(t, agents[1].Promote(t.Context(), ep.Key))
	t.Logf("Promote took %s", time.Since(start))

	// The active node creates a deleted block again.
	_, err = agents[0].Release(t.Context(), "c", "")
	must(t, err)
	expect(other, own)
	must(t, agents[0].HandBack(t.Context()))
	must(t, agents[1].SetStandby(ep.Key, false))
	must(t, admin.Delete(t.Context(), expect(other, "")))
	must(t, agents[1].Flush(t.Context(), true))
	expect(other, "")

	_, err = agents[1].Release(t.Context(), "c", "")
	must(t, err)
	must(t, agents[1].Flush(t.Context(), false))
	must(t, admin.Delete(t.Context(), expect("", "")))
}

// TestBlockChangesOwner passes a block with a vacant address between two Allocators that have their nodes' tokens.
func TestBlockChangesOwner(t *testing.T) {
	c, ctx := setUp(t), t.Context()
	log := slog.New(slog.DiscardHandler)
	cidr := netip.MustParsePrefix("10.94.0.0/28")
	newAgent := func(node string) *ipam.Allocator {
		store, err := kube.New(kube.Config{Clients: agentClients(t, c.admin, node), Node: node, Log: log})
		must(t, err)
		a, err := ipam.New(ipam.Config{Node: node, Store: store, JournalDir: t.TempDir(), Log: log})
		must(t, err)
		t.Cleanup(func() { must(t, a.Close()) })
		return a
	}
	snapshot := func(disabled bool) *model.Snapshot {
		return &model.Snapshot{
			Nodes: []model.Node{{Name: own}, {Name: other}}, IPAM: model.IPAMConfig{AutoAllocateBlocks: true, StrictAffinity: true, MaxBlocksPerHost: 1000},
			Pools: []model.Pool{{Name: "p", CIDR: cidr, BlockSize: 28, Disabled: disabled, AllowedUses: []model.Use{model.UseWorkload}}},
		}
	}
	admin, err := kube.New(kube.Config{Clients: c.admin, Log: log})
	must(t, err)
	expect := func(owner string) *ipam.Block {
		t.Helper()
		list, err := ipam.Collect(admin.List(ctx, ipam.Query{VacantIn: "stopped"}))
		if err != nil || len(list) != 1 || list[0].Node() != owner {
			t.Fatalf("got %v, %v; want one block with the owner %q", list, err, owner)
		}
		return list[0]
	}
	req := model.AddressRequest{Key: model.AttachmentKey{ContainerID: "c", IfName: "eth0"}, Network: "net", Namespace: "stopped", Pod: "pod"}

	first := newAgent(own)
	first.Set(snapshot(false))
	machine := req
	machine.Owner = model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm", UID: "1"}
	_, err = first.Assign(ctx, machine)
	must(t, err)
	_, err = first.Release(ctx, "c", "")
	must(t, err)
	first.Set(snapshot(true))
	must(t, first.Flush(ctx, false))
	expect("")

	second := newAgent(other)
	second.Set(snapshot(false))
	_, err = second.Assign(ctx, req)
	must(t, err)
	must(t, admin.Delete(ctx, expect(other)))
}

// TestLongHoldersInLargestBlock removes 512 holders from 4096 persistent addresses in one write, within CEL's budget.
func TestLongHoldersInLargestBlock(t *testing.T) {
	c := setUp(t)
	in := ipam.NewBlock(netip.MustParsePrefix("10.93.0.0/20"), own, time.Unix(1700000000, 0))
	in.Unallocated = nil
	for i := range in.Slots {
		in.Slots[i] = machineSlot(other, "")
		if i%8 == 0 {
			in.Slots[i] = machineSlot(own, other)
		}
		in.Slots[i].Handle = fmt.Sprintf("k8s-pod-network.vmi.ns.%040d", i)
	}
	b := manifest.ToV3(in, 1)
	b.Labels = kube.HandleLabels(in)
	b = c.put(t.Context(), t, b)
	rewrite(t, b, func(x *ipam.Block) {
		for i, s := range x.Slots {
			x.Slots[i] = s.WithoutHolder(own)
		}
	})
	note(b, b.Generation+1)
	_, err := c.blocks.Update(t.Context(), b, metav1.UpdateOptions{})
	must(t, err)
}
