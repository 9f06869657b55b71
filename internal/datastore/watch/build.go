package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/model"
)

// Sourced is an object and where it was read.
type Sourced struct {
	*Object
	Source string // model.Problem.Source
}

// Input is what Build makes a snapshot of.
type Input struct {
	// Objects in force. No two have the same Key; those that are invalid only
	// contribute their Problems.
	Objects []Sourced
	// Problems that the source found itself.
	Problems []model.Problem
	// Others are blocks of which no Object is known; none has the CIDR of one that is.
	Others []OtherBlock
	// BlocksPending: blocks that are needed may be there and are not known yet.
	BlocksPending bool
	// Unread are Secrets, by name, that objects refer to and of which nothing is known.
	Unread map[string]Unread
	// GatewaysRead and EgressPoliciesRead are the states of the EgressGateways and EgressGatewayPolicies in Objects.
	GatewaysRead, EgressPoliciesRead egressresolver.Read
	// APIService becomes Snapshot.APIService.
	APIService []netip.Addr
	// HasDomains is set if a policy or a network set has DNS names.
	HasDomains bool
	// DNSServices has the Services for each key of DNSServicesNeeded that was read or refused.
	DNSServices map[model.ServiceID]DNSServices
	// EgressPorts replaces AnnotationEgressPorts of the nodes in its keys.
	EgressPorts map[string]string

	// egressBefore is Publisher.EgressBefore.
	egressBefore model.EgressConfig
	// held are passwords that were read before and were in force.
	held map[passwordKey]string
	// before are the filters of the last snapshot.
	before []model.BGPFilter
	// homes are the last build's; nil: nothing is known of earlier ones.
	homes blockPools
}

// OtherBlock is what is known of a block without reading it in full.
type OtherBlock struct {
	model.Block
	Claimed time.Time // creation of the object
}

// Unread says why a Secret is not known.
type Unread struct {
	Why string
	// Lasting: it takes somebody's hand to change that, as when reading is forbidden. When
	// not, the password may have been in force until a moment ago, and what its peer told
	// proves nothing stale.
	Lasting bool
}

// Build makes the snapshot of all objects. It is deterministic: neither the order of the
// objects nor what was built before matters. Revision is left 0.
func Build(in Input, opt Options) *model.Snapshot {
	s, _, _, _ := buildWith(in, opt)
	return s
}

// buildWith is Build; it also returns the passwords that are in force, the homes of blocks, and the egress
// resolver's configuration.
func buildWith(in Input, opt Options) (*model.Snapshot, map[passwordKey]string, blockPools, egressresolver.Config) {
	b := builder{Input: in, opt: opt, s: &model.Snapshot{IPAM: defaultIPAM}, secrets: map[string]secret{}, passwords: map[passwordKey]string{}}
	b.s.Problems = slices.Clone(in.Problems)
	b.sortIn()
	b.nodes()
	b.pools()
	b.poolsInSubnets()
	b.addresses()
	b.s.Blocks = b.blocks()
	homes := b.keepPools()
	s := b.s
	s.BlocksKnown = !in.BlocksPending
	s.SharedKey = b.secrets[announce.SecretName][announce.SecretKey]
	b.podCIDRs()
	b.tunnels()
	b.wireGuardKeys()
	b.egressPorts()
	slices.SortFunc(b.peerObjects, byName) // for the order of Peers and BGP.Elsewhere
	b.bgp()
	b.peers()
	b.bfd()
	b.filters()
	b.s.Felix = b.felix()
	egress := b.egress()

	slices.SortFunc(s.Pools, func(a, b model.Pool) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Reservations, comparePrefix)
	s.Reservations = slices.Compact(s.Reservations)
	slices.SortFunc(s.Problems, compareProblem)
	s.Problems = slices.Compact(s.Problems)
	return s, b.passwords, homes, egress
}

type builder struct {
	Input
	opt     Options
	s       *model.Snapshot
	secrets map[string]secret // of the secret namespace, by name
	// passwords are those in force, to be held when they cannot be read any more.
	passwords map[passwordKey]string

	nodeObjects, poolObjects, peerObjects, configs, blockObjects, felixConfigs, bfdConfigs []Sourced
	filterObjects                                                                          []model.BGPFilter
	egressPolicies                                                                         map[string][]egressresolver.Rule
	keyObjects, portObjects, gatewayObjects                                                []Sourced
}

