package trace

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// way is one packet on its way.
type way struct {
	prog      *policy.Program
	pkt       Packet
	untracked bool // an untracked policy allowed it
	preDNAT   bool // a preDNAT policy allowed it
	record    bool
	stages    []Stage

	sourcePort bool // Result.SourcePort
}

// end is an interface on the packet's way, as dispatch sees it.
type end struct {
	name     string
	workload bool
	ep       *policy.Endpoint // nil: nobody's
}

// dispatch finds the endpoint of an interface.
func dispatch(prog *policy.Program, name string) end {
	if name == "" {
		return end{}
	}
	e := end{name: name, workload: strings.HasPrefix(name, WorkloadPrefix)}
	if ep, ok := prog.Endpoints[name]; ok && name != "*" {
		e.ep = &ep
		e.workload = ep.ID.Kind == model.EndpointWorkload
		return e
	}
	if ep, ok := prog.Endpoints["*"]; ok && !e.workload {
		e.ep = &ep
	}
	return e
}

func (e end) host() bool { return !e.workload && e.ep != nil }

// wildcard returns the interface as one of the host endpoint "*". Its ep is nil if the node has none.
func wildcard(prog *policy.Program, name string) end {
	if ep, ok := prog.Endpoints[model.AllInterfaces]; ok && name != "" {
		return end{name: name, ep: &ep}
	}
	return end{name: name}
}

// forwardEnd returns the host endpoint whose forward policies apply to an interface.
func (w *way) forwardEnd(e end) end {
	if e.workload {
		return wildcard(w.prog, e.name)
	}
	return e
}

// preDNATEnd returns the host endpoint whose preDNAT policies apply to an interface.
func (w *way) preDNATEnd(e end) end {
	if e.host() && len(e.ep.PreDNAT.Tiers) > 0 {
		return e
	}
	if all := wildcard(w.prog, e.name); all.host() && len(all.ep.PreDNAT.Tiers) > 0 {
		return all
	}
	return e
}

// walk takes the packet along its way; false: it was dropped.
func (w *way) walk() bool {
	in, out := dispatch(w.prog, w.pkt.In), dispatch(w.prog, w.pkt.Out)
	if in.workload && !w.source(in) {
		return false
	}
	if in.host() && !w.unrouted(UntrackedIngress, in, &in.ep.UntrackedIngress) {
		return false
	}
	if e := w.preDNATEnd(in); e.host() && !w.untracked && !w.unrouted(PreDNAT, e, &e.ep.PreDNAT) {
		return false
	}
	switch {
	case w.pkt.In == "" && w.pkt.Out == "":
		return true
	case w.pkt.In == "":
		return w.output(out)
	case w.pkt.Out == "":
		return w.input(in)
	}
	return w.forward(in, out)
}

// source is the check of a workload's source address.
func (w *way) source(in end) bool {
	if in.ep == nil {
		return w.note(SourceCheck, in, outcome{action: policy.Deny, reason: ByNoEndpoint})
	}
	o := outcome{action: policy.Deny, reason: BySource}
	if slices.ContainsFunc(in.ep.Sources, func(n netip.Prefix) bool { return n.Contains(w.pkt.Src) }) {
		o.action = policy.Allow
	}
	return w.note(SourceCheck, in, o)
}

// unrouted is a point before the packet is tracked, or before it is translated. A failsafe
// port goes on, and so does, where nothing is tracked yet, what answers one.
func (w *way) unrouted(at Point, e end, path *policy.Path) bool {
	p := w.pkt.first()
	there, back := w.prog.Host.FailsafeIn, w.prog.Host.FailsafeOut
	if at == UntrackedEgress {
		there, back = back, there
	}
	other := p.Src
	if at == UntrackedEgress {
		other = p.Dst
	}
	if failsafe(there, p.Protocol, p.DstPort, other) || at != PreDNAT && failsafe(back, p.Protocol, p.SrcPort, other) {
		return w.note(at, e, outcome{reason: ByFailsafe})
	}
	if w.link() {
		return w.note(at, e, outcome{reason: ByLink})
	}
	o := w.path(path, &p)
	if at == PreDNAT {
		w.preDNAT = o.action == policy.Allow
	} else {
		w.untracked = o.action == policy.Allow
	}
	return w.note(at, e, o)
}

