package nftables_test

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/test/sandbox"
)

// steppedKernel delivers no notifications, and pauses before each read of a set.
type steppedKernel struct {
	*nftables.Host
	resync, reading, resume chan struct{}
}

func (k steppedKernel) Watch(ctx context.Context, lost func(), _ func(nftables.Change)) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.resync:
			lost()
		}
	}
}

func (k steppedKernel) Members(ctx context.Context, set string) ([]string, error) {
	k.reading <- struct{}{}
	select {
	case <-ctx.Done():
	case <-k.resume:
	}
	return k.Host.Members(ctx, set)
}

func addressMember(set, i int) policy.Member {
	return policy.Member{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{100, byte(64 + set), byte(i >> 8), byte(i)}), 32)}
}

// TestResyncOfLargeSets adds members during a resync, which must still repair changes that had no notification.
func TestResyncOfLargeSets(t *testing.T) {
	n := kerneltest.NewNode(t)
	k := steppedKernel{nftables.NewHost().Within(n.Lab.Within), make(chan struct{}), make(chan struct{}, 8), make(chan struct{})}
	r := startOn(t, k, nil)
	var create, add, remove policy.Delta
	for set := range 3 {
		s := policy.Set{ID: policy.AddressSetID(fmt.Sprint(set), policy.IPv4), Kind: policy.SetIP, Family: policy.IPv4}
		for i := range 2000 {
			s.Members = append(s.Members, addressMember(set, i))
		}
		extra := []policy.Member{addressMember(set, 200<<8)}
		create.NewSets = append(create.NewSets, s)
		add.ChangedSets = append(add.ChangedSets, policy.SetChange{ID: s.ID, Kind: s.Kind, Family: s.Family, Add: extra})
		remove.ChangedSets = append(remove.ChangedSets, policy.SetChange{ID: s.ID, Kind: s.Kind, Family: s.Family, Remove: extra})
	}
	r.Apply(&create)
	r.InSync()
	kerneltest.Must(t, r.Wait(t.Context()))
	before := table(n)
	sets := regexp.MustCompile(`set (\S+) {[^}]*elements = { ([\d.]+),`).FindAllStringSubmatch(n.Lab.Run(t, "nft", "list sets"), -1)
	if len(sets) != 3 {
		t.Fatalf("sets: %q", sets)
	}
	n.Lab.Run(t, "nft", fmt.Sprintf(`delete element inet causeway %s { %s }; add element inet causeway %[1]s { 192.0.2.1 };
		delete element inet causeway %[3]s { %s }; flush chain inet causeway workload-ingress`, sets[0][1], sets[0][2], sets[1][1], sets[1][2]))

	k.resync <- struct{}{}
	sandbox.Until(t, "the first set is read", func() bool { return len(k.reading) == 1 })
	r.Apply(&add)
	sandbox.Until(t, "the members are written", func() bool { return r.Status().Waiting == 0 })
	if got := strings.Count(table(n), ".200.0 "); got != 3 {
		t.Errorf("%d of 3 members were added during the resync: %+v", got, r.Status())
	}
	r.Apply(&remove)
	close(k.resume)
	sandbox.Until(t, "the table is repaired", func() bool { return table(n) == before })
}

// pausedKernel also reports each read of the table that skips sets.
type pausedKernel struct {
	steppedKernel
	skipped chan struct{}
}

func (k pausedKernel) ReadExcept(ctx context.Context, sets map[string]bool) (nftables.State, error) {
	k.skipped <- struct{}{}
	return k.Host.ReadExcept(ctx, sets)
}

// TestWritesDuringTheReadOfASet adds addresses, as DNS answers do, while a resync reads a large set.
func TestWritesDuringTheReadOfASet(t *testing.T) {
	for name, kind := range map[string]policy.SetKind{"addresses": policy.SetIP, "prefixes": policy.SetNet} {
		t.Run(name, func(t *testing.T) {
			host := nftables.NewHost().Within(sandbox.Runner(sandbox.NetNS(t)))
			k := pausedKernel{steppedKernel{host, make(chan struct{}), make(chan struct{}, 8), make(chan struct{})}, make(chan struct{}, 1)}
			r := startOn(t, k, nil)
			small := policy.Set{ID: policy.AddressSetID("small", policy.IPv4), Kind: policy.SetIP, Family: policy.IPv4}
			large := policy.Set{ID: policy.AddressSetID("large", policy.IPv4), Kind: kind, Family: policy.IPv4}
			for i := range 5000 {
				large.Members = append(large.Members, addressMember(0, 2*i))
			}
			if kind == policy.SetNet {
				large.Members = append(large.Members, policy.Member{Prefix: netip.MustParsePrefix("192.0.2.0/24")})
			}
			r.Apply(&policy.Delta{NewSets: []policy.Set{small, large}})
			r.InSync()
			kerneltest.Must(t, r.Wait(t.Context()))
			add := func(i int) {
				change := policy.SetChange{ID: small.ID, Kind: small.Kind, Family: small.Family, Add: []policy.Member{addressMember(1, i)}}
				r.Apply(&policy.Delta{ChangedSets: []policy.SetChange{change}})
			}

			k.resync <- struct{}{}
			sandbox.Until(t, "the large set is read", func() bool { return len(k.reading) == 1 })
			add(0)
			sandbox.Until(t, "the address is written", func() bool { return r.Status().Waiting == 0 })
			second := large
			second.ID = policy.AddressSetID("second", policy.IPv4)
			r.Apply(&policy.Delta{NewSets: []policy.Set{second}})
			kerneltest.Must(t, r.Wait(t.Context()))
			close(k.resume)
			for i := range 60 { // these transactions interrupt the dump; the small set stays below minLargeSet
				add(1 + i)
				kerneltest.Must(t, r.Wait(t.Context()))
			}
			sandbox.Until(t, "the read of the table skips the large set", func() bool { return len(k.skipped) == 1 })
			if n := len(k.reading); n < 2 {
				t.Errorf("%d reads, want one of the large set and one of the set that was added meanwhile", n)
			}
		})
	}
}