// InSnapshot reports whether Build makes something of objects of the kind. Of others it tells the problems alone.
func InSnapshot(kind string) bool {
	switch kind {
	case KindNode, KindSecret, v3.KindIPPool, v3.KindBGPConfiguration, v3.KindBFDConfiguration, v3.KindFelixConfiguration, v3.KindBGPPeer,
		v3.KindBGPFilter, v3.KindIPAMConfiguration, v3.KindIPReservation, v3.KindIPAMBlock, KindWireGuardKeys, KindEgressGateway, KindEgressPolicy, KindEgressPorts:
		return true
	}
	return false
}

// sortIn puts each object into its place and collects the problems of all.
func (b *builder) sortIn() {
	for _, o := range b.Objects {
		for _, p := range o.Problems {
			p.Source = o.Source
			b.s.Problems = append(b.s.Problems, p)
		}
		switch v := o.value.(type) {
		case model.Node:
			b.nodeObjects = append(b.nodeObjects, o)
		case wireGuardEnds:
			b.keyObjects = append(b.keyObjects, o)
		case egressPorts:
			b.portObjects = append(b.portObjects, o)
		case egressGateway:
			b.gatewayObjects = append(b.gatewayObjects, o)
		case egressPolicy:
			if b.egressPolicies == nil {
				b.egressPolicies = map[string][]egressresolver.Rule{}
			}
			b.egressPolicies[o.Key.Name] = v
		case secret:
			if o.Key.Namespace == b.opt.secretNamespace() {
				b.secrets[o.Key.Name] = v
			}
		case model.Pool:
			b.poolObjects = append(b.poolObjects, o)
		case bgpConfiguration:
			b.configs = append(b.configs, o)
		case bfdConfiguration:
			b.bfdConfigs = append(b.bfdConfigs, o)
		case felixConfiguration:
			b.felixConfigs = append(b.felixConfigs, o)
		case bgpPeer:
			b.peerObjects = append(b.peerObjects, o)
		case model.BGPFilter:
			b.filterObjects = append(b.filterObjects, v)
		case model.IPAMConfig:
			b.s.IPAM = v
		case []netip.Prefix:
			b.s.Reservations = append(b.s.Reservations, v...)
		case block:
			b.blockObjects = append(b.blockObjects, o)
		}
	}
}

// nodes sorts nodeObjects by name, and copies them to the snapshot in that order.
func (b *builder) nodes() {
	slices.SortFunc(b.nodeObjects, byName)
	b.s.Nodes = slices.Grow(b.s.Nodes, len(b.nodeObjects))
	for _, o := range b.nodeObjects {
		b.s.Nodes = append(b.s.Nodes, o.value.(model.Node))
	}
}

// problem notes that o is not in force (or, if ignored, that one field of it is not).
func (b *builder) problem(o Sourced, ignored bool, field, format string, args ...any) {
	b.s.Problems = append(b.s.Problems, model.Problem{
		Object: o.Key, Source: o.Source, Field: field, Message: fmt.Sprintf(format, args...), Ignored: ignored,
	})
}

// pools puts the pools in force: of those that overlap, the one created first; of those
// created together, the first by name.
func (b *builder) pools() {
	slices.SortFunc(b.poolObjects, byName)
	cidr := func(o Sourced) netip.Prefix { return o.value.(model.Pool).CIDR }
	// Files do not tell which of two pools was there first. The one that holds more blocks
	// is in use, and of two that hold the same the wider one leaves none without a pool.
	blocks := map[string]int{}
	if !b.opt.OwnBlocks { // another node would count otherwise, and decide otherwise
		for _, o := range overlapping(b.poolObjects, cidr) {
			for _, x := range b.blockObjects {
				if c := x.value.(block).CIDR; c.Bits() >= cidr(o).Bits() && cidr(o).Contains(c.Addr()) {
					blocks[o.Key.Name]++
				}
			}
		}
	}
	slices.SortStableFunc(b.poolObjects, func(x, y Sourced) int {
		if c := cmp.Or(x.created.Compare(y.created), cmp.Compare(blocks[y.Key.Name], blocks[x.Key.Name])); c != 0 || blocks[x.Key.Name] == 0 {
			return c
		}
		return cmp.Compare(cidr(x).Bits(), cidr(y).Bits())
	})
	slices.SortStableFunc(b.poolObjects, placeholdersFirst)
	b.poolObjects = b.withoutWidened(withoutSucceeded(b.poolObjects))
	var inForce []int // indexes of b.s.Pools, of which none overlaps another, by CIDR
	for _, o := range b.poolObjects {
		p := o.value.(model.Pool)
		at, _ := slices.BinarySearchFunc(inForce, p.CIDR, func(i int, c netip.Prefix) int { return comparePrefix(b.s.Pools[i].CIDR, c) })
		neighbours := inForce[max(0, at-1):min(len(inForce), at+1)]
		if n := slices.IndexFunc(neighbours, func(i int) bool { return b.s.Pools[i].CIDR.Overlaps(p.CIDR) }); n >= 0 {
			q := &b.s.Pools[neighbours[n]]
			b.problem(o, false, ".spec.cidr", "is %q, which overlaps %q of IPPool %s, which was created earlier, holds more blocks or comes first by name; %s", p.CIDR, q.CIDR, q.Name, overlapRemedy(&p, q))
			continue
		}
		inForce = slices.Insert(inForce, at, len(b.s.Pools))
		b.s.Pools = append(b.s.Pools, p)
		b.reportDeleted(o)
	}
}

