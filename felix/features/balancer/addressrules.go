package balancer

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// searchRate limits the searches for one address that all owners start in a second. Each visits every member.
	searchRate = 100_000
	// searchBurst is the burst of one owner, in packets.
	searchBurst = 20_000
	// maxClients limits the clients with an affinity to one endpoint.
	maxClients = 65535
)

// addressRules collects the nftables objects of one address.
type addressRules struct {
	*address
	view    *view
	dialect dialect
	reach   map[string]reachability

	// first and next are the chains that send to the first member, and to the member after this node. They can be empty.
	first, next string
	searchLimit string
	incomplete  bool // a member is late

	objects []owned.Object
	// shared has the name of each chain by its content, because the ports of a Service mostly have the same owners.
	shared map[string]string
	// layout changes if a connection may have another owner, or a search other members.
	layout []byte
}

func newAddressRules(a *address, v *view, d dialect, reach map[string]reachability) *addressRules {
	r := &addressRules{address: a, view: v, dialect: d, reach: reach, shared: map[string]string{}}
	if len(a.frontends) == 0 {
		return r
	}
	r.element(setAddresses, a.addr.String(), "")
	r.addSearch()
	for i := range a.frontends {
		r.addFrontend(&a.frontends[i])
	}
	return r
}

func (r *addressRules) element(set, member, verdict string) {
	r.objects = append(r.objects, owned.Element(set, member, verdict))
}

func (r *addressRules) add(chains ...chain) {
	r.objects = append(r.objects, r.dialect.chains(chains...)...)
}

// addSearch adds the start of a search, and the member after this node.
func (r *addressRules) addSearch() {
	var ring []netip.Addr
	var silent []string
	for _, name := range r.members {
		addr, isPeer := r.view.peers[name]
		switch {
		case !isPeer:
		case r.reach[name] == reachable:
			ring = append(ring, addr)
		default: // the member may have lost only probes
			silent = append(silent, fmt.Sprintf("%sdup to %s $device", phaseSilent.set(), addr))
		}
		if !r.isFormer(name) {
			r.layout = fmt.Append(r.layout, name, r.reach[name] == reachable)
		}
		if r.reach[name].awaited() {
			r.incomplete = true
			r.element(setIncomplete, r.addr.String(), "")
		}
	}
	// A stale Node can have the address of another one. In the order of names, a search would then loop.
	slices.SortFunc(ring, netip.Addr.Compare)
	r.searchLimit = fmt.Sprintf("%d/second burst %d packets", searchRate/(len(ring)+1), searchBurst)
	limit := "limit rate over " + r.searchLimit + " goto count-search-limited"
	rules := slices.Concat([]string{limit, "jump count-searched"}, silent, []string{phaseSearch.set() + "jump search-phase"})
	if len(ring) > 0 {
		r.first = objectName("to", ring[0])
		rules = append(rules, "goto "+r.first)
	}
	name := objectName("search", r.addr)
	r.add(regular(name, rules...))
	r.element(mapSearches, r.addr.String(), "jump "+name)
	if next, _ := slices.BinarySearchFunc(ring, r.view.addr, netip.Addr.Compare); next < len(ring) {
		r.next = objectName("to", ring[next])
		r.element(mapNext, r.addr.String(), "goto "+r.next)
	}
}

func (r *addressRules) member(f *frontend) string {
	return owned.PortMember(r.addr, f.protocol, f.port)
}

func (r *addressRules) chainName(role string, f *frontend) string {
	return objectName(role, r.addr, f.protocol, f.port)
}

// hashKey returns the fields that select the owner and the endpoint.
func (f *frontend) hashKey() string {
	return "$ip saddr" + when(f.affinity == 0, " . th sport")
}

