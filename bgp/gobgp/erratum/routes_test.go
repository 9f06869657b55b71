package erratum

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

const (
	prefix4 = "198.51.100.0/24"
	prefix6 = "2001:db8:1::/48"
)

type attributes = []bgp.PathAttributeInterface

func reflectorClient(p *api.Peer) {
	p.RouteReflector = &api.RouteReflector{RouteReflectorClient: true, RouteReflectorClusterId: "1.0.0.1"}
}

func anyAS(p *api.Peer) { p.Conf.PeerAsn = 0 }

func (l *routeLab) softReset(p *rawPeer, direction api.ResetPeerRequest_SoftResetDirection) {
	l.t.Helper()
	_, err := l.client.ResetPeer(l.t.Context(), &api.ResetPeerRequest{Address: p.addr, Soft: true, Direction: direction})
	l.check(err)
}

// rejectCommunity returns a policy that rejects routes with the community 1:1, and its set.
func rejectCommunity(name string) (*api.Policy, *api.DefinedSet) {
	return &api.Policy{Name: name, Statements: []*api.Statement{{
		Name:       name,
		Conditions: &api.Conditions{CommunitySet: &api.MatchSet{Type: api.MatchSet_ANY, Name: name}},
		Actions:    &api.Actions{RouteAction: api.RouteAction_REJECT},
	}}}, &api.DefinedSet{DefinedType: api.DefinedType_COMMUNITY, Name: name, List: []string{"1:1"}}
}

func communities(values ...uint32) bgp.PathAttributeInterface {
	return bgp.NewPathAttributeCommunities(values)
}

const rejected = 1<<16 | 1

// TestLoops checks that a refused path replaces the peer's previous path, so that a longer path of another peer is used.
func TestLoops(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		backup := l.peer(65009)
		external := l.peer(65001, func(p *api.Peer) { p.Conf.LocalAsn = 65100 })
		allowing := l.peer(65002, func(p *api.Peer) { p.Conf.AllowOwnAsn = 1 })
		internal := l.peer(labAS, reflectorClient)
		set := func(ases ...uint32) *bgp.PathAttributeAsPath {
			a := asPath(65001)
			return bgp.NewPathAttributeAsPath(append(a.Value, bgp.NewAs4PathParam(bgp.BGP_ASPATH_ATTR_TYPE_SET, ases)))
		}
		for i, c := range []struct {
			name    string
			from    *rawPeer
			attrs   attributes
			refused bool
		}{
			{"own AS", external, attributes{asPath(65001, labAS)}, true},
			{"own AS in an AS_SET", external, attributes{set(7, labAS)}, true},
			{"local AS of the session", external, attributes{asPath(65001, 65100)}, true},
			{"AS 0", external, attributes{asPath(65001, 0)}, true},
			{"AS 0 in an AS_SET", external, attributes{set(0, 7)}, true},
			{"an AS_SET", external, attributes{set(7, 8)}, false},
			{"own AS as often as allowed", allowing, attributes{asPath(65002, labAS)}, false},
			{"own AS more often than allowed", allowing, attributes{asPath(65002, labAS, labAS)}, true},
			{"own AS 300 times", allowing, attributes{asPath(slices.Repeat([]uint32{labAS}, 300)...)}, true},
			{"own ORIGINATOR_ID", internal, attributes{asPath(), bgp.NewPathAttributeOriginatorId(labID)}, true},
			{"own ORIGINATOR_ID over eBGP", external, attributes{asPath(65001), bgp.NewPathAttributeOriginatorId(labID)}, false},
			{"own cluster ID", internal, attributes{asPath(), bgp.NewPathAttributeClusterList([]string{"1.0.0.2", "1.0.0.1"})}, true},
			{"another cluster ID", internal, attributes{asPath(), bgp.NewPathAttributeClusterList([]string{"1.0.0.2"})}, false},
		} {
			for family, prefix := range []string{fmt.Sprintf("10.%d.0.0/16", i), fmt.Sprintf("fd00:%d::/32", i+1)} {
				first, second := fmt.Sprint([]string{c.from.addr}), fmt.Sprint([]string{backup.addr})
				backup.announce(prefix, asPath(65009, 1, 2, 3, 4))
				c.from.announce(prefix, c.from.ownPath())
				l.expect(c.name+": before", l.sourcesOf(prefix), first, first)
				c.from.announce(prefix, c.attrs...)
				if !c.refused {
					second = first
				}
				l.expect(c.name, l.sourcesOf(prefix), first, second)
				if !l.corrected {
					continue
				}
				l.softReset(c.from, api.ResetPeerRequest_IN)
				l.expect(c.name+": after a soft reset", l.sourcesOf(prefix), "", second)
				for _, binary := range []bool{false, true} {
					shown, err := apiutil.GetNativePathAttributes(c.from.adjRibIn(family, binary, &api.TableLookupPrefix{Prefix: prefix})[0].Destination.Paths[0])
					l.check(err)
					for _, a := range c.attrs {
						if !strings.Contains(fmt.Sprint(shown), a.String()) {
							l.t.Errorf("%s: the Adj-RIB-In shows %v, without %v", c.name, shown, a)
						}
					}
				}
				notAccepted := func() any { s := c.from.state().AfiSafis[family].State; return s.Received-s.Accepted == 1 }
				l.expect(c.name+": counted as not accepted", notAccepted, "", fmt.Sprint(c.refused))
				c.from.announce(prefix, c.from.ownPath())
				l.expect(c.name+": replaced by a valid path", l.sourcesOf(prefix), "", first)
				l.expect(c.name+": counted as accepted again", notAccepted, "", "false")
			}
		}
	})
}

