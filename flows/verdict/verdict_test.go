package verdict_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/verdict"
	"github.com/causeway-net/causeway/internal/model"
)

// TestPendingPolicies follows a packet to port 80 from the policies to the JSON line.
func TestPendingPolicies(t *testing.T) {
	const staged, enforced = model.PolicyStagedGlobal, model.PolicyGlobal
	ingress := func(kind model.PolicyKind, name string, action model.RuleAction, port int) model.Policy {
		rule := model.Rule{Action: action, Protocol: model.ProtocolTCP, Destination: model.EntityRule{Ports: []model.RulePort{{First: port, Last: port}}}}
		return model.Policy{ID: model.PolicyID{Kind: kind, Name: name}, Tier: model.TierDefault, Subject: model.Subject{Selector: "all()"}, ForIngress: true, Ingress: []model.Rule{rule}}
	}
	for name, c := range map[string]struct {
		policies []model.Policy
		want     string // enforced, pending
	}{
		"none staged": {
			[]model.Policy{ingress(enforced, "b", model.RuleAllow, 80)},
			"[{GlobalNetworkPolicy b Allow {}}] [{GlobalNetworkPolicy b Allow {}}]",
		},
		"staged deny": {
			[]model.Policy{ingress(staged, "a", model.RuleDeny, 80), ingress(enforced, "b", model.RuleAllow, 80)},
			"[{GlobalNetworkPolicy b Allow {}}] [{StagedGlobalNetworkPolicy a Deny {}}]",
		},
		"staged allow": {
			[]model.Policy{ingress(staged, "a", model.RuleAllow, 80), ingress(enforced, "b", model.RuleDeny, 80)},
			"[{GlobalNetworkPolicy b Deny {}}] [{StagedGlobalNetworkPolicy a Allow {}}]",
		},
		"staged isolation": {
			[]model.Policy{ingress(staged, "a", model.RuleAllow, 443)},
			"[{Profile  Allow {}}] [{EndOfTier  Deny {a}}]",
		},
		"staged pass": {
			[]model.Policy{ingress(staged, "a", model.RulePass, 80), ingress(enforced, "b", model.RuleDeny, 80)},
			"[{GlobalNetworkPolicy b Deny {}}] [{StagedGlobalNetworkPolicy a Pass {}} {Profile  Allow {}}]",
		},
	} {
		pod := netip.MustParseAddr("10.0.0.1")
		e := policy.New(policy.Config{})
		e.SetNamespace(model.Namespace{Name: "shop"})
		must(t, e.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: "shop", Name: "web"}, Interface: "cali1", Addresses: []netip.Addr{pod}}))
		for _, p := range c.policies {
			must(t, e.SetPolicy(p))
		}
		prog := policy.NewProgram()
		must(t, prog.Apply(e.Flush()))
		result := trace.Trace(prog, trace.Packet{Src: pod.Next(), Dst: pod, Protocol: model.ProtocolTCP, DstPort: 80, In: "eth0", Out: "cali1"})
		end := flows.End{Identity: &flows.Identity{}}
		var text bytes.Buffer
		must(t, flows.WriteLog(&text, &flows.Report{Records: []flows.Record{{Source: end, Dest: end, Decisions: verdict.Decisions(&result, e.WrittenIndex)}}}))
		var line struct {
			Policies map[string][]struct {
				Kind, Name, Action string
				Trigger            struct{ Name string }
			}
		}
		must(t, json.Unmarshal(text.Bytes(), &line))
		if got := fmt.Sprint(line.Policies["enforced_policies"], line.Policies["pending_policies"]); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
