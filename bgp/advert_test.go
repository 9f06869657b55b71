package bgp

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRandomChanges checks on random lists that Apply(from, Changes(from, to)) equals to, and that no change is redundant.
func TestRandomChanges(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	random := func() (out []Advert) {
		for i := range r.IntN(10) {
			if r.IntN(2) == 0 {
				out = append(out, Advert{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 32), LocalPref: uint32(r.IntN(2))})
			}
		}
		return out
	}
	for range 10000 {
		from, to := random(), random()
		was := slices.Clone(from)
		changes := Changes(from, to)
		if got := Apply(from, changes); !slices.EqualFunc(got, to, Advert.Equal) || !slices.EqualFunc(from, was, Advert.Equal) {
			t.Fatalf("seed %d: from %v to %v: changes %v, result of Apply %v", seed, was, to, changes, got)
		}
		for _, c := range changes {
			i, exists := FindAdvert(from, c.Prefix)
			if c.Gone && !exists || !c.Gone && exists && from[i].Equal(c.Advert) {
				t.Fatalf("seed %d: from %v to %v: %v changes nothing", seed, from, to, c)
			}
		}
	}
}

// TestWithServices checks that a pod's advert wins over a Service's for the same address. Other Service adverts get the
// attributes of their Service and of prefixAdvertisements.
func TestWithServices(t *testing.T) {
	snap := base()
	snap.BGP.PrefixCommunities = []model.PrefixCommunities{{CIDR: prefix("192.0.2.0/24"), Communities: []string{"65000:1"}}}
	own := []Advert{{Prefix: prefix("10.244.0.0/26")}, {Prefix: prefix("192.0.2.7/32")}}
	services := []Advert{
		{Prefix: prefix("10.96.0.0/12")}, {Prefix: prefix("192.0.2.7/32"), LocalOnly: true},
		{Prefix: prefix("192.0.2.8/32"), LocalOnly: true, Communities: []string{"65000:2"}, LocalPref: 7}, {Prefix: prefix("fd00:96::/108")},
	}
	want := []Advert{
		services[0], own[0], own[1],
		{Prefix: prefix("192.0.2.8/32"), LocalOnly: true, Communities: []string{"65000:1", "65000:2"}, LocalPref: 7}, services[3],
	}
	if got := WithServices(snap, own, services); !slices.EqualFunc(got, want, Advert.Equal) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