// TestWithdrawalAfterLoop checks that a route is withdrawn from a peer when its new best path contains that peer's AS.
// Other peers must have a route throughout.
func TestWithdrawalAfterLoop(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		source, twin, unnumbered, other, internal := l.peer(65001), l.peer(65001), l.peer(65001, anyAS), l.peer(65002), l.peer(labAS)
		for _, prefix := range []string{prefix4, prefix6} {
			l.originate(prefix, false)
			source.announce(prefix, asPath(65001, 7))
			l.expect("the node's own route", twin.pathsOf(prefix), "[(64512)]", "[(64512)]")
			l.originate(prefix, true)
			l.expect("a peer of the same AS", twin.pathsOf(prefix), "[(64512)]", "[]")
			l.expect("a peer without a configured AS", unnumbered.pathsOf(prefix), "[(64512)]", "[]")
			l.expect("the source", source.pathsOf(prefix), "[]", "[]")
			l.expect("a peer of another AS", other.pathsOf(prefix), "[(64512 65001 7)]", "[(64512 65001 7)]")
			l.expect("an iBGP peer", internal.pathsOf(prefix), "[(65001 7)]", "[(65001 7)]")
			if n := other.withdrawals(prefix) + internal.withdrawals(prefix); n > 0 {
				l.t.Errorf("%s: %d withdrawals for peers that must keep the route", prefix, n)
			}

			source.announce(prefix, asPath(65001, 65002))
			l.expect("a learned path is replaced", other.pathsOf(prefix), "[(64512 65001 7)]", "[]")
			l.expect("the best path", l.sourcesOf(prefix), "[127.0.0.2]", "[127.0.0.2]")
			l.originate(prefix, false)
			l.expect("the node's own route again", twin.pathsOf(prefix), "[(64512)]", "[(64512)]")
		}
	})
}

func TestUnknownWithdrawals(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		p := l.peer(65001)
		p.announce("0.0.0.0/0", p.ownPath())
		p.announce(prefix4, p.ownPath())
		for i := range 100 {
			p.send(bgp.NewBGPUpdateMessage([]*bgp.IPAddrPrefix{bgp.NewIPAddrPrefix(16, fmt.Sprintf("10.%d.0.0", i))}, nil, nil))
			p.withdraw(fmt.Sprintf("fd00:%d::/32", i))
		}
		p.withdraw(prefix4)
		for family := range unicast {
			l.expect("entries without a path", func() any {
				return len(slices.DeleteFunc(p.adjRibIn(family, true), func(x *api.ListPathResponse) bool { return len(x.Destination.Paths) > 0 }))
			}, "100", "1")
		}
		l.expect("a known prefix", l.sourcesOf(prefix4), "[]", "[]")
		l.expect("the default route", l.sourcesOf("0.0.0.0/0"), "[127.0.0.2]", "[127.0.0.2]")
		if len(p.adjRibIn(0, true, &api.TableLookupPrefix{Prefix: "0.0.0.0/0", Type: api.TableLookupPrefix_LONGER})) == 0 {
			l.t.Error("a lookup of longer prefixes finds nothing")
		}
	})
}

