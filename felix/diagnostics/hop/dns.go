package hop

import (
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

const placeDNS = "DNS"

// traceWithNames evaluates policy with the DNS names that the source has resolved, and sets Hop.DNS.
func (p *packet) traceWithNames() trace.Result {
	t := p.traced()
	state := dnscause.Read(p.cfg.DNS, t, time.Now())
	t.Names = state.Dst.Live()
	result := p.cfg.Policy.Trace(t)
	p.cfg.Policy.Rules(func(prog *policy.Program) { p.DNS = state.OfResult(prog, t, &result) })
	if p.DNS != nil && p.DNS.Cause == "" {
		p.Pass(placeDNS, "%s", p.DNS.Text)
	}
	return result
}
