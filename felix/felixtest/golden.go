// Package felixtest owns what policy is tested with: the golden model, which says in the
// slowest and most obvious way what becomes of a packet, straight from the documentation of
// the kinds of policy; random clusters, changes and packets; and the judge that compares
// engine and tracer with the golden model and makes a small case of what they disagree about.
//
// Backends send the same packets through real kernels and ask the same model.
package felixtest

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// World is a cluster's state as policy sees it, and with Verdict the golden model. Nothing is
// computed ahead: each question reads all of it.
type World struct {
	Host            model.HostPolicy
	Tiers           map[string]model.Tier
	GoneTiers       map[string]bool                 // removed, with policies still in force
	Policies        map[model.PolicyID]model.Policy // in force
	Waiting         map[model.PolicyID]model.Policy // whose tier is not there
	Endpoints       map[model.PolicyEndpointID]model.PolicyEndpoint
	Namespaces      map[string]model.Namespace
	ServiceAccounts map[[2]string]model.ServiceAccount
	NetworkSets     map[model.NetworkSetID]model.NetworkSet
	Nodes           map[string]model.PolicyNode
	Services        map[model.ServiceID]model.ServiceEndpoints

	selectors parsed
}

// builtinTiers are there without being made.
var builtinTiers = []model.Tier{
	{Name: model.TierAdmin, Order: 1000, DefaultAction: model.RulePass},
	{Name: model.TierDefault, Order: 1000000, DefaultAction: model.RuleDeny},
	{Name: model.TierBaseline, Order: 10000000, DefaultAction: model.RulePass},
}

// NewWorld makes a World that knows the tiers that are always there.
func NewWorld() *World {
	w := &World{
		Tiers: map[string]model.Tier{}, GoneTiers: map[string]bool{},
		Policies: map[model.PolicyID]model.Policy{}, Waiting: map[model.PolicyID]model.Policy{},
		Endpoints: map[model.PolicyEndpointID]model.PolicyEndpoint{}, Namespaces: map[string]model.Namespace{},
		ServiceAccounts: map[[2]string]model.ServiceAccount{}, NetworkSets: map[model.NetworkSetID]model.NetworkSet{},
		Nodes: map[string]model.PolicyNode{}, Services: map[model.ServiceID]model.ServiceEndpoints{},
		selectors: parsed{},
	}
	for _, t := range builtinTiers {
		w.Tiers[t.Name] = t
	}
	return w
}

// Verdict is what becomes of a packet.
type Verdict struct {
	Allowed   bool
	Untracked bool
	At        trace.Point // where a packet that is not allowed ends
}

// word is what policies say of a packet at one endpoint. The empty word: nothing.
type word = model.RuleAction

// layer is which policies are asked.
type layer int

const (
	local     layer = iota // to and from workloads, and to and from the host itself
	forwarded              // through a host endpoint
	untracked
	preDNAT
)

