package services

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const advertiseFromField = ".metadata.annotations[causeway-net.github.io/advertise-from]"

func (s *service) object() model.Object {
	return model.Object{Kind: "Service", Namespace: s.ID.Namespace, Name: s.ID.Name}
}

// Problems returns the faults of the annotations advertise-from and link-bandwidth, sorted by object. All nodes report
// the same ones.
func (a *Announcer) Problems() []model.Problem {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := a.poolProblems()
	for id := range a.invalid {
		out = append(out, a.services[id].Problems...)
	}
	for addr := range a.selections {
		out = append(out, a.selectionProblems(addr)...)
	}
	slices.SortFunc(out, func(x, y model.Problem) int {
		return cmp.Or(cmp.Compare(x.Object.Namespace, y.Object.Namespace), cmp.Compare(x.Object.Name, y.Object.Name), cmp.Compare(x.Message, y.Message))
	})
	return out
}

// SelectionProblem returns why the selectors of addr leave no node that serves it, or "".
func (a *Announcer) SelectionProblem(addr netip.Addr) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.selectionProblems(addr) {
		if !p.Ignored {
			return p.Object.String() + ": " + p.Message
		}
	}
	return ""
}

// poolProblems reports the pools whose selector leaves no node, or does not apply to a covering range. mu is held.
func (a *Announcer) poolProblems() (out []model.Problem) {
	for _, p := range a.pools {
		if p.nodes == nil {
			continue
		}
		problem := model.Problem{Object: p.nodes.object, Field: advertiseFromField, Ignored: true}
		switch covering := a.coveringRange(p.cidr.Addr()); {
		case !slices.ContainsFunc(a.ranges.All(), p.cidr.Overlaps):
			problem.Message = "applies only to Service addresses; list the pool in serviceLoadBalancerIPs of the BGPConfiguration, or remove the annotation"
		case !a.anyNode(p.nodes.selects):
			problem.Message = "selects no node that may advertise Services; label a node or correct the selector"
			problem.Ignored = false
		case covering.IsValid() && covering.Bits() < p.cidr.Bits():
			problem.Message = fmt.Sprintf("applies only to host routes, because all nodes advertise the wider range %s; replace that range in the BGPConfiguration by the CIDRs of its pools", covering)
		default:
			continue
		}
		out = append(out, problem)
	}
	return out
}

// anyNode reports whether a node without the exclusion label is selected. mu is held.
func (a *Announcer) anyNode(selects func(*model.Node) bool) bool {
	for i := range a.snap.Nodes {
		if n := &a.snap.Nodes[i]; !excluded(n) && selects(n) {
			return true
		}
	}
	return false
}

// selectionProblems reports the Services of addr that no selected node serves. The result is cached, because it can take
// a scan of all nodes. mu is held.
func (a *Announcer) selectionProblems(addr netip.Addr) []model.Problem {
	selected := a.selections[addr]
	if selected == nil || !a.synced {
		return nil
	}
	if selected.checked {
		return selected.problems
	}
	selected.checked = true
	selected.problems = nil
	someNode := a.anyNode(selected.selects)
	for _, s := range a.withoutGuests(addr) {
		problem := model.Problem{Object: s.object()}
		switch {
		case !someNode:
			problem.Message = a.unserved(addr, "that may advertise Services") + "; label a node or correct the selector"
		case s.localAt(addr) && len(s.Ready[family(addr)]) > 0 && !a.hasAdvertiser(s, addr):
			problem.Message = a.unserved(addr, "with a ready endpoint") + "; run a pod on a selected node, or set the traffic policy Cluster"
		case s.nodes != nil && len(selected.namespaces) > 1:
			problem.Field, problem.Ignored = advertiseFromField, true
			problem.Message = fmt.Sprintf("other nodes may advertise %s for a Service of another namespace; give this Service its own address", addr)
		default:
			continue
		}
		selected.problems = append(selected.problems, problem)
	}
	return selected.problems
}

// unserved describes a selection of addr that has no node of the needed kind. mu is held.
func (a *Announcer) unserved(addr netip.Addr, needed string) string {
	selected := a.selections[addr]
	var objects []string
	for _, s := range append(slices.Concat(selected.namespaces...), selected.pool) {
		if s != nil {
			objects = append(objects, s.object.String())
		}
	}
	out := fmt.Sprintf("for %s, the annotation advertise-from of %s selects no node %s", addr, plural.List(objects, 3), needed)
	if covering := a.coveringRange(addr); covering.IsValid() {
		out += fmt.Sprintf(", so its traffic goes to any node that advertises %s", covering)
	}
	return out
}
