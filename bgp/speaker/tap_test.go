package speaker

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/causeway-net/causeway/test/sandbox"
)

// transcript records the events of a watch, with one line for each session state, End-of-RIB and prefix. It decodes
// them with the standard protobuf decoder.
type transcript struct {
	t *testing.T

	mu    sync.Mutex
	lines []string
	grown chan struct{}
}

func newTranscript(t *testing.T) *transcript { return &transcript{t: t, grown: make(chan struct{}, 1)} }

func (s *transcript) send(m any) error {
	s.note(m.(*api.WatchEventResponse))
	return nil
}

func (s *transcript) note(ev *api.WatchEventResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := ev.GetPeer(); e.GetType() == api.WatchEventResponse_PeerEvent_END_OF_INIT {
		s.lines = append(s.lines, "begin")
	} else if e != nil {
		c, x := e.Peer.Conf, e.Peer.State
		s.lines = append(s.lines, fmt.Sprintf("peer %s %s %s %s id %s AS %d/%d local %d/%d %s",
			x.NeighborAddress, x.SessionState, x.AdminState, e.Type, x.RouterId, c.PeerAsn, x.PeerAsn, c.LocalAsn, x.LocalAsn, c.NeighborAddress))
	}
	for paths := ev.GetTable().GetPaths(); len(paths) > 0; {
		first, n := paths[0], 1
		for n < len(paths) && proto.Equal(paths[n].Nlri, first.Nlri) {
			n++
		}
		set := s.describe(paths[:n])
		paths = paths[n:]
		if first.Nlri == nil {
			s.lines = append(s.lines, "eor"+set)
			continue
		}
		for nlri, more := first.Nlri.Value, first.NlriBinary; nlri != nil; {
			var p api.IPAddressPrefix
			if err := proto.Unmarshal(nlri, &p); err != nil || !first.Nlri.MessageIs(&p) {
				s.t.Errorf("%s: %v", first.Nlri.TypeUrl, err)
			}
			s.lines = append(s.lines, fmt.Sprintf("route %s/%d%s", p.Prefix, p.PrefixLen, set))
			nlri, n = protowire.ConsumeBytes(more)
			more = more[max(n, 0):]
		}
	}
	select {
	case s.grown <- struct{}{}:
	default:
	}
}

func (s *transcript) describe(paths []*api.Path) (out string) {
	for _, p := range paths {
		out += fmt.Sprintf(" | %s from %s id %s AS %d", p.Family.Afi, p.NeighborIp, p.SourceId, p.SourceAsn)
		if p.IsNexthopInvalid {
			out += " invalid"
		}
		if p.IsWithdraw {
			out += " withdrawn"
			continue
		}
		for _, attr := range p.Pattrs {
			m, err := attr.UnmarshalNew()
			if err != nil {
				s.t.Error(err)
			}
			switch a := m.(type) {
			case *api.NextHopAttribute:
				out += " via " + a.NextHop
			case *api.MpReachNLRIAttribute:
				out += " mp " + a.NextHops[0]
			}
		}
	}
	return strings.ReplaceAll(out, "<nil>", "") // GoBGP prints a missing address as <nil>
}

// await blocks until n lines start with begin.
func (s *transcript) await(ctx context.Context, n int, begin string) {
	s.t.Helper()
	for {
		lines := s.normalized()
		if len(slices.DeleteFunc(lines, func(l string) bool { return !strings.HasPrefix(l, begin) })) >= n {
			return
		}
		select {
		case <-s.grown:
		case <-ctx.Done():
			s.t.Fatalf("fewer than %d lines start with %q in\n%s", n, begin, strings.Join(s.normalized(), "\n"))
		}
	}
}

// normalized returns the lines with each run of routes sorted by prefix. That is the only order that batching may
// change.
func (s *transcript) normalized() []string {
	s.mu.Lock()
	lines := slices.Clone(s.lines)
	s.mu.Unlock()
	for rest := lines; len(rest) > 0; {
		n := 0
		for n < len(rest) && strings.HasPrefix(rest[n], "route ") {
			n++
		}
		slices.SortStableFunc(rest[:n], func(a, b string) int {
			a, _, _ = strings.Cut(a, "|")
			b, _, _ = strings.Cut(b, "|")
			return strings.Compare(a, b)
		})
		rest = rest[max(n, 1):]
	}
	return lines
}

// randomUpdate returns an UPDATE that advertises or withdraws random prefixes from a small set, in a random encoding.
func randomUpdate(r *rand.Rand) *bgp.BGPMessage {
	var v4 []*bgp.IPAddrPrefix
	var mp []bgp.AddrPrefixInterface
	v6 := r.IntN(2) == 0
	for _, i := range r.Perm(40)[:1+r.IntN(20)] {
		p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(i), 7, 7}), []int{0, 16, 25, 32}[min(i, 1+i%3)]).Masked()
		q := netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, byte(i), 15: 7}), 4*p.Bits()).Masked()
		v4 = append(v4, bgp.NewIPAddrPrefix(uint8(p.Bits()), p.Addr().String()))
		if v6 {
			mp = append(mp, bgp.NewIPv6AddrPrefix(uint8(q.Bits()), q.Addr().String()))
		} else {
			mp = append(mp, v4[len(v4)-1])
		}
	}
	attrs := []bgp.PathAttributeInterface{
		bgp.NewPathAttributeOrigin(uint8(r.IntN(2))), // varies whether two peers' paths are equally good
		bgp.NewPathAttributeAsPath([]bgp.AsPathParamInterface{bgp.NewAsPathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint16{65002})}),
	}
	hop := bgp.NewPathAttributeNextHop(fmt.Sprint("198.51.100.", 1+r.IntN(3)))
	reach := bgp.NewPathAttributeMpReachNLRI([]string{"2001:db8::1", "2001:db8::2", "fe80::1"}[r.IntN(3)], mp)
	return []*bgp.BGPMessage{
		bgp.NewBGPUpdateMessage(nil, append(slices.Clip(attrs), hop), v4),
		bgp.NewBGPUpdateMessage(nil, append(slices.Clip(attrs), reach), nil),
		bgp.NewBGPUpdateMessage(nil, append(slices.Clip(attrs), hop, reach), nil),
		bgp.NewBGPUpdateMessage(v4, nil, nil),
		bgp.NewBGPUpdateMessage(nil, []bgp.PathAttributeInterface{bgp.NewPathAttributeMpUnreachNLRI(mp)}, nil),
	}[r.IntN(5)]
}