func TestWithdrawnAndAnnounced(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		p := l.peer(65001)
		list := []*bgp.IPAddrPrefix{nlriOf(prefix4).(*bgp.IPAddrPrefix)}
		p.send(bgp.NewBGPUpdateMessage(list, attributes{bgp.NewPathAttributeOrigin(0), p.ownPath(), bgp.NewPathAttributeNextHop("192.0.2.2")}, list))
		l.expect("sources", l.sourcesOf(prefix4), "[]", "[127.0.0.2]")
	})
}

func TestMultipathMED(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		policy, set := rejectCommunity("filter")
		l.setPolicy(api.PolicyDirection_IMPORT, policy, set)
		a, b, b2 := l.peer(65001), l.peer(65002), l.peer(65002)
		med := func(p *rawPeer, value uint32, more ...bgp.PathAttributeInterface) {
			p.announce(prefix4, append(more, p.ownPath(), bgp.NewPathAttributeMultiExitDisc(value))...)
			l.settle()
		}
		med(a, 30)
		med(b, 20)
		l.expect("two ASes", l.sourcesOf(prefix4), "[127.0.0.2]", "[127.0.0.2 127.0.0.3]")
		if !l.corrected {
			return
		}
		med(b2, 20)
		l.expect("equal MEDs in one AS", l.sourcesOf(prefix4), "", "[127.0.0.2 127.0.0.3 127.0.0.4]")
		med(b2, 10)
		l.expect("a lower MED in one AS", l.sourcesOf(prefix4), "", "[127.0.0.2 127.0.0.4]")
		b2.withdraw(prefix4)
		l.expect("after its withdrawal", l.sourcesOf(prefix4), "", "[127.0.0.2 127.0.0.3]")
		b.announce(prefix4, asPath(65002, 7))
		l.expect("a longer path", l.sourcesOf(prefix4), "", "[127.0.0.2]")
		med(b, 20, communities(rejected))
		l.expect("a rejected path", l.sourcesOf(prefix4), "", "[127.0.0.2]")
		_, err := l.client.DeletePolicyAssignment(l.t.Context(), &api.DeletePolicyAssignmentRequest{Assignment: &api.PolicyAssignment{
			Name: "global", Direction: api.PolicyDirection_IMPORT, Policies: []*api.Policy{{Name: policy.Name}},
		}})
		l.check(err)
		l.softReset(b, api.ResetPeerRequest_IN)
		l.expect("a soft reset accepts it", l.sourcesOf(prefix4), "", "[127.0.0.2 127.0.0.3]")
		l.peers = []*rawPeer{a, b2}
		l.check(b.conn.Close())
		l.expect("its session ends", l.sourcesOf(prefix4), "", "[127.0.0.2]")
	})
}

func TestWellKnownCommunities(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		fromExternal, fromInternal, external, internal := l.peer(65001), l.peer(labAS, reflectorClient), l.peer(65002), l.peer(labAS, reflectorClient)
		if l.corrected {
			set := &api.DefinedSet{DefinedType: api.DefinedType_NEIGHBOR, Name: "internal", List: []string{fromInternal.addr + "/32", internal.addr + "/32"}}
			sets, statements := WellKnownCommunities("rfc1997", set.Name)
			l.setPolicy(api.PolicyDirection_EXPORT, &api.Policy{Name: "rfc1997", Statements: statements}, append(sets, set)...)
		}
		held := func() any { return []int{len(external.holds(prefix4)), len(internal.holds(prefix4))} }
		for community, want := range map[bgp.WellKnownCommunity]string{
			bgp.COMMUNITY_NO_EXPORT: "[0 1]", bgp.COMMUNITY_NO_EXPORT_SUBCONFED: "[0 1]", bgp.COMMUNITY_NO_ADVERTISE: "[0 0]",
		} {
			name := bgp.WellKnownCommunityNameMap[community]
			for _, from := range []*rawPeer{fromExternal, fromInternal} {
				from.announce(prefix4, from.ownPath())
				l.expect("without a community", held, "[1 1]", "[1 1]")
				from.announce(prefix4, from.ownPath(), communities(7, uint32(community)))
				l.expect(name+" from "+from.addr, held, "[1 1]", want)
				from.withdraw(prefix4)
				l.settle()
			}
			l.originate(prefix4, false, communities(uint32(community)))
			l.expect(name+" on the node's own route", held, "[1 1]", "[1 1]")
			l.originate(prefix4, true)
		}
	})
}