// overlapping returns those of the pools that overlap another one.
func overlapping(pools []Sourced, cidr func(Sourced) netip.Prefix) (out []Sourced) {
	pools = slices.SortedFunc(slices.Values(pools), func(x, y Sourced) int { return comparePrefix(cidr(x), cidr(y)) })
	for len(pools) > 0 {
		// Sorted as they are, all that overlap the first one follow it.
		n := 1
		for n < len(pools) && cidr(pools[0]).Overlaps(cidr(pools[n])) {
			n++
		}
		if n > 1 {
			out = append(out, pools[:n]...)
		}
		pools = pools[n:]
	}
	return out
}

// addresses looks at what nodes have in common with each other and with the pools. An
// address of two nodes is reported at all but the first of them by name, with whom the
// others have their session. One in a pool is reserved: no pod must ever get it.
func (b *builder) addresses() {
	owners := make(map[netip.Addr]*model.Node, len(b.s.Nodes))
	for i, o := range b.nodeObjects {
		n := &b.s.Nodes[i]
		for _, p := range []netip.Prefix{n.IPv4, n.IPv6} {
			a := p.Addr()
			if !a.IsValid() {
				continue
			}
			if first, taken := owners[a]; taken {
				b.problem(o, true, "", "has the address %s, which is that of Node %s too; each needs its own, or sessions with both will fail", a, first.Name)
				continue
			}
			owners[a] = n
			if slices.ContainsFunc(b.s.Pools, func(q model.Pool) bool { return q.CIDR.Contains(a) }) {
				b.s.Reservations = append(b.s.Reservations, netip.PrefixFrom(a, a.BitLen()))
			}
		}
	}
}

// claim is a block as it goes into the snapshot.
type claim struct {
	OtherBlock
	o Sourced // what it was read from; its Object is nil if it was not read in full
}

