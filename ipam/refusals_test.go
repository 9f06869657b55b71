package ipam_test

import (
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
)

func TestBlockCheck(t *testing.T) {
	for want, damage := range map[string]func(*ipam.Block){
		"want a network address":       func(b *ipam.Block) { b.CIDR = netip.MustParsePrefix("10.0.0.1/30") },
		"want one for each address":    func(b *ipam.Block) { b.Slots = b.Slots[:3] },
		"4 is outside the block":       func(b *ipam.Block) { b.Unallocated = append(b.Unallocated, 4) },
		"-1 is outside the block":      func(b *ipam.Block) { b.Unallocated = append(b.Unallocated, -1) },
		"1 is listed twice":            func(b *ipam.Block) { b.Unallocated = append(b.Unallocated, 1) },
		"2 has the handle net.pod":     func(b *ipam.Block) { b.Slots[2].Handle = "net.pod" },
		"has no handle and is missing": func(b *ipam.Block) { b.Unallocated = b.Unallocated[1:] },
	} {
		b := ipam.NewBlock(netip.MustParsePrefix("10.0.0.0/30"), "n1", time.Time{})
		if err := b.Check(); err != nil {
			t.Fatal(err)
		}
		damage(b)
		if err := b.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

// TestAddressOfLostEndpointIsRefused requests the address of a pod that only its block records (I1).
func TestAddressOfLostEndpointIsRefused(t *testing.T) {
	snap := snapshot(pool(t, "a", "10.0.0.0/24", 26))
	b := open(t, "n1", ipamtest.NewStore(), snap)
	addrs := []netip.Addr{netip.MustParseAddr(b.add(req("running"))[0])}
	b.flush()
	b.cfg.JournalDir = filepath.Join(t.TempDir(), "new")
	b.reopen(snap)
	b.flush()
	named := req("named")
	named.Addresses = addrs
	if _, err := b.Assign(ctx, named); !errors.Is(err, ipam.ErrAddressInUse) {
		t.Errorf("with ipAddrs: %v", err)
	}
	b.Set(snapshot())
	outside := req("outside")
	outside.NoIPAM = addrs
	if _, err := b.Assign(ctx, outside); !errors.Is(err, ipam.ErrAddressInUse) {
		t.Errorf("with ipAddrsNoIpam, after the pool was deleted: %v", err)
	}
}

func TestRequestedAddressesOfBothFamilies(t *testing.T) {
	b := open(t, "n1", ipamtest.NewStore(), snapshot(pool(t, "a", "10.0.0.0/24", 26), pool(t, "b", "fd00::/120", 122)))
	r := req("pod")
	r.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.6")}
	if _, err := b.Assign(ctx, r); err == nil || !strings.Contains(err.Error(), "at most one of each family") {
		t.Errorf("two IPv4 addresses: %v", err)
	}
	r.Addresses = []netip.Addr{netip.MustParseAddr("fd00::5"), netip.MustParseAddr("10.0.0.5")}
	if got := b.add(r); !slices.Equal(got, []string{"10.0.0.5", "fd00::5"}) {
		t.Errorf("got %v", got)
	}
}

func TestWiredNeedsTheAssignedAddresses(t *testing.T) {
	b := open(t, "n1", ipamtest.NewStore(), snapshot(pool(t, "a", "10.0.0.0/24", 26)))
	ep := model.Endpoint{Key: req("pod").Key, HostInterface: "cali1", Addresses: []netip.Addr{netip.MustParseAddr("10.9.0.1")}}
	if err := b.Wired(ctx, ep); err == nil {
		t.Error("an endpoint without an ADD was recorded")
	}
	b.add(req("pod"))
	if err := b.Wired(ctx, ep); err == nil {
		t.Error("an endpoint with another address was recorded")
	}
}

// TestFullPoolIsReported checks that a full pool causes a warning and a pod's event, and leaves the agent operational.
func TestFullPoolIsReported(t *testing.T) {
	var events []string
	b := open(t, "n1", ipamtest.NewStore(), nil, func(c *ipam.Config) {
		c.PodEvent = func(_, name, _, _, reason, _ string) { events = append(events, name+" "+reason) }
	})
	if err := b.Operational(); !errors.Is(err, ipam.ErrNotReady) || len(b.Faults().Messages()) > 0 {
		t.Errorf("before the first snapshot: error %v, warnings %q", err, b.Faults().Messages())
	}
	b.Set(snapshot(pool(t, "a", "10.0.0.0/32", 32)))
	if _, err := b.Assign(ctx, req("first")); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Assign(ctx, req("second")); !errors.Is(err, ipam.ErrExhausted) {
		t.Fatalf("in a full pool: %v", err)
	}
	if !slices.Equal(events, []string{"pod-second FailedAddress"}) {
		t.Errorf("events %q", events)
	}
	if err := b.Operational(); err != nil || len(b.Faults().Messages()) != 1 {
		t.Errorf("in a full pool: error %v, warnings %q", err, b.Faults().Messages())
	}
}
