package nftables

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
)

// Chains that report packets by NFLOG to felix/diagnostics/denied. Deny rules go to denyChain, which logs and drops the
// packet. Deny rules of staged policies go to stagedChain, which logs the packet and returns to the policy's caller.
// Each chain has one dynamic set per family for the per-source rate limit.
const (
	denyChain   = "deny"
	stagedChain = "tell"
)

func (d dialect) deny() string {
	if d.nflog {
		return "goto " + denyChain
	}
	return "drop"
}

// nflogChains adds both NFLOG chains. If the kernel rejects their rules, denied packets are dropped without logging.
func (s *ruleset) nflogChains() {
	if !s.nflog {
		return
	}
	s.put("/denials", []*chain{
		{name: denyChain, rules: append(s.nflogRules(denyChain, frame.DeniedPrefix, "drop"), rule{text: "drop"}), fallback: []rule{{text: "drop"}}, optional: true},
		{name: stagedChain, rules: s.nflogRules(stagedChain, frame.StagedPrefix, "return"), fallback: []rule{}, optional: true},
	})
}

// nflogRules returns the rate-limited rules that send packets to NFLOG. Packets from a source that exceeds its rate get
// the verdict overLimit instead.
func (s *ruleset) nflogRules(name, prefix, overLimit string) (out []rule) {
	for _, f := range []policy.Family{policy.IPv4, policy.IPv6} {
		set := &set{name: fmt.Sprintf("%s-%d", name, f), kind: kindPace, family: f, comment: "how often the source was told of"}
		s.t.setSet(set)
		out = append(out, rule{text: fmt.Sprintf("update @%s { %s saddr limit rate over %d/second burst %d packets } %s", set.name, ip(f), frame.NFLOGRatePerSource, frame.NFLOGRatePerSource, overLimit)})
	}
	return append(out, rule{text: fmt.Sprintf("limit rate %d/second burst %d packets log prefix %q group %d", frame.NFLOGRateTotal, frame.NFLOGRateTotal, prefix, frame.NFLOGGroup)})
}
