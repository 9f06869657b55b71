package last

import (
	"bytes"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

func compiledRules(t *testing.T, u *watch.PolicyUpdate) (rules []policy.Rule) {
	t.Helper()
	engine, program := policy.New(policy.Config{}), policy.NewProgram()
	if err := errors.Join(u.Apply(engine), program.Apply(engine.Flush())); err != nil {
		t.Fatal(err)
	}
	for _, chain := range program.Chains {
		rules = slices.Concat(rules, chain.IPv4, chain.IPv6)
	}
	return rules
}

// TestStoredDomains checks that a stored rule with DNS names matches nothing for a reader that ignores the names.
func TestStoredDomains(t *testing.T) {
	source := watch.NewPolicies(policyOptions, nil, func() {})
	source.Set(object(t, &v3.GlobalNetworkPolicy{}, `{metadata: {name: p}, spec: {performanceHints: [AssumeNeededOnEveryNode], egress: [
		{action: Allow, destination: {domains: [a.test]}}, {action: Allow, destination: {domains: [b.test], notNets: [0.0.0.0/0]}}, {action: Deny}]}}`))
	source.SetPending(nil)
	original, memory := source.Take(), watch.NewPolicyMemory()
	if err := memory.Keep(original); err != nil {
		t.Fatal(err)
	}
	load := func(data []byte) []policy.Rule {
		m, err := watch.ReadPolicyMemory(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		u, err := m.Update()
		if err != nil {
			t.Fatal(err)
		}
		return compiledRules(t, u)
	}
	stored := bytes.Join(memory.Lines(), []byte("\n"))
	if got, want := load(stored), compiledRules(t, original); len(want) != 4 || !reflect.DeepEqual(got, want) {
		t.Errorf("loaded %+v, want 4 rules as in %+v", got, want)
	}
	if got := load(bytes.ReplaceAll(stored, []byte(`"Domains"`), []byte(`"Unknown"`))); len(got) != 2 || got[0].Index != 2 || got[1].Index != 2 {
		t.Errorf("an earlier release would load %+v, want only the Deny rule", got)
	}
}

func TestStoredDNSServers(t *testing.T) {
	want := model.DNSServers{
		Trusted: []netip.AddrPort{netip.MustParseAddrPort("[fd96::a]:53")}, NodeLocal: []netip.AddrPort{netip.MustParseAddrPort("169.254.20.10:53")},
	}
	data, err := encode("n1", &model.Snapshot{Revision: 1, DNSServers: want})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decode("n1", data); err != nil || !reflect.DeepEqual(got.DNSServers, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