func (r *addressRules) addFrontend(f *frontend) {
	r.element(setFrontends, r.member(f), "")
	if len(f.sources) > 0 {
		name := r.chainName("sources", f)
		r.add(regular(name, "$ip saddr != "+list(f.sources)+" goto drop-source"))
		r.element(mapSources, r.member(f), "jump "+name)
	}
	owners := f.owners(r.reach)
	toOwner := "jump " + r.ownersChain(f, owners)
	r.element(mapOwners, r.member(f), toOwner)
	if len(f.Local) > 0 {
		r.addEndpoints(f)
	}
	if f.affinity > 0 {
		isOwner := slices.ContainsFunc(owners, func(s share) bool { return s.name == r.view.self })
		r.addAffinity(f, isOwner, toOwner)
	}
}

// ownersChain adds the chain that sends a packet to its owner, and returns its name.
func (r *addressRules) ownersChain(f *frontend, owners []share) string {
	if len(owners) == 0 {
		return "no-owner"
	}
	// A node whose members are all late cannot distinguish their flows from new ones.
	blind := r.incomplete && r.first == ""
	for i, s := range owners {
		switch {
		case f.protocol == model.ProtocolUDP && (blind || r.reach[s.name].awaited()):
			owners[i].action = "goto late-owner"
		case s.name == r.view.self:
			owners[i].action = "return"
		default:
			owners[i].action = fmt.Sprintf("dup to %s $device goto sent", r.view.peers[s.name])
		}
	}
	content := fmt.Sprint(f.hashKey(), owners)
	if r.shared[content] == "" {
		r.shared[content] = r.chainName("owners", f)
		r.add(shareChains(r.shared[content], f.hashKey(), owners, 0)...)
		r.layout = append(r.layout, content...)
	}
	r.layout = fmt.Append(r.layout, r.member(f), r.shared[content])
	return r.shared[content]
}

// addEndpoints adds the translation to this node's endpoints.
func (r *addressRules) addEndpoints(f *frontend) {
	var shares []share
	var resume []string
	for _, to := range f.Local {
		action := fmt.Sprintf("meta l4proto %d dnat to %s", f.protocol, to)
		if f.affinity > 0 {
			set := r.clientsSet(to)
			target := objectName(r.chainName("endpoint", f), to.Addr(), to.Port())
			r.objects = append(r.objects, owned.ExpiringSet(set, r.dialect.Replace("$addr"), maxClients))
			r.add(regular(target, fmt.Sprintf("update @%s { $ip saddr timeout %s }", set, f.affinity), action))
			action = "goto " + target
			resume = append(resume, "$ip saddr @"+set+" "+action)
		}
		shares = append(shares, share{to.Addr().String(), 1, action})
	}
	chains := shareChains(r.chainName("endpoints", f), f.hashKey(), shares, 0)
	chains[0].rules = append(resume, chains[0].rules...)
	r.add(chains...)
	r.element(setServed, r.member(f), "")
	r.element(mapEndpoints, r.member(f), "goto "+chains[0].name)
}

// clientsSet returns the name of the set of the clients with an affinity to an endpoint.
func (r *addressRules) clientsSet(endpoint netip.AddrPort) string {
	return objectName("clients", r.addr, endpoint.Addr())
}

// addAffinity adds the chain that passes a new connection through the members, until one has its client. A node
// without a share keeps no clients.
func (r *addressRules) addAffinity(f *frontend, isOwner bool, toOwner string) {
	c := regular(r.chainName("affinity", f))
	for _, to := range f.Local {
		c.rules = append(c.rules, when(isOwner, "$ip saddr @%s accept", r.clientsSet(to)))
	}
	c.rules = append(c.rules,
		when(r.first != "", "%slimit rate %s %sgoto %s", phaseOwner.through(phaseFinalUnsure), r.searchLimit, phaseAffinity.set(), r.first),
		when(r.next != "", "%sgoto %s", phaseAffinity.is()+phaseAffinity.set(), r.next),
		phaseOpen.set()+toOwner,
	)
	r.add(c)
	r.element(mapAffinity, r.member(f), "jump "+c.name)
}