// Verdict takes the packet along its way.
func (w *World) Verdict(p trace.Packet) Verdict {
	var v Verdict
	drop := func(at trace.Point) Verdict { return Verdict{At: at, Untracked: v.Untracked} }
	fromPod, toPod := strings.HasPrefix(p.In, trace.WorkloadPrefix), strings.HasPrefix(p.Out, trace.WorkloadPrefix)
	in, out := w.at(p.In), w.at(p.Out)
	first := p
	if p.FirstDst.IsValid() {
		first.Dst, first.DstPort = p.FirstDst, p.FirstDstPort
	}

	// A pod sends from its own addresses only.
	if fromPod && (in == nil || !slices.Contains(in.Addresses, p.Src) && !anyNet(in.AllowedSources, p.Src)) {
		return drop(trace.SourceCheck)
	}

	// Before it is tracked and before Services are translated. There the failsafe ports are
	// open, and, as nothing is tracked, what answers from them. A packet that is allowed here skips the other
	// ingress policies of the host endpoint.
	passed := false
	if p.In != "" && !linkMessage(p) && !isFailsafe(w.Host.FailsafeIn, p.Protocol, first.DstPort, p.Src) {
		if in != nil && !fromPod && !isFailsafe(w.Host.FailsafeOut, p.Protocol, p.SrcPort, p.Src) {
			switch w.ask(in, ingress, untracked, first) {
			case model.RuleDeny:
				return drop(trace.UntrackedIngress)
			case model.RuleAllow:
				passed, v.Untracked = true, true
			}
		}
		host := in
		if fromPod || in != nil && !w.hasPreDNAT(in) {
			host = w.at(model.AllInterfaces)
		}
		if host != nil && !passed {
			switch w.ask(host, ingress, preDNAT, first) {
			case model.RuleDeny:
				return drop(trace.PreDNAT)
			case model.RuleAllow:
				passed = true
			}
		}
	}

	switch {
	case p.In == "" && p.Out == "":

	case p.In == "": // from the host
		if toPod || out == nil {
			break // it reaches its own pods always (probes)
		}
		if !isFailsafe(w.Host.FailsafeOut, p.Protocol, first.DstPort, first.Dst) && !linkMessage(p) &&
			!isFailsafe(w.Host.FailsafeIn, p.Protocol, p.SrcPort, first.Dst) {
			switch w.ask(out, egress, untracked, first) {
			case model.RuleDeny:
				return drop(trace.UntrackedEgress)
			case model.RuleAllow:
				v.Untracked = true
			}
		}
		if !v.Untracked && !isFailsafe(w.Host.FailsafeOut, p.Protocol, p.DstPort, p.Dst) && !linkMessage(p) &&
			w.ask(out, egress, local, p) == model.RuleDeny {
			return drop(trace.HostEgress)
		}

	case p.Out == "" && fromPod: // from a pod to its own host
		if w.closedTunnel(p) || w.ask(in, egress, local, p) == model.RuleDeny {
			return drop(trace.WorkloadEgress)
		}
		if w.Host.EndpointToHost != model.EndpointToHostAccept && w.Host.EndpointToHost != model.EndpointToHostReturn {
			return drop(trace.ToHost)
		}

	case p.Out == "": // from elsewhere to the host
		if in != nil && !passed && !linkMessage(p) && !isFailsafe(w.Host.FailsafeIn, p.Protocol, p.DstPort, p.Src) &&
			w.ask(in, ingress, local, p) == model.RuleDeny {
			return drop(trace.HostIngress)
		}

	default: // forwarded
		hostIn, hostOut := in, out
		if fromPod {
			hostIn = w.at(model.AllInterfaces)
		}
		if toPod {
			hostOut = w.at(model.AllInterfaces)
		}
		if hostIn != nil && !passed && w.ask(hostIn, ingress, forwarded, p) == model.RuleDeny {
			return drop(trace.ForwardIngress)
		}
		if fromPod && (w.closedTunnel(p) || w.ask(in, egress, local, p) == model.RuleDeny) {
			return drop(trace.WorkloadEgress)
		}
		if toPod && (out == nil || w.ask(out, ingress, local, p) == model.RuleDeny) {
			return drop(trace.WorkloadIngress)
		}
		if hostOut != nil && w.ask(hostOut, egress, forwarded, p) == model.RuleDeny {
			return drop(trace.ForwardEgress)
		}
	}
	v.Allowed = true
	return v
}

// Possible reports whether routing could take the packet its way: what ends on the host or
// at a workload's link is for an address that is theirs, and what they send is from one,
// and no endpoint of another node claims to have it too. Of other packets nobody says whose
// named ports they meet.
func (w *World) Possible(p trace.Packet) bool {
	elsewhere := func(a netip.Addr) bool {
		for _, e := range w.Endpoints {
			if e.Interface == "" && slices.Contains(e.Addresses, a) {
				return true
			}
		}
		return false
	}
	own := func(link string) bool { return link == "" || strings.HasPrefix(link, trace.WorkloadPrefix) }
	in, out := w.at(p.In), w.at(p.Out)
	spoofed := own(p.In) && in != nil && !slices.Contains(in.Addresses, p.Src) && !anyNet(in.AllowedSources, p.Src)
	if own(p.In) && !spoofed && elsewhere(p.Src) || own(p.Out) && elsewhere(p.Dst) {
		return false
	}
	return !own(p.Out) || out == nil || slices.Contains(out.Addresses, p.Dst)
}

