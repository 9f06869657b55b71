package nftables_test

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/nftables"
	"github.com/causeway-net/causeway/felix/policy"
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
	k.resume <- struct{}{}
	sandbox.Until(t, "the second set is read", func() bool { return len(k.reading) == 2 })
	if got := strings.Count(table(n), ".200.0 "); got != 3 || r.Status().Waiting > 0 {
		t.Errorf("%d of 3 members were added during the resync: %+v", got, r.Status())
	}
	r.Apply(&remove)
	close(k.resume)
	sandbox.Until(t, "the table is repaired", func() bool { return table(n) == before })
}
