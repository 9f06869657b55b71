package kerneltest

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// evenPorts returns n ports from first on. No two are adjacent, so they cannot be joined to a range.
func evenPorts(first, n int) []model.RulePort {
	var out []model.RulePort
	for i := range n {
		out = append(out, model.RulePort{First: first + 2*i, Last: first + 2*i})
	}
	return out
}

// outsideNets returns the addresses of "outside" and n other networks of each family that cannot be joined.
func outsideNets(n int) []netip.Prefix {
	out := []netip.Prefix{netip.MustParsePrefix("203.0.113.9/32"), netip.MustParsePrefix("2001:db8:9::9/128")}
	for i := range n {
		high, low := byte(i>>7), byte(i<<1)
		out = append(out,
			netip.PrefixFrom(netip.AddrFrom4([4]byte{100, high, low, 0}), 24),
			netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, 9, high, low}), 32))
	}
	return out
}

// largePolicies programs policies with long lists, which the CRDs admit.
func largePolicies(t *testing.T, n *Node, start Start) {
	allow := func(src, dst model.EntityRule) []model.Rule {
		return []model.Rule{{Action: model.RuleAllow, Protocol: model.ProtocolTCP, Source: src, Destination: dst}}
	}
	var many []model.Rule
	for i := range 3000 {
		many = append(many, Port(model.RuleAllow, model.ProtocolTCP, 1000+2*i))
	}
	const to = "outside > pod1:" // from port 4000
	type end = model.EntityRule
	Must(t, n.Engine.SetEndpoint(Pod(0, "app=b")), n.Engine.SetEndpoint(Pod(1, "app=a")))
	n.start(start)
	n.Backend.InSync()
	for _, c := range []struct {
		name  string
		rules []model.Rule
		want  []string
	}{
		{"ports", allow(end{}, end{Ports: evenPorts(1000, 2000)}), []string{to + "1000 yes", to + "1001 no", to + "4998 yes", to + "5000 no"}},
		{"ports at both ends", allow(end{Ports: evenPorts(3490, 256)}, end{Ports: evenPorts(2000, 256)}), []string{to + "1000 no", to + "2510 yes", to + "2511 no"}},
		{"nets", allow(end{Nets: outsideNets(2000)}, end{}), []string{to + "1 yes", "other > pod1:1 no"}},
		{"notNets", allow(end{NotNets: outsideNets(2000)}, end{}), []string{to + "1 no", "other > pod1:1 yes"}},
		{"nets and notNets", allow(end{Nets: model.AllNetworks(), NotNets: outsideNets(2000)}, end{}), []string{to + "1 no", "other > pod1:1 yes"}},
		{"selector", allow(end{Selector: strings.Repeat("app == 'x' || ", 5000) + "app == 'b'"}, end{}), []string{to + "1 no", "pod0 > pod1:1 yes"}},
		{"rules", many, []string{to + "1000 yes", to + "1001 no", to + "6998 yes", to + "7000 no"}},
		{"50 notPorts at both ends", allow(end{NotPorts: evenPorts(1000, 50)}, end{NotPorts: evenPorts(1000, 50)}), []string{to + "1000 no", to + "1001 yes", to + "1098 no"}},
		{"notPorts", allow(end{}, end{NotPorts: evenPorts(1000, 2000)}), []string{to + "1 yes", to + "1000 no", to + "1001 yes", to + "4998 no", to + "65535 yes"}},
		{"source notPorts", allow(end{NotPorts: evenPorts(1000, 2000)}, end{}), []string{to + "1 no"}},
		{"ports and notPorts", allow(end{}, end{Ports: []model.RulePort{{First: 900, Last: 1200}}, NotPorts: evenPorts(1000, 2000)}),
			[]string{to + "899 no", to + "900 yes", to + "1000 no", to + "1199 yes", to + "1201 no"}},
		{"notPorts cover ports", allow(end{}, end{Ports: evenPorts(1000, 2), NotPorts: evenPorts(1000, 2000)}), []string{to + "1000 no", to + "1001 no"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := *n
			n.T = t
			Must(t, n.Engine.SetPolicy(Global("large", "app == 'a'", policy.Ingress, c.rules...)))
			n.Flush()
			n.Expect(c.name, c.want...)
		})
	}
}
