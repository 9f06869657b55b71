package speaker

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

func TestPack(t *testing.T) {
	encode := func(m proto.Message) *anypb.Any {
		a, err := anypb.New(m)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	for _, multiprotocol := range []bool{false, true} {
		event := func(prefix string, hops ...string) (paths []*api.Path) {
			for _, hop := range hops {
				nlri := encode(&api.IPAddressPrefix{Prefix: prefix, PrefixLen: 24})
				attr := encode(&api.NextHopAttribute{NextHop: hop})
				if multiprotocol {
					attr = encode(&api.MpReachNLRIAttribute{NextHops: []string{hop}, Nlris: []*anypb.Any{nlri}})
				}
				paths = append(paths, &api.Path{Nlri: nlri, Pattrs: []*anypb.Any{attr}})
			}
			return paths
		}
		with := func(change func(*api.Path)) []*api.Path {
			paths := event("b", "x", "y")
			change(paths[1])
			return paths
		}
		first := event("a", "x", "y")
		for difference, e := range map[string][]*api.Path{
			"next hop":         event("b", "x", "z"),
			"number of paths":  event("b", "x"),
			"two prefixes":     slices.Concat(event("b", "x"), event("c", "y")),
			"withdrawal":       with(func(p *api.Path) { p.IsWithdraw = true }),
			"invalid next hop": with(func(p *api.Path) { p.IsNexthopInvalid = true }),
			"peer":             with(func(p *api.Path) { p.NeighborIp = "fe80::1" }),
			"AS":               with(func(p *api.Path) { p.SourceAsn = 1 }),
			"router ID":        with(func(p *api.Path) { p.SourceId = "192.0.2.1" }),
			"family":           with(func(p *api.Path) { p.Family = &api.Family{Afi: api.Family_AFI_IP6} }),
		} {
			if pack(first, e) || pack(e, first) {
				t.Errorf("multiprotocol %t: packed despite the %s", multiprotocol, difference)
			}
		}
		want := []byte("\x05\x08\x18\x12\x01b\x05\x08\x18\x12\x01c")
		if !pack(first, event("b", "x", "y")) || !pack(first, event("c", "x", "y")) || !bytes.Equal(first[0].NlriBinary, want) {
			t.Errorf("multiprotocol %t: packed %q, want %q", multiprotocol, first[0].NlriBinary, want)
		}
	}
}

// TestFlood: a large table goes in few messages, and a single route after it is not delayed.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sink{}
		g := gather(s)
		g.packed = true
		defer g.close()
		for i, step := range []struct {
			routes int
			wait   time.Duration
			sent   int
		}{
			{floodPaths, gatherFor, 1},
			{floodPaths, gatherFor, 1},
			{gatherPaths - floodPaths, 0, 2},
			{1, floodFor, 3},
			{1, gatherFor, 4},
		} {
			for n := range step.routes {
				if err := g.SendMsg(table(fmt.Sprint(i, ".", n, "/"))); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(step.wait)
			synctest.Wait()
			if want := []string{"0.0/1", "1.0/1", "3.0/1", "4.0/1"}[:step.sent]; !slices.Equal(s.seen(), want) {
				t.Fatalf("step %d: sent %q, want %q", i, s.seen(), want)
			}
		}
	})
}

// TestPackMixed: routes and withdrawals are packed apart, and no route passes the withdrawal of its prefix.
func TestPackMixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sink{}
		g := gather(s)
		g.packed = true
		for _, e := range []string{"+a", "-b", "+c", "-d", "+d"} {
			m := table(e[1:])
			m.GetTable().Paths[0].IsWithdraw = e[0] == '-'
			if err := g.SendMsg(m); err != nil {
				t.Fatal(err)
			}
		}
		g.close()
		if want := []string{"a1b1", "d1"}; !slices.Equal(s.seen(), want) {
			t.Errorf("sent %q, want %q", s.seen(), want)
		}
	})
}
