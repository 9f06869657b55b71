package diagnostics

import (
	"context"
	"math"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// ruleID identifies a rule of the engine, which may be any number of rules in the kernel.
type ruleID struct {
	chain policy.ChainID
	index int
}

// Policies returns the applied policies with their rules' counters, and the endpoints.
func (d *Diagnostics) Policies(ctx context.Context) status.PolicyDetail {
	var out status.PolicyDetail
	counters, err := d.cfg.Policy.Counters(ctx)
	if err != nil {
		out.CountersError = err.Error()
	}
	sums, domains := map[ruleID]policy.Counter{}, d.ruleDomains()
	for _, c := range counters {
		sum := sums[ruleID{c.Chain, c.Index}]
		sum.Packets, sum.Bytes = sum.Packets+c.Packets, sum.Bytes+c.Bytes
		sums[ruleID{c.Chain, c.Index}] = sum
	}
	for _, p := range d.cfg.Policy.Policies() {
		to := status.PolicyInForce{
			ID: p.ID, Tier: p.Tier, TierOrder: order(p.TierOrder), Order: order(p.Order), Endpoints: p.Locals, Staged: p.ID.Kind.Staged(),
			Untracked: p.Layer == policy.LayerUntracked, PreDNAT: p.Layer == policy.LayerPreDNAT, Ingress: p.Holds[policy.Ingress], Egress: p.Holds[policy.Egress],
		}
		for dir, actions := range p.Rules {
			direction := policy.Direction(dir)
			for i, action := range actions {
				id := ruleID{policy.ChainID{Policy: p.ID, Direction: direction}, i}
				n := sums[id]
				if i == 0 || p.Written[dir][i] != p.Written[dir][i-1] {
					to.Rules = append(to.Rules, status.PolicyRule{Direction: direction.String(), Index: p.Written[dir][i], Action: action.String()})
				}
				last := &to.Rules[len(to.Rules)-1]
				last.Packets, last.Bytes = last.Packets+n.Packets, last.Bytes+n.Bytes
				last.Domains = append(last.Domains, domains[id].Patterns()...)
				slices.Sort(last.Domains)
				last.Domains = slices.Compact(last.Domains)
			}
		}
		out.Policies = append(out.Policies, to)
	}
	owners := map[string]string{}
	for _, ep := range d.cfg.Host.Endpoints() {
		owners[ep.HostInterface] = ep.Owner.Ref()
	}
	for _, ep := range d.cfg.Policy.Endpoints() {
		st := endpointStatus(&ep)
		st.Owner, st.Standby = owners[ep.Interface], ep.Standby
		out.Endpoints = append(out.Endpoints, st)
	}
	return out
}

// order returns nil for an infinite order, which JSON cannot represent.
func order(v float64) *float64 {
	if math.IsInf(v, 0) {
		return nil
	}
	return &v
}

func endpointStatus(ep *policy.Endpoint) status.PolicyEndpoint {
	out := status.PolicyEndpoint{Kind: "Pod", Namespace: ep.ID.Namespace, Name: ep.ID.Name, Interface: ep.Interface, Addresses: ep.Addresses}
	host := ep.ID.Kind == model.EndpointHost
	if host {
		out.Kind = "HostEndpoint"
	}
	for _, x := range []struct {
		place string
		path  *policy.Path
		all   bool
	}{
		{"untracked ingress", &ep.UntrackedIngress, false}, {"pre-DNAT", &ep.PreDNAT, false}, {"forward ingress", &ep.ForwardIngress, host},
		{"ingress", &ep.Ingress, true}, {"egress", &ep.Egress, true}, {"forward egress", &ep.ForwardEgress, host}, {"untracked egress", &ep.UntrackedEgress, false},
	} {
		if !x.all && len(x.path.Tiers) == 0 {
			continue
		}
		to := status.PolicyPath{Place: x.place, Default: decision(x.path.Default)}
		for _, t := range x.path.Tiers {
			tier := status.PolicyTier{Name: t.Name, End: t.End.String()}
			for _, c := range t.Chains {
				tier.Policies = append(tier.Policies, c.Policy)
			}
			to.Tiers = append(to.Tiers, tier)
		}
		out.Paths = append(out.Paths, to)
	}
	return out
}

func decision(a policy.Action) string {
	if a == 0 {
		return "go on"
	}
	return a.String()
}
