package policy

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// posing are the labels with which an object of the namespace guest could pose as another.
var posing = map[string]string{
	"pcns.env": "test", "pcns.projectcalico.org/name": "red", "pcsa.role": "backup",
	labelNamespace: "red", labelAccount: "backup", labelOrchestrator: orchestrator,
}

func TestReservedLabelsMatchNoRule(t *testing.T) {
	guest := model.PolicyEndpoint{
		ID:     model.PolicyEndpointID{Namespace: "guest", Name: "pod"},
		Labels: posing, Addresses: []netip.Addr{netip.MustParseAddr("10.0.1.1")},
	}
	set := model.NetworkSet{
		ID:     model.NetworkSetID{Namespace: "guest", Name: "set"},
		Labels: posing, Nets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
	}
	for _, c := range []struct {
		source model.EntityRule
		want   string
	}{
		{model.EntityRule{NamespaceSelector: "env == 'test'"}, "10.0.0.1"},
		{model.EntityRule{NamespaceSelector: "projectcalico.org/name == 'red'"}, "10.0.0.1"},
		{model.EntityRule{Selector: "all()"}, "10.0.0.1"},
		{model.EntityRule{NamespaceSelector: "all()", ServiceAccountSelector: "role == 'backup'"}, ""},
		{model.EntityRule{NamespaceSelector: "all()", ServiceAccounts: []string{"backup"}}, ""},
		{model.EntityRule{NamespaceSelector: "all()", Selector: "has(projectcalico.org/orchestrator)"}, "10.0.0.1 10.0.1.1"},
	} {
		r := newRig(t)
		r.SetNamespace(model.Namespace{Name: "guest"})
		must(t, r.SetEndpoint(guest))
		must(t, r.SetNetworkSet(set))
		p := allow()
		p.Ingress[0].Source = c.source
		must(t, r.SetPolicy(p))
		r.flush()
		if got := r.members(r.chain(p.ID)[0].Src.In[0]); got != c.want {
			t.Errorf("%+v matches %q, want %q", c.source, got, c.want)
		}
	}
}

func TestReservedLabelsEscapeNoPolicy(t *testing.T) {
	r := newRig(t)
	r.SetNamespace(model.Namespace{Name: "guest"})
	must(t, r.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: "guest", Name: "pod"}, Labels: posing, Interface: "cali2"}))
	must(t, r.SetPolicy(model.Policy{
		ID: model.PolicyID{Kind: model.PolicyGlobal, Name: "guests"}, Tier: model.TierDefault, ForEgress: true,
		Subject: model.Subject{NamespaceSelector: "projectcalico.org/name == 'guest'"},
	}))
	r.flush()
	if len(r.prog.Endpoints["cali2"].Egress.Tiers) == 0 {
		t.Error("the policy for the namespace guest does not select its pod")
	}
}
