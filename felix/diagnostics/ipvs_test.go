package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// TestServiceRules checks which egress rules a denied connection to a Service reports.
func TestServiceRules(t *testing.T) {
	nets := func(s string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(s)} }
	port := func(n int) []model.RulePort { return []model.RulePort{{First: n, Last: n}} }
	packet := trace.Packet{
		Src: netip.MustParseAddr("10.0.0.1"), Dst: netip.MustParseAddr("10.0.1.1"), Protocol: model.ProtocolTCP, DstPort: 8080, In: "cali0", Out: "eth0",
		FirstDst: netip.MustParseAddr("10.96.0.1"), FirstDstPort: 80,
	}
	for name, c := range map[string]struct {
		to       model.EntityRule
		reported bool
	}{
		"the Service's address": {model.EntityRule{Nets: nets("10.96.0.0/12")}, true},
		"the Service's port":    {model.EntityRule{Ports: port(80)}, true},
		"the backend's port":    {model.EntityRule{Ports: port(8080)}, false},
		"another address":       {model.EntityRule{Nets: nets("192.0.2.0/24")}, false},
		"all but the pods":      {model.EntityRule{Nets: nets("0.0.0.0/0"), NotNets: nets("10.0.0.0/16")}, false},
	} {
		engine, prog := policy.New(policy.Config{}), policy.NewProgram()
		engine.SetNamespace(model.Namespace{Name: "shop"})
		for _, err := range []error{
			engine.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: "shop", Name: "web"}, Interface: "cali0", Addresses: []netip.Addr{packet.Src}}),
			engine.SetPolicy(model.Policy{
				ID: model.PolicyID{Kind: model.PolicyGlobal, Name: "out"}, Tier: model.TierDefault, Subject: model.Subject{Selector: "all()"},
				ForEgress: true, Egress: []model.Rule{{Action: model.RuleAllow, Protocol: model.ProtocolTCP, Destination: c.to}},
			}),
			prog.Apply(engine.Flush()),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		flow := denied.Flow{Packet: packet, Verdict: denied.Verdict{Point: trace.WorkloadEgress}}
		got := serviceRules([]denied.Flow{flow, flow}, func(p trace.Packet) trace.Result { return trace.Trace(prog, p) })
		const want = "GlobalNetworkPolicy out, egress rule 0: it allows the Service 10.96.0.1:80, but policy applies to the backend 10.0.1.1:8080"
		if c.reported && (len(got) != 1 || !strings.HasPrefix(got[0], want)) || !c.reported && len(got) > 0 {
			t.Errorf("%s: %q", name, got)
		}
	}
}