// input is the way to the host itself.
func (w *way) input(in end) bool {
	if in.workload {
		if !w.note(WorkloadEgress, in, w.egress(in)) {
			return false
		}
		o := outcome{reason: BySetting, action: policy.Deny}
		switch w.prog.Host.EndpointToHost {
		case model.EndpointToHostAccept:
			o.action = policy.Allow
		case model.EndpointToHostReturn:
			o.action = 0
		}
		return w.note(ToHost, in, o)
	}
	if in.ep == nil {
		return true
	}
	p := &w.pkt
	return w.note(HostIngress, in, w.host(&in.ep.Ingress, failsafe(w.prog.Host.FailsafeIn, p.Protocol, p.DstPort, p.Src)))
}

// output is the way from the host itself.
func (w *way) output(out end) bool {
	if !out.host() {
		return true // to its own workloads the host sends what it likes
	}
	if !w.unrouted(UntrackedEgress, out, &out.ep.UntrackedEgress) {
		return false
	}
	p := &w.pkt
	return w.note(HostEgress, out, w.host(&out.ep.Egress, failsafe(w.prog.Host.FailsafeOut, p.Protocol, p.DstPort, p.Dst)))
}

// egress evaluates a packet that a workload sends.
func (w *way) egress(in end) outcome {
	if w.prog.Host.PodTunnels.Closes(w.pkt.Protocol, w.pkt.DstPort) {
		return outcome{action: policy.Deny, reason: ByTunnel}
	}
	return w.path(&in.ep.Egress, &w.pkt)
}

// forward is the way from one interface to another.
func (w *way) forward(in, out end) bool {
	if e := w.forwardEnd(in); e.host() && w.reports(in, &e.ep.ForwardIngress) && !w.note(ForwardIngress, e, w.through(&e.ep.ForwardIngress)) {
		return false
	}
	if in.workload && !w.note(WorkloadEgress, in, w.egress(in)) {
		return false
	}
	if out.workload {
		o := outcome{action: policy.Deny, reason: ByNoEndpoint}
		if out.ep != nil {
			o = w.path(&out.ep.Ingress, &w.pkt)
		}
		if !w.note(WorkloadIngress, out, o) {
			return false
		}
	}
	e := w.forwardEnd(out)
	return !e.host() || !w.reports(out, &e.ep.ForwardEgress) || w.note(ForwardEgress, e, w.path(&e.ep.ForwardEgress, &w.pkt))
}

// reports reports whether a forward path is a stage for an interface. On a workload's interface an empty one is not.
func (w *way) reports(e end, path *policy.Path) bool {
	return !e.workload || len(path.Tiers) > 0 || path.Default == policy.Deny
}

func (w *way) host(path *policy.Path, safe bool) outcome {
	switch {
	case safe:
		return outcome{action: policy.Allow, reason: ByFailsafe}
	case w.link():
		return outcome{action: policy.Allow, reason: ByLink}
	}
	return w.through(path)
}

// link reports whether the packet is one of policy.LinkMessages.
func (w *way) link() bool {
	rules := policy.LinkMessages.IPv4
	if w.pkt.Src.Is6() {
		rules = policy.LinkMessages.IPv6
	}
	return slices.ContainsFunc(rules, func(r policy.Rule) bool { return w.matches(&r, &w.pkt) })
}

// through evaluates a path of a host endpoint, unless one of its earlier paths has allowed the packet.
func (w *way) through(path *policy.Path) outcome {
	switch {
	case w.untracked:
		return outcome{action: policy.Allow, reason: ByUntracked}
	case w.preDNAT:
		return outcome{action: policy.Allow, reason: ByPreDNAT}
	}
	return w.path(path, &w.pkt)
}