// at finds the local endpoint behind an interface: the workload or host endpoint that names it, or
// else, where it is no workload's, the host endpoint of all interfaces.
func (w *World) at(link string) *model.PolicyEndpoint {
	if link == "" {
		return nil
	}
	var first *model.PolicyEndpoint
	for _, e := range w.Endpoints {
		named := e.Interface == link || slices.Contains(e.OtherInterfaces, link)
		if named && (first == nil || e.ID.Name < first.ID.Name) {
			first = &e
		}
	}
	if first != nil || link == model.AllInterfaces || strings.HasPrefix(link, trace.WorkloadPrefix) {
		return first
	}
	return w.at(model.AllInterfaces)
}

// hasPreDNAT reports whether a preDNAT policy selects the endpoint. In Calico a staged one counts too.
func (w *World) hasPreDNAT(e *model.PolicyEndpoint) bool {
	for _, pol := range w.Policies {
		if pol.PreDNAT && w.subject(&pol, e) {
			return true
		}
	}
	return false
}

// closedTunnel reports whether the packet is IPIP or VXLAN that a pod must not send.
func (w *World) closedTunnel(p trace.Packet) bool {
	closed := w.Host.PodTunnels
	return p.Protocol == 4 && closed.IPIP || p.Protocol == 17 && p.DstPort != 0 && p.DstPort == closed.VXLANPort
}

// linkMessage reports whether a host's link, or the path beyond it, needs the message to work: RFC 4890, section
// 4.4.1, without echo; in IPv4 IGMP and "fragmentation needed".
func linkMessage(p trace.Packet) bool {
	switch t, code := p.ICMPType, p.ICMPCode; {
	case p.Src.Is4():
		return p.Protocol == 2 || p.Protocol == 1 && t == 3 && code == 4
	case p.Protocol != 58:
		return false
	case t == 3:
		return code == 0
	case t == 4:
		return code == 1 || code == 2
	default:
		return t == 1 || t == 2 || t >= 130 && t <= 136 || t >= 141 && t <= 143 || t == 148 || t == 149 || t >= 151 && t <= 153
	}
}

// isFailsafe reports whether a port is one that host endpoints never close.
func isFailsafe(ports []model.FailsafePort, protocol uint8, port uint16, other netip.Addr) bool {
	for _, f := range ports {
		if f.Protocol == protocol && f.Port == port && (f.Net == netip.Prefix{} || f.Net.Contains(other)) {
			return true
		}
	}
	return false
}

// ask puts the packet to the policies of an endpoint: the tiers in order, in each of them the
// policies that select the endpoint and hold for the direction and the layer, in each of these
// the rules.
func (w *World) ask(e *model.PolicyEndpoint, dir Direction, at layer, p trace.Packet) word {
	if e.ID.Kind == model.EndpointWorkload {
		if _, known := w.Namespaces[e.ID.Namespace]; e.Unknown || !known && e.ID.Namespace != "" {
			return model.RuleDeny
		}
	}
	if at == untracked && e.Interface == model.AllInterfaces {
		return ""
	}
	tiers := slices.SortedFunc(maps.Values(w.Tiers), func(a, b model.Tier) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), strings.Compare(a.Name, b.Name))
	})
	for _, tier := range tiers {
		policies := w.holding(e, dir, at, tier.Name)
		if len(policies) == 0 {
			continue
		}
		switch w.askPolicies(policies, dir, p) {
		case model.RuleAllow:
			return model.RuleAllow
		case model.RuleDeny:
			return model.RuleDeny
		case model.RulePass:
			continue
		}
		if (at == local || at == forwarded) && tier.DefaultAction == model.RuleDeny {
			return model.RuleDeny
		}
	}
	switch {
	case at != local:
		return ""
	case e.ID.Kind == model.EndpointWorkload:
		return model.RuleAllow
	}
	for _, profile := range e.Profiles {
		if _, exists := w.profileLabels(profile); !exists {
			return model.RuleDeny
		}
		if !strings.HasPrefix(profile, "ksa.") { // a service account's profile has no rules
			return model.RuleAllow
		}
	}
	return model.RuleDeny
}

