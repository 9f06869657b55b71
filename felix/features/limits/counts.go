package limits

import (
	"fmt"
	"strconv"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// priority runs the chains after the policy rules of either backend, so denied packets do not count towards a limit.
const priority = "11"

// directions lists egress and ingress. Each has a verdict map from interface names to per-pod chains.
var directions = []struct {
	verdicts string
	limit    func(model.Limits) model.Limit
}{
	{"from", func(l model.Limits) model.Limit { return l.Egress }},
	{"to", func(l model.Limits) model.Limit { return l.Ingress }},
}

// baseChains select the packets that count towards the limits. Connections that the host opens to a pod, such as
// kubelet's probes, are exempt in both directions. Packets that IPVS forwards traverse the output hook with a non-local
// source, and do count.
var baseChains = []struct {
	hook  string
	rules []string
}{
	{"forward", []string{"iifname vmap @from", "oifname vmap @to"}},
	{"input", []string{"ct direction reply return", "iifname vmap @from"}},
	{"output", []string{`oifname "cali*" fib saddr type != local oifname vmap @to`}},
}

// refuse is the chain that rejects connections over the limit.
const refuse = "refuse"

// chainOf returns the name of the chain for one pod and direction, or "" if there is no limit. The name encodes the
// limits. A chain of an earlier release with that name therefore has the same rules, and keeps its counting state.
func chainOf(link, verdicts string, l model.Limit) string {
	if l.Packets == 0 && l.Connections == 0 {
		return ""
	}
	name := fmt.Sprintf("%s-%s-%d-%d-%d", link, verdicts, l.Packets, l.PacketBurst, l.Connections)
	if l.Connections > 0 {
		name += "-tcp" // chains of earlier releases, without the suffix, count all protocols
	}
	return name
}

// countObjects returns the content of the table owned.Limits. Without limits of packets or connections there is no table.
// Unless reset is set, connections over the limit are dropped.
func countObjects(want map[string]model.Limits, reset bool) (out []owned.Object) {
	for link, l := range want {
		for _, d := range directions {
			if name := chainOf(link, d.verdicts, d.limit(l)); name != "" {
				out = append(out, podChain(name, d.limit(l)), owned.Element(d.verdicts, strconv.Quote(link), "jump "+name))
			}
		}
	}
	if len(out) == 0 {
		return nil
	}
	for _, d := range directions {
		out = append(out, owned.Set(d.verdicts, "ifname : verdict"))
	}
	for _, c := range baseChains {
		out = append(out, owned.Chain(c.hook, "filter hook "+c.hook+" priority "+priority, c.rules...))
	}
	if !reset {
		return append(out, owned.Chain(refuse, "", "drop"))
	}
	return append(out, owned.Chain(refuse, "", "meta l4proto tcp reject with tcp reset", "drop"))
}

// podChain returns the chain for one pod and direction.
func podChain(name string, l model.Limit) owned.Object {
	var rules []string
	if l.Packets > 0 {
		rules = append(rules, fmt.Sprintf("limit rate over %d/second burst %d packets counter drop", l.Packets, l.PacketBurst))
	}
	if l.Connections > 0 {
		const syn = "tcp flags and 0x17 == 0x2" // of FIN, SYN, RST and ACK, only SYN
		rules = append(rules, fmt.Sprintf("ct state new %s ct count over %d counter goto %s", syn, l.Connections, refuse))
	}
	return owned.Chain(name, "", rules...).Adopting("")
}