// failsafe reports whether a port is one that host endpoints never close.
func failsafe(ports []model.FailsafePort, protocol uint8, port uint16, other netip.Addr) bool {
	return HasPorts(protocol) && slices.ContainsFunc(ports, func(f model.FailsafePort) bool {
		return f.Protocol == protocol && f.Port == port && (!f.Net.IsValid() || f.Net.Contains(other))
	})
}

// outcome is what a point comes to.
type outcome struct {
	action policy.Action // Allow, Deny, or 0: goes on
	reason Reason
	tier   string
	passed string
	hits   []Hit
	staged *Stage
}

// note records the stage and reports whether the packet lives on.
func (w *way) note(at Point, e end, o outcome) bool {
	if w.record {
		s := Stage{Point: at, Interface: e.name, Decision: o.action, Reason: o.reason, Tier: o.tier, Passed: o.passed, Hits: o.hits, Staged: o.staged}
		if e.ep != nil {
			s.Endpoint = e.ep.ID
		}
		w.stages = append(w.stages, s)
	}
	return o.action != policy.Deny
}

// path evaluates a path. For a recorded packet it also does so with the staged policies enforced.
func (w *way) path(path *policy.Path, p *Packet) outcome {
	o := w.tiers(path, p, false)
	if !w.record || !slices.ContainsFunc(path.Tiers, hasStaged) {
		return o
	}
	would := w.tiers(path, p, true)
	o.staged = &Stage{Decision: would.action, Reason: would.reason, Tier: would.tier, Passed: would.passed, Hits: would.hits}
	if would.reason == ByTier {
		i := slices.IndexFunc(path.Tiers, func(t policy.Tier) bool { return t.Name == would.tier })
		for _, id := range path.Tiers[i].Chains {
			o.staged.Isolating = append(o.staged.Isolating, id.Policy)
		}
	}
	return o
}

func hasStaged(t policy.Tier) bool {
	return slices.ContainsFunc(t.Chains, func(id policy.ChainID) bool { return id.Policy.Kind.Staged() })
}

// tiers evaluates the tiers of a path. With staged, it treats staged policies as enforced.
func (w *way) tiers(path *policy.Path, p *Packet, staged bool) (o outcome) {
	for i := range path.Tiers {
		tier := &path.Tiers[i]
		end, hit := w.tier(tier, p, &o.hits, staged)
		switch {
		case end == policy.Pass:
			if staged || !tier.Trial {
				o.passed = tier.Name
			}
			continue
		case hit:
			o.reason = ByRule
		default:
			o.reason = ByTier
		}
		o.action, o.tier = end, tier.Name
		return o
	}
	o.action, o.reason = path.Default, ByDefault
	if o.action == 0 {
		o.reason = ByNothing
	}
	return o
}

// tier asks the chains of a tier. hit: a rule decided, not the tier's end.
func (w *way) tier(tier *policy.Tier, p *Packet, hits *[]Hit, staged bool) (action policy.Action, hit bool) {
	for _, id := range tier.Chains {
		chain := w.prog.Chains[id]
		rules := chain.IPv4
		if p.Src.Is6() {
			rules = chain.IPv6
		}
	chain:
		for i := range rules {
			r := &rules[i]
			if !w.matches(r, p) {
				continue
			}
			action = r.Action
			if staged && action == policy.Return {
				action = r.Would
			}
			if w.record {
				*hits = append(*hits, Hit{Tier: tier.Name, Chain: id, Index: r.Index, Action: action})
			}
			switch action {
			case policy.Allow, policy.Deny, policy.Pass:
				return action, true
			case policy.Return:
				break chain
			}
		}
	}
	if staged && tier.Trial {
		return policy.Deny, false
	}
	return tier.End, false
}