// Direction is seen from the endpoint.
type Direction bool

// holding lists the policies of a tier that are enforced for the endpoint, in order.
func (w *World) holding(e *model.PolicyEndpoint, dir Direction, at layer, tier string) []model.Policy {
	var out []model.Policy
	for _, pol := range w.Policies {
		if pol.Tier != tier || pol.ID.Kind.Staged() || dir == ingress && !pol.ForIngress || dir == egress && !pol.ForEgress {
			continue
		}
		switch at {
		case untracked:
			if !pol.Untracked {
				continue
			}
		case preDNAT:
			if !pol.PreDNAT {
				continue
			}
		case forwarded:
			if pol.Untracked || pol.PreDNAT || !pol.ApplyOnForward {
				continue
			}
		case local:
			if pol.Untracked || pol.PreDNAT {
				continue
			}
		}
		if w.subject(&pol, e) {
			out = append(out, pol)
		}
	}
	// Calico's felix/calc/policy_sorter.go breaks ties by this string.
	key := func(id model.PolicyID) string {
		kind := strings.ReplaceAll(string(id.Kind), "ClusterNetworkPolicy", "KubernetesClusterNetworkPolicy")
		return id.Name + "/" + id.Namespace + "/" + kind
	}
	slices.SortFunc(out, func(a, b model.Policy) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), strings.Compare(key(a.ID), key(b.ID)))
	})
	return out
}

// askPolicies puts the packet to the policies of one tier; the empty word: none decides.
func (w *World) askPolicies(policies []model.Policy, dir Direction, p trace.Packet) word {
	for _, pol := range policies {
		rules := pol.Ingress
		if dir == egress {
			rules = pol.Egress
		}
		for _, r := range rules {
			if !w.rule(&pol, &r, dir, p) {
				continue
			}
			switch {
			case r.Action == model.RuleLog:
			case r.HTTP:
				return model.RuleDeny
			default:
				return r.Action
			}
		}
	}
	return ""
}

// rule reports whether the rule matches the packet.
func (w *World) rule(pol *model.Policy, r *model.Rule, dir Direction, p trace.Packet) bool {
	version := 6
	if p.Src.Is4() {
		version = 4
	}
	switch {
	case r.IPVersion != 0 && r.IPVersion != version,
		r.Protocol != 0 && r.Protocol != p.Protocol,
		r.NotProtocol != 0 && r.NotProtocol == p.Protocol,
		r.ICMP != nil && !isICMP(r.ICMP, p),
		r.NotICMP != nil && isICMP(r.NotICMP, p):
		return false
	}
	var names []string
	if dir == egress && r.Action == model.RuleAllow && !pol.Untracked {
		names = strings.Fields(string(p.Names))
	}
	return w.entity(pol, &r.Source, p.Src, p.SrcPort, p.Protocol, false, nil) && w.entity(pol, &r.Destination, p.Dst, p.DstPort, p.Protocol, true, names)
}

func isICMP(m *model.ICMPMatch, p trace.Packet) bool {
	return m.Type == int(p.ICMPType) && (m.Code == nil || *m.Code == int(p.ICMPCode))
}

