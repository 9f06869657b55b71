package flows

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sort"
	"strings"

	"github.com/gaissmai/bart"

	"github.com/causeway-net/causeway/internal/model"
)

// ServicePort is an address of a Service. A node port has the zero Addr.
type ServicePort struct {
	Addr     netip.Addr
	Protocol uint8
	Port     uint16
}

// Directory has the cluster's objects that name Services and outside addresses. The zero value names none.
type Directory struct {
	Services    map[ServicePort]Service // Service.Address is ignored
	NetworkSets []model.NetworkSet
}

// clockSkew is the largest difference between two nodes' clocks with which a lease still names an address.
const clockSkew Millis = 10_000

// resolver names addresses.
type resolver struct {
	services   map[ServicePort]Service
	identities map[ID]*Identity
	leases     map[netip.Addr][]Lease // sorted by From; To does not decrease
	pools      bart.Lite
	sets       bart.Table[[]*Identity]
	named      map[namedKey]*Identity

	public, private, others, unknown *Identity
}

func newResolver(segments []*Segment, dir Directory) *resolver {
	r := &resolver{
		services: dir.Services, identities: map[ID]*Identity{}, leases: map[netip.Addr][]Lease{}, named: map[namedKey]*Identity{},
		public: &Identity{Type: Network, Name: Public}, private: &Identity{Type: Network, Name: Private},
		others: &Identity{Type: Network, Name: Others}, unknown: &Identity{Type: UnknownPod},
	}
	var all []Lease
	for _, s := range segments {
		maps.Copy(r.identities, s.Identities)
		for _, p := range s.Pools {
			r.pools.Insert(p)
		}
		all = append(all, s.Leases...)
	}
	all = MergeLeases(all)
	slices.SortStableFunc(all, func(a, b Lease) int { return cmp.Compare(a.From, b.From) })
	for _, l := range all {
		leases := r.leases[l.Addr]
		if n := len(leases); n > 0 {
			leases[n-1].To = min(leases[n-1].To, l.From) // an address has one owner at a time
		}
		r.leases[l.Addr] = append(leases, l)
	}
	for _, set := range dir.NetworkSets {
		identity := &Identity{Type: NetworkSet, Namespace: set.ID.Namespace, Name: set.ID.Name, Labels: set.Labels}
		for _, p := range set.Nets {
			same, _ := r.sets.Get(p.Masked())
			r.sets.Insert(p.Masked(), append(same, identity))
		}
	}
	return r
}

// MergeLeases sorts leases in place, and combines consecutive ones of one address and identity.
func MergeLeases(leases []Lease) []Lease {
	slices.SortFunc(leases, func(a, b Lease) int {
		return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.From, b.From), cmp.Compare(a.ID, b.ID))
	})
	out := leases[:0]
	for _, l := range leases {
		if n := len(out) - 1; n >= 0 && out[n].Addr == l.Addr && out[n].ID == l.ID && l.From <= out[n].To+clockSkew {
			out[n].To = max(out[n].To, l.To)
		} else {
			out = append(out, l)
		}
	}
	return out
}

// owners appends the identities that had an address during a row, in order. namespace is that of the row's other end.
func (r *resolver) owners(out []*Identity, addr netip.Addr, row *Row, namespace string) []*Identity {
	leases := r.leases[addr]
	first := sort.Search(len(leases), func(i int) bool { return leases[i].To > row.First })
	for _, l := range leases[first:] {
		if l.From > row.Owned {
			break
		}
		out = append(out, r.identities[l.ID])
	}
	if len(out) > 0 {
		return out
	}
	if first > 0 && first < len(leases) && leases[first-1].ID == leases[first].ID { // the owner's agent was stopped
		return append(out, r.identities[leases[first].ID])
	}
	nearest, distance := r.outside(addr, namespace), clockSkew
	for _, l := range leases[max(first-1, 0):min(first+1, len(leases))] {
		identity := r.identities[l.ID]
		d := max(l.From-row.Owned, row.First-l.To)
		if d <= distance || identity.Type == Node && len(leases) == 1 && !r.pools.Contains(addr) {
			nearest, distance = identity, d
		}
	}
	return append(out, nearest)
}

// outside names an address without a lease. The longest prefix of a global network set or of one in the namespace wins.
func (r *resolver) outside(addr netip.Addr, namespace string) *Identity {
	switch {
	case addr.IsUnspecified():
		return r.others
	case r.pools.Contains(addr):
		return r.unknown
	}
	for _, sets := range r.sets.Supernets(netip.PrefixFrom(addr, addr.BitLen())) {
		if i := slices.IndexFunc(sets, func(s *Identity) bool { return s.Namespace == "" || s.Namespace == namespace }); i >= 0 {
			return sets[i]
		}
	}
	if addr.IsPrivate() || !addr.IsGlobalUnicast() {
		return r.private
	}
	return r.public
}

type namedKey struct {
	*Identity
	domains string
}

// withDomains adds the DNS names to the identity of an outside destination.
func (r *resolver) withDomains(id *Identity, dns DNS) *Identity {
	if dns.Chains == "" || id.Type != Network && id.Type != NetworkSet {
		return id
	}
	domains := dns.Domains()
	if id == r.others && slices.ContainsFunc(domains, InCluster) { // it may be a pod
		return id
	}
	key := namedKey{id, strings.Join(domains, " ")}
	if r.named[key] == nil {
		r.named[key] = new(*id)
		r.named[key].Domains = domains
	}
	return r.named[key]
}

func (r *resolver) service(address netip.AddrPort, protocol uint8) Service {
	if !address.IsValid() {
		return Service{}
	}
	s, ok := r.services[ServicePort{address.Addr(), protocol, address.Port()}]
	if !ok {
		s = r.services[ServicePort{Protocol: protocol, Port: address.Port()}]
	}
	s.Address = address
	return s
}
