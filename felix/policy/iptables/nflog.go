package iptables

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/policy/frame"
)

// Chains that report packets by NFLOG to felix/diagnostics/denied. Deny rules go to denyChain, which logs and drops the
// packet. Deny rules of staged policies go to stagedChain, which logs the packet and returns to the policy's caller.
const (
	denyChain   = "cali-deny"
	stagedChain = "cali-tell"
)

func (d dialect) deny() Action {
	if d.nflog {
		return Goto(denyChain)
	}
	return Drop()
}

// nflogChains returns both NFLOG chains. Each table needs its own copy. If the kernel lacks a module that they use,
// denied packets are dropped without logging.
func (d dialect) nflogChains() []Chain {
	drop := Rule{Action: Drop()}
	return []Chain{
		{Name: denyChain, Rules: append(d.nflogRules(frame.DeniedPrefix, drop.Action), drop), Fallback: []Rule{drop}, Optional: true},
		{Name: stagedChain, Rules: d.nflogRules(frame.StagedPrefix, Return()), Optional: true},
	}
}

// nflogRules returns the rate-limited rules that send packets to NFLOG. Packets from a source that exceeds its rate get
// the action overLimit instead. xt_recent tracks the last 100 sources.
func (d dialect) nflogRules(prefix string, overLimit Action) []Rule {
	source := []string{"--name", fmt.Sprintf("cali%d0%s", d.family, prefix), "--mask", wholeMask(d.family), "--rsource"}
	recent := func(options ...string) []string {
		return append(append([]string{"-m", "recent"}, options...), source...)
	}
	limit := []string{"-m", "limit", "--limit", fmt.Sprintf("%d/sec", frame.NFLOGRateTotal), "--limit-burst", fmt.Sprint(frame.NFLOGRateTotal)}
	return []Rule{
		{Match: recent("--rcheck", "--seconds", "1", "--hitcount", fmt.Sprint(frame.NFLOGRatePerSource)), Action: overLimit},
		{Match: append(limit, recent("--set")...), Action: Target("NFLOG", "--nflog-prefix", prefix, "--nflog-group", fmt.Sprint(frame.NFLOGGroup))},
	}
}
