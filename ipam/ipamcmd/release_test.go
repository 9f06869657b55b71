package ipamcmd

import (
	"context"
	"net/netip"
	"testing"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// racingStore lets another writer change the block before the first Update.
type racingStore struct {
	ipam.Store
	change func(*ipam.Slot)
}

func (s *racingStore) Update(ctx context.Context, b *ipam.Block) error {
	if s.change != nil {
		other, err := s.Get(ctx, b.CIDR)
		if err != nil {
			return err
		}
		s.change(&other.Slots[0])
		s.change = nil
		if err := s.Store.Update(ctx, other); err != nil {
			return err
		}
	}
	return s.Store.Update(ctx, b)
}

func TestRelease(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*ipam.Slot)
		freed  int
	}{
		"an unrelated write": {func(*ipam.Slot) {}, 2},
		"the machine starts": {func(s *ipam.Slot) { s.Attrs = map[string]string{ipam.AttrNode: "a", ipam.AttrVMIName: "vm"} }, 0},
		"another owner":      {func(s *ipam.Slot) { s.Handle = "net.vmi.shop.other" }, 0},
	} {
		store := &racingStore{ipamtest.NewStore(), tt.change}
		var blocks []v3.IPAMBlock
		for _, cidr := range []string{"10.0.0.0/30", "fd00::/126"} {
			b := ipam.NewBlock(netip.MustParsePrefix(cidr), "a", time.Now())
			b.Slots[0].Handle, b.Unallocated = "net.vmi.shop.vm", []int{1, 2, 3}
			if err := store.Create(t.Context(), b); err != nil {
				t.Fatal(err)
			}
			blocks = append(blocks, *manifest.ToV3(b, 1))
		}
		freed, err := release(t.Context(), store, list(blocks), netip.MustParseAddr("fd00::"))
		if len(freed) != tt.freed || (err == nil) != (tt.freed > 0) {
			t.Errorf("%s: freed %v, error %v", name, freed, err)
		}
		for b, err := range store.List(t.Context(), ipam.Query{}) {
			if err != nil || b.Slots[0].Persistent() != (tt.freed == 0) {
				t.Errorf("%s: block %+v, error %v", name, b, err)
			}
		}
	}
}
