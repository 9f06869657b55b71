package policy

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestExplainPeer checks that selectors appear in the user's notation, with the labels that do not match.
func TestExplainPeer(t *testing.T) {
	const pod, external, node = "10.0.0.2", "192.0.2.7", "10.9.0.1"
	addrs := func(a string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(a)} }
	nets := func(texts ...string) (out []netip.Prefix) {
		for _, text := range texts {
			out = append(out, netip.MustParsePrefix(text))
		}
		return out
	}
	kube := model.PolicyID{Kind: model.PolicyKubernetes, Namespace: "shop", Name: "p"}
	calico := model.PolicyID{Kind: model.PolicyNamespaced, Namespace: "shop", Name: "p"}
	global := model.PolicyID{Kind: model.PolicyGlobal, Name: "p"}
	cluster := model.PolicyID{Kind: model.PolicyCluster, Name: "p"}
	for _, c := range []struct {
		id                      model.PolicyID
		peer                    model.EntityRule
		addr, selects, mismatch string
	}{
		{kube, model.EntityRule{Selector: "app == 'web' && has(tier)"}, pod,
			"pods with app=web,tier in namespace shop",
			"Pod dev/client has the label app=cli and Pod dev/client is in namespace dev and Pod dev/client has no label tier"},
		{kube, model.EntityRule{Selector: "app == 'cli'", NamespaceSelector: "team in { 'a', 'b' }"}, pod,
			"pods with app=cli in namespaces with team in (a,b)", "Namespace dev has the label team=c"},
		{kube, model.EntityRule{NamespaceSelector: "all()"}, external,
			"all pods in all namespaces", "this node has no labels for 192.0.2.7"},
		{calico, model.EntityRule{Selector: "role=='x'||app  in {'cli'}", NamespaceSelector: "has(prod)"}, pod,
			"endpoints with role=='x'||app  in {'cli'} in namespaces with has(prod)", "Namespace dev has no label prod"},
		{global, model.EntityRule{NotSelector: "has(app)"}, pod,
			"all endpoints except endpoints with has(app)", "Pod dev/client has the label app=cli"},
		{global, model.EntityRule{ServiceAccounts: []string{"api"}, ServiceAccountSelector: "has(trusted)"}, pod,
			"all endpoints with service account api of service accounts with has(trusted)",
			"ServiceAccount dev/default has no label trusted and Pod dev/client has service account default"},
		{global, model.EntityRule{Selector: "zone == 'office'"}, external,
			"endpoints with zone == 'office'", "GlobalNetworkSet partners has the label zone=partner"},
		{cluster, model.EntityRule{NodeSelector: "has(edge)"}, node, "nodes with edge", "Node n2 has no label edge"},
		{kube, model.EntityRule{Nets: nets("10.7.0.0/16")}, pod, "10.7.0.0/16", ""},
		{kube, model.EntityRule{Nets: nets("0.0.0.0/0"), NotNets: nets("172.16.0.0/12", "10.0.0.0/16")}, pod,
			"0.0.0.0/0 except 172.16.0.0/12, 10.0.0.0/16", "10.0.0.2 is in the exception 10.0.0.0/16"},
		{global, model.EntityRule{NotNets: nets("10.0.0.0/8")}, pod, "all addresses except 10.0.0.0/8", "10.0.0.2 is in the exception 10.0.0.0/8"},
		{global, model.EntityRule{Selector: "has(app)", NotNets: nets("10.0.0.0/8")}, pod,
			"endpoints with has(app) outside 10.0.0.0/8", "10.0.0.2 is in the exception 10.0.0.0/8"},
		{global, model.EntityRule{}, pod, "", ""},
	} {
		e := New(Config{})
		e.SetNamespace(model.Namespace{Name: "dev", Labels: map[string]string{"team": "c"}})
		for _, err := range []error{
			e.SetEndpoint(model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: "shop", Name: "db"}, Interface: "cali1", Addresses: addrs("10.0.0.1")}),
			e.SetEndpoint(model.PolicyEndpoint{
				ID: model.PolicyEndpointID{Namespace: "dev", Name: "client"}, Labels: map[string]string{"app": "cli"}, ServiceAccount: "default", Addresses: addrs(pod),
			}),
			e.SetNetworkSet(model.NetworkSet{
				ID: model.NetworkSetID{Name: "partners"}, Labels: map[string]string{"zone": "partner"}, Nets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
			}),
			e.SetNode(model.PolicyNode{Name: "n2", Addresses: addrs(node)}),
			e.SetPolicy(model.Policy{
				ID: c.id, Tier: model.TierDefault, ForIngress: true, ForEgress: true,
				Ingress: []model.Rule{{Action: model.RuleAllow, Source: c.peer}},
				Egress:  []model.Rule{{Action: model.RuleAllow, Destination: c.peer}},
			}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		e.Flush()
		for _, d := range []Direction{Ingress, Egress} {
			selects, mismatch := e.ExplainPeer(ChainID{Policy: c.id, Direction: d}, 0, netip.MustParseAddr(c.addr))
			if selects != c.selects || mismatch != c.mismatch {
				t.Errorf("%s %s:\n got %q, %q\nwant %q, %q", c.id, d, selects, mismatch, c.selects, c.mismatch)
			}
		}
	}
}
