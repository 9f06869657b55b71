package analysis

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/gaissmai/bart"
	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// An address belongs to several pods during a week, so the sets of a Program cannot hold the recorded addresses.
// Instead, each subject and network set is compiled with a placeholder address. For one evaluation, the packet's real
// addresses join the sets that hold the placeholders of their owners. Rules with CIDRs therefore see real addresses.

// placeholder has an IPv4 loopback address and an IPv6 discard address (RFC 6666). Neither occurs in a record.
type placeholder [2]netip.Addr

func newPlaceholder(n int) placeholder {
	a, b, c := byte(n>>16)|0x80, byte(n>>8), byte(n)
	return placeholder{netip.AddrFrom4([4]byte{127, a, b, c}), netip.AddrFrom16([16]byte{0: 1, 13: a, 14: b, 15: c})}
}

func (p placeholder) like(a netip.Addr) netip.Addr {
	if a.Is6() {
		return p[1]
	}
	return p[0]
}

var everywhere = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

type membership struct {
	set    policy.SetID
	member policy.Member
}

// ruleset is one version of the policies, compiled as if all pods and host endpoints were on one node.
type ruleset struct {
	*inputs
	engine      *policy.Engine
	program     *policy.Program
	memberships map[netip.Addr][]membership // of placeholders
	networkSets bart.Table[[]placeholder]
	hasNetworks map[policy.SetID]bool // the set has members that do not come from pods' labels
	interfaces  map[string][]string   // by node: the sorted interfaceNames of its host endpoints
	settings    map[string]model.HostPolicy
}

func (e *evaluator) compile(in *inputs) (*ruleset, error) {
	r := &ruleset{
		inputs: in, engine: policy.New(policy.Config{}), program: policy.NewProgram(), memberships: map[netip.Addr][]membership{},
		hasNetworks: map[policy.SetID]bool{}, interfaces: map[string][]string{}, settings: map[string]model.HostPolicy{},
	}
	ofPod := map[netip.Addr]bool{} // has every placeholder
	var all []model.PolicyInput
	for _, s := range e.subjects {
		namespace := model.Namespace{Name: s.Namespace} // the Namespace object replaces it
		if !e.cluster.Standalone {
			namespace.Labels = map[string]string{corev1.LabelMetadataName: s.Namespace}
		}
		ofPod[s.placeholder[0]], ofPod[s.placeholder[1]] = true, true
		if s.Namespace != "" {
			all = append(all, namespace)
		}
		all = append(all, model.PolicyEndpoint{
			ID: model.PolicyEndpointID{Namespace: s.Namespace, Name: s.link}, Labels: s.Labels, ServiceAccount: s.ServiceAccount,
			Ports: s.Ports, Addresses: s.placeholder[:], Interface: s.link, AllowedSources: everywhere,
		})
	}
	services, _ := in.source.Named()
	for _, id := range services {
		all = append(all, model.ServiceEndpoints{ID: id, Endpoints: e.backends(in.services.get(id))})
	}
	for _, v := range in.ordered {
		switch x := v.(type) {
		case model.NetworkSet:
			p := e.placeholderOf(fmt.Sprint(x.ID, x.Nets))
			for _, n := range x.Nets {
				others, _ := r.networkSets.Get(n.Masked())
				r.networkSets.Insert(n.Masked(), append(others, p))
				e.addPrefix(n)
			}
			x.Nets, ofPod[p[0]], ofPod[p[1]] = []netip.Prefix{single(p[0]), single(p[1])}, false, false
			v = x
		case model.PolicyEndpoint:
			node, name := in.source.HostInterface(x.ID.Name)
			x.Interface, r.interfaces[node] = hostLink(node, name), append(r.interfaces[node], name)
			slices.Sort(r.interfaces[node])
			for _, f := range slices.Concat(r.host(node).FailsafeIn, r.host(node).FailsafeOut) {
				e.addPrefix(f.Net)
			}
			v = x
		}
		all = append(all, v)
	}
	for _, v := range all {
		if err := r.engine.Set(v); err != nil {
			in.rejected[v.Key()] = err
		}
	}
	delta := r.engine.Flush()
	r.index(delta, ofPod, e.addPrefix)
	if err := r.program.Apply(delta); err != nil {
		return nil, err
	}
	r.removeIgnoredUntracked()
	return r, nil
}

// removeIgnoredUntracked removes the doNotTrack policies of each HostEndpoint "*", as a node's engine does. This engine
// knows those endpoints only by their hostLink.
func (r *ruleset) removeIgnoredUntracked() {
	for node := range r.interfaces {
		name := hostLink(node, model.AllInterfaces)
		if ep, ok := r.program.Endpoints[name]; ok {
			ep.UntrackedIngress, ep.UntrackedEgress = policy.Path{}, policy.Path{}
			r.program.Endpoints[name] = ep
		}
	}
}

