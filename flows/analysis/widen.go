package analysis

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// refusal identifies the rule of a workload that an outside address was omitted from.
type refusal struct {
	workload string
	egress   bool
	port     flows.Port
}

// refuse records an outside address that gets no rule. denied is set if policy denies it now.
func (s *suggester) refuse(key refusal, other party, denied bool) {
	if other.kind == flows.Workload || !other.addr.IsValid() {
		return
	}
	if s.refused[key] == nil {
		s.refused[key] = map[netip.Addr]bool{}
	}
	s.refused[key][other.addr] = denied
}

func (b *ipBlock) contains(a netip.Addr) bool {
	return b.CIDR.Contains(a) && !slices.ContainsFunc(b.Except, func(text string) bool { return netip.MustParsePrefix(text).Contains(a) })
}

// narrow excludes the pools and the denied addresses from a widened block, and warns of all else that it admits.
func (s *suggester) narrow(title string, b *ipBlock, key refusal) {
	b.Except = slices.Clone(b.Except)
	text := fmt.Sprintf("%s %s has too many addresses to list, and is widened to %s", title, key.port, b.CIDR)
	var pools []string
	for _, pool := range s.cluster.Pools {
		if pool.Bits() > b.CIDR.Bits() && b.contains(pool.Addr()) {
			pools = append(pools, pool.String())
		}
	}
	if len(pools) > 0 {
		b.Except = append(b.Except, pools...)
		text += ", except the pods' pools " + list(pools)
	}
	var omitted []string
	excepted := 0
	for _, a := range slices.SortedFunc(maps.Keys(s.refused[key]), netip.Addr.Compare) {
		switch denied := s.refused[key][a]; {
		case !b.contains(a):
		case denied && excepted < maxBlocks && b.CIDR.Bits() < a.BitLen():
			b.Except = append(b.Except, single(a).String())
			excepted++
		default:
			omitted = append(omitted, a.String())
		}
	}
	var pods []string
	for i := range s.cluster.Pods {
		if p := &s.cluster.Pods[i]; slices.ContainsFunc(p.Addresses, b.contains) {
			pods = append(pods, p.Title())
		}
	}
	if len(pods) > 0 {
		text += "; it also admits the pods " + list(pods)
	}
	if slices.ContainsFunc(s.nodes, b.contains) {
		text += "; it also admits nodes and their host-network pods"
	}
	if len(omitted) > 0 {
		text += fmt.Sprintf("; it also admits %s listed without a rule (%s)", plural.Count(len(omitted), "address", "addresses"), list(omitted))
	}
	s.out.warn("%s", text)
}
