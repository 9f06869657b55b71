package routes

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
)

// setsPerLayout consecutive seeds share their sessions, pools and pods. One agent receives them as changes.
const setsPerLayout = 6

// The prefixes are few and nested, so that pools, ranges, rules and routes meet.
var (
	learnedPrefixes = strings.Fields(`
		10.244.2.0/26 10.244.3.0/26 10.244.3.9/32 10.244.1.9/32 10.244.1.0/26 10.244.0.0/16 10.244.0.0/15 10.245.0.32/28
		172.16.1.0/24 172.16.5.5/32 10.96.0.10/32 10.96.0.0/16 203.0.113.7/32 203.0.113.64/26 198.51.100.9/32 198.51.100.200/32
		192.0.2.0/24 192.0.2.128/25 100.64.0.0/10 0.0.0.0/0 10.0.0.0/8 10.0.1.64/26`)
	rulePrefixes = strings.Fields(`
		0.0.0.0/0 10.0.0.0/8 10.244.0.0/16 10.244.0.0/16 10.244.1.0/26 10.244.3.0/26 10.245.0.0/20 172.16.0.0/12 10.96.0.0/16
		192.0.2.0/24 198.51.100.0/24 203.0.113.0/24`)
	plainCommunities     = []string{"100:1", "100:2", "100:10", "0:7", "4200000000:1:2"}
	wellKnownCommunities = []string{noExport, noAdvertise, noExportSubconfed, gracefulShutdown, llgrStale, blackhole}
)

const (
	noExport          = "65535:65281"
	noAdvertise       = "65535:65282"
	noExportSubconfed = "65535:65283"
	gracefulShutdown  = "65535:0"
	llgrStale         = "65535:6"
	blackhole         = "65535:666"
)

type generator struct{ *rand.Rand }

func (g generator) chance(percent int) bool { return g.IntN(100) < percent }

func pick[T any](g generator, list ...T) T { return list[g.IntN(len(list))] }

// generate returns the set of a seed.
func generate(seed uint64) *set {
	s := generator{rand.New(rand.NewPCG(seed/setsPerLayout, 0))}.layout()
	g := generator{rand.New(rand.NewPCG(seed, 1))}
	s.Excluded = g.chance(12)
	for i := range s.Pools {
		g.poolFields(s, &s.Pools[i])
	}
	s.Config = g.config()
	if g.chance(20) {
		g.advertisements(&s.NodeConfig)
	}
	s.Filters = map[string]filter{"a": g.filter(), "b": g.filter(), "c": g.filter()}
	for _, name := range s.peerNames() {
		p := s.Peers[name]
		p.Filters = strings.Fields(pick(g, "", "", "", "a", "b", "c", "a b", "c a", "b c a"))
		if g.chance(2) {
			p.Filters = append(p.Filters, "missing")
		}
		p.AllNodes = !neighbours[name].node && g.chance(20)
		s.Peers[name] = p
	}
	for _, v6 := range families {
		g.services(s, v6)
		g.routes(s, v6)
	}
	return s
}