// TestRandomFeedMatchesWatchEvent checks that the feed reports the same events as GoBGP's public WatchEvent API. Three peers
// send random updates, mixed with local paths, policy changes and closed sessions.
func TestRandomFeedMatchesWatchEvent(t *testing.T) {
	for _, multipath := range []bool{true, false} {
		t.Run(fmt.Sprint("multipath ", multipath), func(t *testing.T) { compareWatches(t, multipath) })
	}
}

func compareWatches(t *testing.T, multipath bool) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	srv := server.NewBgpServer(server.LoggerOption(newLog(io.Discard, slog.LevelError)))
	f, got, want := newFeed(), newTranscript(t), newTranscript(t)
	tap(srv, f)
	go srv.Serve()
	t.Cleanup(srv.Stop)
	if !f.claim() {
		t.Fatal("a new feed cannot be claimed")
	}
	serving.Go(func() { _ = f.serve(ctx, got.send) })
	must(t, srv.WatchEvent(ctx, &api.WatchEventRequest{
		Peer: &api.WatchEventRequest_Peer{},
		Table: &api.WatchEventRequest_Table{Filters: []*api.WatchEventRequest_Table_Filter{
			{Type: api.WatchEventRequest_Table_Filter_BEST}, {Type: api.WatchEventRequest_Table_Filter_EOR},
		}},
	}, want.note))
	startBGP(ctx, t, srv, multipath)
	peers := []*testPeer{peerOf(ctx, t, srv, 1), peerOf(ctx, t, srv, 2), peerOf(ctx, t, srv, 3)}
	own, err := apiutil.NewPath(bgp.NewIPAddrPrefix(16, "10.3.0.0"), false, routeAttributes(), time.Now())
	must(t, err)
	for round, action := range []api.RouteAction{api.RouteAction_REJECT, api.RouteAction_ACCEPT, api.RouteAction_REJECT, api.RouteAction_ACCEPT} {
		for range 100 {
			peers[r.IntN(len(peers))].send(randomUpdate(r))
		}
		for _, p := range peers {
			p.send(bgp.NewEndOfRib([]bgp.RouteFamily{bgp.RF_IPv4_UC, bgp.RF_IPv6_UC}[round%2]))
		}
		want.await(ctx, (round+1)*len(peers), "eor")
		_, err := srv.AddPath(ctx, &api.AddPathRequest{Path: own})
		must(t, err)
		must(t, srv.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{
			Assignment: &api.PolicyAssignment{Name: "global", Direction: api.PolicyDirection_IMPORT, DefaultAction: action},
		}))
		must(t, srv.ResetPeer(ctx, &api.ResetPeerRequest{Address: peers[r.IntN(len(peers))].addr, Soft: true, Direction: api.ResetPeerRequest_IN}))
		must(t, srv.DeletePath(ctx, &api.DeletePathRequest{Path: own}))
	}
	must(t, peers[0].conn.Close())
	must(t, srv.DisablePeer(ctx, &api.DisablePeerRequest{Address: peers[1].addr}))
	must(t, srv.DeletePeer(ctx, &api.DeletePeerRequest{Address: peers[2].addr}))
	want.await(ctx, 1, "peer 127.0.0.1 IDLE UP STATE id 192.0.2.1")
	want.await(ctx, 1, "peer 127.0.0.2 IDLE DOWN STATE id 192.0.2.2")
	want.await(ctx, 1, "peer 127.0.0.3 IDLE UP UNKNOWN id 192.0.2.3")

	// Events may still be arriving, so add a final route and compare the transcripts up to it.
	last, err := apiutil.NewPath(bgp.NewIPv6AddrPrefix(16, "fe00::"), false, []bgp.PathAttributeInterface{
		bgp.NewPathAttributeOrigin(0), bgp.NewPathAttributeMpReachNLRI("::", []bgp.AddrPrefixInterface{bgp.NewIPv6AddrPrefix(16, "fe00::")}),
	}, time.Now())
	must(t, err)
	_, err = srv.AddPath(ctx, &api.AddPathRequest{Path: last})
	must(t, err)
	upToLast := func(s *transcript) []string {
		s.await(ctx, 1, "route fe00::/16")
		lines := s.normalized()
		return lines[:1+slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "route fe00::/16") })]
	}
	a, b := upToLast(got), upToLast(want)
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			t.Fatalf("line %d: the feed has\n%s\nand WatchEvent has\n%s", i, a[i], b[i])
		}
	}
	text := strings.Join(b, "\n")
	kinds := []string{" withdrawn", "ESTABLISHED", "AFI_IP6 from", "mp fe80::1", "1 mp ", "from  id "}
	if multipath {
		kinds = append(kinds, "1 | AFI_IP")
	}
	for _, kind := range kinds {
		if !strings.Contains(text, kind) {
			t.Errorf("none of %d lines has %q: the test does not cover that case", len(b), kind)
		}
	}
}
