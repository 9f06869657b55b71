package felixtest

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// checkFans fails if a fan would skip a chain that has matched the packet. The tracer ignores fans, and the kernel tests
// have no DNS names.
func checkFans(prog *policy.Program, p trace.Packet, r *trace.Result) error {
	for _, stage := range r.Stages {
		path := trace.PathOf(prog, &stage)
		for _, hit := range stage.Hits {
			if path != nil && slices.ContainsFunc(path.Tiers, func(t policy.Tier) bool { return skips(&t, hit.Chain, p) }) {
				return fmt.Errorf("fan: %s matches %s, names %q, but is skipped", hit.Chain, p, p.Names)
			}
		}
	}
	return nil
}

func skips(t *policy.Tier, chain policy.ChainID, p trace.Packet) bool {
	at := slices.Index(t.Chains, chain)
	return slices.ContainsFunc(t.Fans, func(f policy.Fan) bool {
		return f.From <= at && at < f.To && !slices.ContainsFunc(f.Ranges, func(r policy.FanRange) bool {
			return r.Protocol == p.Protocol && r.Ports.First <= p.DstPort && p.DstPort <= r.Ports.Last && slices.Contains(r.Chains, at-f.From)
		})
	})
}