// index finds the placeholders in the sets, and passes all other prefixes of sets and rules to addPrefix.
func (r *ruleset) index(delta *policy.Delta, ofPod map[netip.Addr]bool, addPrefix func(netip.Prefix)) {
	for _, set := range delta.NewSets {
		for _, m := range set.Members {
			a := m.Prefix.Addr()
			if _, ok := ofPod[a]; ok && m.Prefix.IsSingleIP() {
				r.memberships[a] = append(r.memberships[a], membership{set.ID, m})
			} else {
				addPrefix(m.Prefix)
			}
			r.hasNetworks[set.ID] = r.hasNetworks[set.ID] || !ofPod[a]
		}
	}
	for _, chain := range delta.Chains {
		for _, n := range chainPrefixes(chain) {
			addPrefix(n)
		}
	}
}

func chainPrefixes(chain policy.Chain) (out []netip.Prefix) {
	for _, r := range slices.Concat(chain.IPv4, chain.IPv6) {
		out = append(out, r.Src.Net, r.Src.NotNet, r.Dst.Net, r.Dst.NotNet)
	}
	return slices.DeleteFunc(out, func(p netip.Prefix) bool { return !p.IsValid() })
}

// backends returns the endpoints of a Service. Pods are selected by their recorded labels, because the EndpointSlices
// have only the present addresses.
func (e *evaluator) backends(service *Service) []model.ServiceEndpoint {
	out := slices.DeleteFunc(slices.Clone(service.Endpoints), func(x model.ServiceEndpoint) bool {
		return len(service.Selector) > 0 && e.podAddresses[x.Addr]
	})
	for _, s := range e.subjects {
		for i, family := range []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol} {
			if !slices.Contains(service.Families, family) || !service.selects(&s.Identity) {
				continue
			}
			out = append(out, model.ServiceEndpoint{Addr: s.placeholder[i]})
			for _, p := range service.Ports {
				target := targetPort(&p, &s.Identity)
				out = append(out, model.ServiceEndpoint{Addr: s.placeholder[i], Protocol: target.Protocol, Port: target.Number})
			}
		}
	}
	return out
}

// host returns a node's settings, with the failsafe ports that the engine adds.
func (r *ruleset) host(node string) model.HostPolicy {
	if _, ok := r.settings[node]; !ok {
		engine := policy.New(policy.Config{})
		engine.SetHost(r.source.HostPolicyOf(node))
		r.settings[node] = *engine.Whole().Host
	}
	return r.settings[node]
}

// hostLink returns the name of a node's interface in the Program.
func hostLink(node, name string) string { return "/" + node + "/" + name }

// link returns the interface of the Program towards one side of a hop. If the record or a host endpoint lacks the
// interface's name, it guesses that the traffic meets that host endpoint.
func (r *ruleset) link(node string, s side) (name string, guessed bool) {
	switch {
	case s.local && s.subject != nil:
		return s.subject.link, false
	case s.local:
		return "", false
	case s.uplink != "" && slices.Contains(r.interfaces[node], s.uplink):
		return hostLink(node, s.uplink), false
	}
	for _, name := range r.interfaces[node] {
		if name == "" || s.uplink == "" && name != "*" {
			return hostLink(node, name), true
		}
	}
	return hostLink(node, "*"), false
}

// trace evaluates a packet whose addresses belong to the given subjects, which may be nil.
func (r *ruleset) trace(node string, p trace.Packet, source, dest *subject) trace.Result {
	added := r.bind(r.bind(nil, p.Src, source), p.Dst, dest)
	if p.FirstDst.IsValid() {
		added = r.bind(added, p.FirstDst, nil)
	}
	r.program.Host = r.host(node)
	if all, ok := r.program.Endpoints[hostLink(node, model.AllInterfaces)]; ok { // it also applies to pods' interfaces
		r.program.Endpoints[model.AllInterfaces] = all
		defer delete(r.program.Endpoints, model.AllInterfaces)
	}
	result := trace.Trace(r.program, p)
	for _, m := range added {
		delete(r.program.Sets[m.set], m.member)
	}
	return result
}

// bind adds an address to the sets of its subject and of its network sets, and appends the new members to added.
func (r *ruleset) bind(added []membership, a netip.Addr, s *subject) []membership {
	var owners []placeholder
	if s != nil {
		owners = append(owners, s.placeholder)
	}
	for _, sets := range r.networkSets.Supernets(single(a)) {
		owners = append(owners, sets...)
	}
	for _, p := range owners {
		for _, m := range r.memberships[p.like(a)] {
			m.member.Prefix = single(a)
			set := r.program.Sets[m.set]
			if _, ok := set[m.member]; !ok {
				set[m.member], added = struct{}{}, append(added, m)
			}
		}
	}
	return added
}