func (g generator) layout() *set {
	s := &set{Mesh: g.chance(40), Reflector: g.chance(50), Peers: map[string]peer{}}
	for _, v6 := range families {
		for i, p := range []struct {
			cidr, own, borrowed string
			hostBits            int
		}{
			{"10.244.0.0/16", "10.244.1.5/32", "10.244.2.7/32", 6}, {"10.245.0.0/20", "10.245.0.18/32", "10.245.0.35/32", 4},
			{"172.16.0.0/16", "", "", 6}, {"198.51.100.0/24", "", "", 6},
		} {
			if i > 0 && g.chance(35) {
				continue
			}
			cidr := mapped(v6, p.cidr)
			s.Pools = append(s.Pools, pool{CIDR: cidr, BlockSize: cidr.Addr().BitLen() - p.hostBits})
			if p.own != "" && g.chance(90-50*i) {
				s.Pods = append(s.Pods, pod{Addr: mapped(v6, p.own).Addr()})
			}
			if p.borrowed != "" && g.chance(60-40*i) {
				s.Pods = append(s.Pods, pod{Addr: mapped(v6, p.borrowed).Addr(), Borrowed: true})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(neighbours)) {
		if n := neighbours[name]; n.link == 1 && n.as != 65003 || g.chance(70) {
			s.Peers[name] = g.peer(n)
		}
	}
	return s
}

func (g generator) peer(n neighbour) (p peer) {
	if g.chance(25) {
		p.KeepNextHop = true
	} else {
		p.NextHopMode = pick(g, "", "", "Auto", "Self", "Keep")
	}
	p.AllowOwnAS = pick(g, 0, 0, 1, 2)
	switch {
	case n.node:
		p.ByAddress = g.chance(50)
		p.Reverse = g.chance(40)
		p.SameCluster = n.as == nodeAS && g.chance(25)
	case n.as != nodeAS && g.chance(25):
		p.LocalAS = 64600
	}
	return p
}

func (g generator) poolFields(s *set, p *pool) {
	hasPods := slices.ContainsFunc(s.Pods, func(x pod) bool { return p.CIDR.Contains(x.Addr) })
	p.Disabled = g.chance(25)
	if !hasPods && g.chance(30) {
		p.AllowedUses = []string{"LoadBalancer"}
		return
	}
	p.DisableBGPExport = g.chance(22)
	p.AllowedUses = strings.Fields(pick(g, "", "", "Workload", "Tunnel", "Workload Tunnel"))
	switch mode := pick(g, "Always", "CrossSubnet"); {
	case g.chance(20):
		p.VXLANMode = mode
	case g.chance(20) && p.CIDR.Addr().Is4():
		p.IPIPMode = mode
	}
}

func (g generator) config() (c config) {
	for _, v6 := range families {
		add := func(to *[]serviceRange, choices ...string) {
			for _, text := range strings.Fields(pick(g, choices...)) {
				*to = append(*to, serviceRange{mapped(v6, text)})
			}
		}
		add(&c.ClusterIPs, "", "10.96.0.0/16")
		add(&c.ExternalIPs, "", "203.0.113.0/24", "203.0.113.7/32", "172.16.5.0/24 203.0.113.0/24")
		add(&c.LoadBalancerIPs, "", "198.51.100.0/24", "198.51.100.0/25", "198.51.100.9/32")
	}
	c.Aggregation = pick(g, "", "", "Enabled", "Disabled")
	c.Priority4 = pick(g, 0, 0, 0, 2000)
	c.Priority6 = pick(g, 0, 0, 0, 2000)
	if g.chance(70) {
		g.advertisements(&c)
	}
	return c
}

func (g generator) advertisements(c *config) {
	c.Communities = []namedCommunity{{"named", g.community()}}
	for range 1 + g.IntN(4) {
		list := []string{pick(g, "named", "200:1", "0200:02", "200:1:1")}
		if extra := g.community(); g.chance(50) {
			list = append(list, extra)
		}
		c.PrefixAdvertisements = append(c.PrefixAdvertisements, advertisement{mapped(g.chance(50), pick(g, rulePrefixes...)), list})
	}
}

// community returns a community for the node to add. GoBGP withdraws a route with LLGR_STALE, so that one is left out.
func (g generator) community() string {
	if g.chance(15) {
		return pick(g, wellKnownCommunities[:4]...)
	}
	return pick(g, plainCommunities...)
}

func (g generator) filter() filter {
	f := filter{}
	for _, list := range []string{"exportV4", "exportV6", "importV4", "importV6"} {
		for range g.IntN(4) {
			f[list] = append(f[list], g.rule(strings.HasSuffix(list, "6")))
		}
	}
	return f
}

func (g generator) rule(v6 bool) rule {
	r := rule{Action: pick(g, "Accept", "Reject")}
	for range pick(g, 0, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3) {
		switch g.IntN(12) {
		case 0:
			r.Source = "RemotePeers"
		case 1, 2:
			r.Interface = pick(g, "eth1", "eth2", "eth*", "*", "cali*", "*.calico")
		case 3:
			r.PeerType = pick(g, "eBGP", "iBGP")
		case 4, 5:
			r.Communities.Values = []string{g.community()}
		case 6:
			r.ASPathPrefix = pick(g, []uint32{65001}, []uint32{65002}, []uint32{nodeAS}, []uint32{65100}, []uint32{nodeAS, 65001}, []uint32{65001, 65100}, []uint32{64600})
		case 7:
			r.Priority = pick(g, 512, 1024, 2000, maxPriority-100)
		default:
			g.prefixCondition(&r, v6)
		}
	}
	for r.Action == "Accept" && len(r.Operations) < 3 && g.chance(45) {
		r.Operations = append(r.Operations, pick(g,
			object{"addCommunity": object{"value": g.community()}},
			object{"prependASPath": object{"prefix": pick(g, []uint32{65200}, []uint32{nodeAS, 4200000001})}},
			object{"setPriority": object{"value": pick(g, 512, 2000)}},
		))
	}
	return r
}

// prefixCondition sets a range of lengths that is not empty, because BIRD does not load a configuration with one.
func (g generator) prefixCondition(r *rule, v6 bool) {
	r.CIDR = mapped(v6, pick(g, rulePrefixes...))
	r.MatchOperator = pick(g, "In", "In", "In", "NotIn", "Equal", "NotEqual")
	r.PrefixLength = nil
	if g.chance(60) {
		return
	}
	bits := r.CIDR.Addr().BitLen()
	least := bits - pick(g, 0, 6, 8, 16)
	most := max(least, r.CIDR.Bits(), bits-pick(g, 1, 6, 8))
	r.PrefixLength = pick(g, map[string]int{"min": least}, map[string]int{"max": most}, map[string]int{"min": least, "max": most})
}

func (g generator) services(s *set, v6 bool) {
	addr := func(text string) netip.Addr { return mapped(v6, text+"/32").Addr() }
	for _, x := range [][3]string{{"10.96.0.20", "203.0.113.7", "198.51.100.9"}, {"10.96.0.21", "172.16.5.6", "198.51.100.130"}} {
		if g.chance(35) {
			s.Services = append(s.Services, service{addr(x[0]), addr(x[1]), addr(x[2]), g.chance(50), g.chance(60)})
		}
	}
}

func (g generator) routes(s *set, v6 bool) {
	names := s.peerNames()
	for _, text := range learnedPrefixes {
		if g.chance(25) {
			continue
		}
		r := g.route(pick(g, names...), mapped(v6, text))
		second := g.route(pick(g, names...), r.Prefix)
		if !g.chance(15) || second.From == r.From || neighbours[r.From].node || neighbours[second.From].node {
			s.Routes = append(s.Routes, r)
			continue
		}
		// A second path is longer than any prepending can make the first, because ties are broken differently.
		second.Path = append(second.Path, slices.Repeat([]uint32{65300}, 12)...)
		// If a better path has a peer as its next hop, Calico's BIRD does not withdraw the previous path from that peer.
		// The result would depend on the order in which the paths arrive.
		r.ViaToR = false
		second.ViaToR = false
		s.Routes = append(s.Routes, r, second)
	}
}

func (g generator) route(from string, prefix netip.Prefix) route {
	r := route{From: from, Prefix: prefix, ViaToR: g.chance(20)}
	if g.chance(35) {
		r.Path = pick(g, []uint32{65100}, []uint32{65100}, []uint32{65100, 4200000002}, []uint32{65100, nodeAS}, []uint32{nodeAS, nodeAS}, []uint32{64600}, []uint32{65001})
	}
	for range pick(g, 0, 0, 1, 2) {
		r.Communities = append(r.Communities, pick(g, plainCommunities...))
	}
	if g.chance(15) {
		r.Communities = append(r.Communities, pick(g, wellKnownCommunities...))
	}
	slices.Sort(r.Communities)
	r.Communities = slices.Compact(r.Communities)
	if neighbours[from].as == nodeAS {
		r.LocalPref = pick[uint32](g, 100, 100, 200, maxPriority-2000)
	}
	return r
}