func TestSoftResetWithdraws(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		p := l.peer(65001)
		l.originate(prefix4, false, communities(rejected))
		l.expect("before", p.pathsOf(prefix4), "[(64512)]", "[(64512)]")
		policy, set := rejectCommunity("filter")
		if l.corrected {
			policy = Withdrawing(policy, "withdrawing")
		}
		l.setPolicy(api.PolicyDirection_EXPORT, policy, set)
		l.softReset(p, api.ResetPeerRequest_OUT)
		l.expect("after", p.pathsOf(prefix4), "[(64512)]", "[]")
	})
}

// TestAddPathWithdrawals replaces a path by one that an ADD-PATH peer must not receive. Only that path must be
// withdrawn from the peer.
func TestAddPathWithdrawals(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		addPath := func(p *api.Peer) { p.AfiSafis[0].AddPaths = &api.AddPaths{Config: &api.AddPathsConfig{SendMax: 255}} }
		a, b, c, receiver, other := l.peer(65001), l.peer(65002), l.peer(65003), l.peer(65008, addPath), l.peer(65009, addPath)
		policy, set := rejectCommunity("filter")
		var sets []*api.DefinedSet
		if l.corrected {
			policy, sets = WithdrawRejected(policy, nil, []string{receiver.addr + "/32", other.addr + "/32"})
		}
		l.setPolicy(api.PolicyDirection_EXPORT, policy, append(sets, set)...)
		for _, p := range []*rawPeer{a, b, c} {
			p.announce(prefix4, p.ownPath())
		}
		const all = "[(64512 65001) (64512 65002) (64512 65003)]"
		l.expect("before", receiver.pathsOf(prefix4), all, all)
		b.announce(prefix4, b.ownPath(), communities(rejected))
		l.expect("the policy rejects a path", receiver.pathsOf(prefix4), all, "[(64512 65001) (64512 65003)]")
		c.announce(prefix4, asPath(65003, 65008))
		l.expect("a path contains the peer's AS", receiver.pathsOf(prefix4), all, "[(64512 65001)]")
		l.expect("a peer of another AS", other.pathsOf(prefix4), "[(64512 65001) (64512 65002) (64512 65003 65008)]", "[(64512 65001) (64512 65003 65008)]")
	})
}

func TestOwnRouteWins(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		internal, external := l.peer(labAS), l.peer(65001)
		own := attributes{bgp.NewPathAttributeLocalPref(50)}
		if l.corrected {
			sets, statements := RestoreLocalPref("own", []uint32{50})
			l.setPolicy(api.PolicyDirection_EXPORT, &api.Policy{Name: "own", Statements: statements}, sets...)
			tag, err := bgp.ParseLargeCommunity(LocalPrefTag(50))
			l.check(err)
			own = attributes{bgp.NewPathAttributeLocalPref(OwnLocalPref), bgp.NewPathAttributeLargeCommunities([]*bgp.LargeCommunity{tag})}
		}
		l.originate(prefix4, false, own...)
		l.expect("LOCAL_PREF and large communities at an iBGP peer", func() any {
			attrs := internal.holds(prefix4)[0]
			return fmt.Sprint(find[*bgp.PathAttributeLocalPref](attrs).Value, find[*bgp.PathAttributeLargeCommunities](attrs) != nil)
		}, "50 false", "50 false")
		external.announce(prefix4, external.ownPath())
		l.expect("the route at the peer that also advertises it", external.pathsOf(prefix4), "[]", "[(64512)]")
	})
}

func TestMultipathStale(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		fresh, stale := l.peer(65001), l.peer(65001)
		fresh.announce(prefix4, fresh.ownPath())
		stale.announce(prefix4, stale.ownPath(), communities(uint32(bgp.COMMUNITY_LLGR_STALE)))
		l.expect("sources", l.sourcesOf(prefix4), "[127.0.0.2 127.0.0.3]", "[127.0.0.2]")
	})
}

// TestPrefixLimitIsDeferred checks that GoBGP has no limit while the peer is below it. With a limit, GoBGP would count
// all routes at each UPDATE.
func TestPrefixLimitIsDeferred(t *testing.T) {
	plainAndCorrected(t, func(l *routeLab) {
		p := l.peer(65001, func(p *api.Peer) { p.AfiSafis[0].PrefixLimits = &api.PrefixLimit{Family: unicast[0], MaxPrefixes: 10} })
		l.expect("the limit in GoBGP", func() any { return p.state().AfiSafis[0].GetPrefixLimits().GetMaxPrefixes() }, "10", "0")
	})
}