// blocks returns the blocks sorted. Of blocks that overlap, which only someone's hand can
// bring about, the one claimed first is in force, so that an address has one owner.
func (b *builder) blocks() []model.Block {
	all := make([]claim, 0, len(b.blockObjects)+len(b.Others))
	for _, o := range b.blockObjects {
		if v := o.value.(block); !v.deleted {
			all = append(all, claim{OtherBlock{v.Block, v.claimed}, o})
		}
	}
	for _, x := range b.Others {
		all = append(all, claim{OtherBlock: x})
	}
	claims := make([]*claim, len(all)) // a claim is too large to copy for each comparison
	for i := range all {
		claims[i] = &all[i]
	}
	slices.SortFunc(claims, func(x, y *claim) int { return comparePrefix(x.CIDR, y.CIDR) })
	out := make([]model.Block, 0, len(claims))
	for len(claims) > 0 {
		// Sorted as they are, all blocks that overlap the first one follow it.
		n := 1
		for n < len(claims) && claims[0].CIDR.Overlaps(claims[n].CIDR) {
			n++
		}
		if n == 1 {
			out = append(out, claims[0].Block)
		} else {
			out = append(out, b.firstClaims(claims[:n])...)
		}
		claims = claims[n:]
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

func (b *builder) firstClaims(claims []*claim) []model.Block {
	byClaim := slices.SortedFunc(slices.Values(claims), func(x, y *claim) int {
		return cmp.Or(x.Claimed.Compare(y.Claimed), cmp.Compare(v3.BlockName(x.CIDR), v3.BlockName(y.CIDR)))
	})
	var out []model.Block
	for _, v := range byClaim {
		i := slices.IndexFunc(out, func(other model.Block) bool { return other.CIDR.Overlaps(v.CIDR) })
		if i >= 0 {
			if v.o.Object == nil {
				v.o.Object = &Object{Key: model.Object{Kind: v3.KindIPAMBlock, Name: v3.BlockName(v.CIDR)}}
			}
			b.problem(v.o, false, ".spec.cidr", "is %q, which overlaps the block %s, claimed earlier; delete the one that no pod uses", v.CIDR, out[i].CIDR)
			continue
		}
		out = append(out, v.Block)
	}
	slices.SortFunc(out, func(x, y model.Block) int { return comparePrefix(x.CIDR, y.CIDR) })
	return out
}

// BlocksNeeded reports whether routes come from blocks, so that those of all nodes are
// needed: while some pool's vxlanMode is not Never, or WireGuard is in use. Egress addresses need the blocks of a
// disabled pool, because its other addresses are outside the cluster.
func BlocksNeeded(objects []Sourced) bool {
	egress := EgressNeeded(objects, model.EgressConfig{})
	return slices.ContainsFunc(objects, func(o Sourced) bool {
		p, ok := o.value.(model.Pool)
		return ok && (p.VXLANMode != model.EncapNever || egress && p.Disabled) || usesWireGuard(o.value)
	})
}

// tunnels lets each node have ends of tunnels of its own: one that a node before it by name
// has, too, is none of its.
func (b *builder) tunnels() {
	for t := range model.Tunnel(model.Tunnels) {
		addrs, macs := map[netip.Addr]string{}, map[string]string{}
		for i := range b.s.Nodes { // in the order of nodeObjects: by name
			n, end := &b.s.Nodes[i], &b.s.Nodes[i].Tunnels[t]
			if !end.Addr.IsValid() && end.MAC == "" {
				continue
			}
			if first, taken := addrs[end.Addr]; taken && end.Addr.IsValid() {
				b.problem(b.nodeObjects[i], true, annotation(tunnelAnnotations[t].addr), "is %q, the address of Node %s, too; each node needs its own", end.Addr, first)
				end.Addr = netip.Addr{}
			}
			if first, taken := macs[end.MAC]; taken && end.MAC != "" {
				b.problem(b.nodeObjects[i], true, annotation(tunnelAnnotations[t].mac), "is %q, the Ethernet address of Node %s, too; each node needs its own", end.MAC, first)
				end.MAC = ""
			}
			addrs[end.Addr], macs[end.MAC] = n.Name, n.Name
		}
	}
}

// bgp merges the default configuration with this node's.
func (b *builder) bgp() {
	cfg := &b.s.BGP
	*cfg = model.BGPConfig{
		ASN: DefaultASN, Mesh: true, ListenPort: DefaultListenPort,
		RoutePriority4: DefaultRoutePriority, RoutePriority6: DefaultRoutePriority,
	}
	key := model.Object{Kind: v3.KindBGPConfiguration, Name: defaultConfiguration}
	byNode := map[string]Sourced{}
	for _, o := range b.configs {
		byNode[o.value.(bgpConfiguration).node] = o
	}
	if o, ok := byNode[""]; ok {
		v := o.value.(bgpConfiguration)
		*cfg = v.config
		cfg.PrefixCommunities = v.prefixes
		b.serviceOverlaps(o)
		b.rangesInSubnets(o)
		if v.password != nil {
			password, err := b.password(o, v.password)
			if err != nil {
				cfg.Mesh = false
				b.problem(o, false, v.password.field, "%v; the node mesh stays down without its password", err)
			}
			cfg.MeshPassword = password
		}
	} else if i := slices.IndexFunc(b.s.Problems, func(p model.Problem) bool { return p.Object == key && !p.Ignored }); i >= 0 {
		// What the broken object wants is unknown: it may be a password, no mesh, another AS.
		cfg.Mesh, cfg.Unknown = false, true
		b.s.Problems = append(b.s.Problems, model.Problem{
			Object: key, Source: b.s.Problems[i].Source, Field: ".spec.nodeToNodeMeshEnabled",
			Message: "the node mesh stays down until a version of this object is valid",
		})
	}
	cfg.PriorityAsLocalPref = b.opt.priorityAsLocalPref()
	for i := range b.s.Nodes {
		n := &b.s.Nodes[i]
		n.ListenPort = cfg.ListenPort
		if o, ok := byNode[n.Name]; ok {
			n.ListenPort = cmp.Or(o.value.(bgpConfiguration).config.ListenPort, n.ListenPort)
		}
	}
	if o, ok := byNode[b.opt.Node]; ok && b.opt.Node != "" {
		v := o.value.(bgpConfiguration)
		cfg.ListenPort = cmp.Or(v.config.ListenPort, cfg.ListenPort)
		if v.prefixes != nil {
			cfg.PrefixCommunities = v.prefixes
		}
		cfg.PassOn = slices.Concat(cfg.PassOn, v.config.PassOn)
		if v.config.OwnLinks != nil {
			cfg.OwnLinks = v.config.OwnLinks
		}
		if v.config.OtherLinks != nil {
			cfg.OtherLinks = v.config.OtherLinks
		}
	}
}

// password reads a password that o refers to. One that was in force stays so when it is
// gone, cannot be read or is not valid any more: a session is not ended because something
// could not be looked up, and never goes on without its password. Unknown is set when there
// was none and it may be there all the same.
func (b *builder) password(o Sourced, r *passwordRef) (string, error) {
	password, err := r.resolve(b.secrets, b.Unread, b.opt.secretNamespace())
	key := passwordKey{r.name, r.key}
	if password != "" {
		b.passwords[key] = password
		return password, nil
	}
	if held, ok := b.held[key]; ok {
		if err == nil {
			err = fmt.Errorf("the key %q of the Secret %s/%s, which is optional, is gone", r.key, b.opt.secretNamespace(), r.name)
		}
		b.problem(o, true, r.field, "%v; the previous password stays applied until this agent restarts or the reference is removed", err)
		b.passwords[key] = held
		return held, nil
	}
	if u, unread := b.Unread[r.name]; unread && err != nil && !u.Lasting {
		b.s.BGP.Unknown = true
	}
	return password, err
}

// peers puts the peers in force whose passwords are there. Those with a password that are
// no business of this node are left out: it has no need of their Secrets.
func (b *builder) peers() {
	self := b.s.Node(b.opt.Node)
	for _, o := range b.peerObjects {
		v := o.value.(bgpPeer)
		v.Created = o.created
		if r := v.password; r != nil {
			if !v.concerns(self) {
				b.leaveOut(v)
				continue
			}
			password, err := b.password(o, r)
			if err != nil {
				b.problem(o, false, r.field, "%v; the peer stays down without its password", err)
				b.s.BGP.Locked = append(b.s.BGP.Locked, v.Name)
				b.leaveOut(v)
				continue
			}
			v.Password = password
		}
		b.s.Peers = append(b.s.Peers, v.BGPPeer)
	}
	slices.SortFunc(b.s.BGP.Routers, netip.Addr.Compare)
	slices.Sort(b.s.BGP.Locked)
}

// leaveOut remembers whom a peer that is not in force on this node stands for: others tell of
// routes through it.
func (b *builder) leaveOut(p bgpPeer) {
	if p.DefaultGateway != "" {
		b.leaveOutGateways(p)
	}
	if !p.PeerIP.IsValid() {
		return
	}
	b.s.BGP.Routers = append(b.s.BGP.Routers, p.PeerIP)
	for i := range b.s.Nodes {
		if n := &b.s.Nodes[i]; n.Name != b.opt.Node && p.AppliesTo(n) {
			b.s.BGP.Elsewhere = append(b.s.BGP.Elsewhere, model.RouterSession{Node: n.Name, Router: p.PeerIP})
		}
	}
}

func byName(x, y Sourced) int { return strings.Compare(x.Key.Name, y.Key.Name) }

// comparePrefix orders by address, then the shorter prefix first.
func comparePrefix(a, b netip.Prefix) int {
	if c := a.Addr().Compare(b.Addr()); c != 0 {
		return c
	}
	return cmp.Compare(a.Bits(), b.Bits())
}

func compareProblem(a, b model.Problem) int {
	return cmp.Or(
		cmp.Compare(a.Object.Kind, b.Object.Kind),
		cmp.Compare(a.Object.Namespace, b.Object.Namespace),
		cmp.Compare(a.Object.Name, b.Object.Name),
		cmp.Compare(a.Source, b.Source),
		cmp.Compare(a.Field, b.Field),
		cmp.Compare(a.Message, b.Message),
	)
}