// entity reports whether one end of the packet's way matches. names are the DNS names that count for it.
func (w *World) entity(pol *model.Policy, r *model.EntityRule, a netip.Addr, port uint16, protocol uint8, destination bool, names []string) bool {
	if len(r.Domains) > 0 && !anyDomain(r.Domains, names) {
		return false
	}
	if len(r.Nets) > 0 && !anyNet(r.Nets, a) || anyNet(r.NotNets, a) {
		return false
	}
	if len(r.NotNets) > 0 && !slices.ContainsFunc(r.NotNets, func(n netip.Prefix) bool { return n.Addr().Is4() == a.Is4() }) {
		return false
	}
	if selectsSomething(pol, r) && !w.anyone(pol, r, a) && !w.anySetDomain(pol, r, names) {
		return false
	}
	if r.NotSelector != "" && !selectsSomething(pol, r) && w.anyone(pol, &model.EntityRule{Selector: r.NotSelector}, a) {
		return false
	}
	if r.NodeSelector != "" && !w.anyNode(r.NodeSelector, a) {
		return false
	}
	if r.Service != nil && !w.behind(*r.Service, a, port, protocol, destination) {
		return false
	}
	if len(r.Ports) > 0 && !w.anyPort(pol, r, r.Ports, a, port, protocol) {
		return false
	}
	return !w.anyPort(pol, r, r.NotPorts, a, port, protocol)
}

// selectsSomething reports whether only endpoints and network sets match. Calico: a policy with a namespace
// is limited to it "as soon as any of the selector fields are used, including NotSelector"
// (libcalico-go/lib/backend/syncersv1/updateprocessors/rules.go).
func selectsSomething(pol *model.Policy, r *model.EntityRule) bool {
	return r.Selector != "" || r.NamespaceSelector != "" || len(r.ServiceAccounts) > 0 || r.ServiceAccountSelector != "" ||
		pol.ID.Namespace != "" && r.NotSelector != ""
}

// anyone reports whether an endpoint or network set that the rule selects has the address.
func (w *World) anyone(pol *model.Policy, r *model.EntityRule, a netip.Addr) bool {
	for _, e := range w.Endpoints {
		if slices.Contains(e.Addresses, a) && !e.Unknown && w.chosen(pol, r, w.labels(&e)) {
			return true
		}
	}
	for _, s := range w.NetworkSets {
		if anyNet(s.Nets, a) && w.chosen(pol, r, w.setLabels(&s)) {
			return true
		}
	}
	return false
}

func (w *World) anyNode(selector string, a netip.Addr) bool {
	for _, n := range w.Nodes {
		if slices.Contains(n.Addresses, a) && w.selectors.parse(selector)(n.Labels, true) {
			return true
		}
	}
	return false
}

// behind reports whether the address, and in the destination protocol and port, is an endpoint of the Service.
func (w *World) behind(id model.ServiceID, a netip.Addr, port uint16, protocol uint8, destination bool) bool {
	for _, e := range w.Services[id].Endpoints {
		if e.Addr == a && (!destination || e.Port != 0 && e.Port == port && e.Protocol == protocol) {
			return true
		}
	}
	return false
}

// anyPort reports whether one of the ports is the packet's.
func (w *World) anyPort(pol *model.Policy, r *model.EntityRule, ports []model.RulePort, a netip.Addr, port uint16, protocol uint8) bool {
	for _, want := range ports {
		if want.Name == "" {
			if want.First <= int(port) && int(port) <= want.Last {
				return true
			}
			continue
		}
		for _, e := range w.Endpoints {
			if slices.Contains(e.Addresses, a) && !e.Unknown && (!selectsSomething(pol, r) || w.chosen(pol, r, w.labels(&e))) &&
				slices.Contains(e.Ports, model.EndpointPort{Name: want.Name, Protocol: protocol, Port: port}) {
				return true
			}
		}
	}
	return false
}

func anyNet(nets []netip.Prefix, a netip.Addr) bool {
	for _, n := range nets {
		if n.Contains(a) {
			return true
		}
	}
	return false
}

// ingress and egress are the directions.
const (
	ingress Direction = false
	egress  Direction = true
)

// inf is the order of what has none.
var inf = math.Inf(1)
