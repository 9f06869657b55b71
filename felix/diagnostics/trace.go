package diagnostics

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Trace simulates a connection through policy and the host's firewall.
func (d *Diagnostics) Trace(ctx context.Context, q status.Question) ([]status.Answer, error) {
	answers, err := d.cfg.Policy.Explain(ctx, enforce.Question{
		From: enforce.End(q.From), To: enforce.End(q.To), Protocol: q.Protocol, Port: q.Port, SourcePort: q.SourcePort, ICMPType: q.ICMPType, ICMPCode: q.ICMPCode,
	})
	if err != nil {
		return nil, err
	}
	rules, err := firewall.Read(ctx, ignoredTables...)
	if err != nil {
		return nil, fmt.Errorf("the host's firewall: %w", err)
	}
	staged := map[model.PolicyID]policy.Standing{}
	for _, p := range d.cfg.Policy.Policies() {
		if p.ID.Kind.Staged() {
			staged[p.ID] = p
		}
	}
	out := make([]status.Answer, len(answers))
	for i, x := range answers {
		to := &out[i]
		*to = status.Answer{Packet: x.Packet.String(), Allowed: x.Result.Allowed, Untracked: x.Result.Untracked}
		state := dnscause.Read(d.cfg.DNS, x.Packet, time.Now())
		d.cfg.Policy.Rules(func(prog *policy.Program) { to.DNS = state.OfResult(prog, x.Packet, &x.Result) })
		for _, end := range []struct {
			link string
			id   model.PolicyEndpointID
			addr netip.Addr
		}{{x.Packet.In, x.From, x.Packet.Src}, {x.Packet.Out, x.To, x.Packet.Dst}} {
			if end.link != "" && !strings.HasPrefix(end.link, trace.WorkloadPrefix) {
				to.Elsewhere = append(to.Elsewhere, end.addr.String())
			}
		}
		rules.Returned = false
		for _, s := range x.Result.Stages {
			rules.Returned = rules.Returned || s.Point == trace.ToHost && s.Decision == 0
			stage := status.Stage{Place: s.Point.String(), Interface: s.Interface, Decision: decision(s.Decision), Reason: s.Reason.String(), Tier: s.Tier}
			if s.Endpoint.Name != "" {
				stage.Endpoint = s.Endpoint.String()
			}
			for _, h := range s.Hits {
				hit := status.Hit{Tier: h.Tier, Policy: h.Chain.Policy, Direction: h.Chain.Direction.String(), Index: h.Index, Action: h.Action.String(), Staged: h.Chain.Policy.Kind.Staged()}
				p := staged[h.Chain.Policy]
				if n := slices.Index(p.Written[h.Chain.Direction], h.Index); n >= 0 {
					hit.Action = p.Rules[h.Chain.Direction][n].String()
				}
				stage.Hits = append(stage.Hits, hit)
			}
			to.Stages = append(to.Stages, stage)
		}
		if to.Allowed {
			more := stagesAfterPolicy(rules, x.Packet)
			to.Allowed = !slices.ContainsFunc(more, func(s status.Stage) bool { return s.Decision == "deny" })
			to.Stages = append(to.Stages, more...)
		}
	}
	return out, nil
}

// stagesAfterPolicy returns the verdicts of the host's firewall and of IPVS for a packet that policy allows.
func stagesAfterPolicy(rules *firewall.Rules, p trace.Packet) (out []status.Stage) {
	add := func(place, where, decision, reason string) {
		out = append(out, status.Stage{Place: place, Interface: where, Decision: decision, Reason: reason})
	}
	for _, f := range rules.Evaluate(p) {
		if f.Drops {
			add("host's firewall", f.Where, "deny", "rule")
		} else {
			add("host's firewall", f.Where, "go on", "not understood")
		}
	}
	for _, to := range firewall.IPVSBackends(p) {
		add("IPVS", to.String(), "go on", "Service")
	}
	return out
}
