package enforce

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestExplain: pods are found by name and by address, wherever they are, and the answer is by the
// rules that stand.
func TestExplain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.kernel.latency = time.Millisecond
		w.policies.SetNamespace(model.Namespace{Name: "default"})
		w.policies.SetPending(nil)
		w.use()
		for name, addr := range map[string]string{"web": "10.0.0.1", "near": "10.0.0.2"} {
			ep, object := pod(name, addr)
			w.policies.SetPod(object)
			if err := w.attach(ep); err != nil {
				t.Fatal(err)
			}
		}
		_, client := pod("client", "10.0.1.1")
		client.Node = "n2"
		w.policies.SetRemote(client)
		// Rule 0 has two peers, so rule 1 is the third rule in the kernel.
		nets := []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}}, {IPBlock: &networkingv1.IPBlock{CIDR: "198.51.100.0/24"}}}
		app := func(name string) *metav1.LabelSelector {
			return &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
		}
		w.policies.Set(watch.Check(&networkingv1.NetworkPolicy{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "only-client"},
			Spec: networkingv1.NetworkPolicySpec{PodSelector: *app("web"), Ingress: []networkingv1.NetworkPolicyIngressRule{
				{From: nets, Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromInt32(81))}}},
				{From: []networkingv1.NetworkPolicyPeer{{PodSelector: app("client")}}},
			}},
		}, options))
		ask := func(from, to End) ([]Answer, error) {
			return w.Explain(t.Context(), Question{From: from, To: to, Protocol: model.ProtocolTCP, SourcePort: 40000, Port: 80})
		}
		named := func(name string) End { return End{Namespace: "default", Name: name} }
		w.sees("that the policy forbids", func() bool {
			a, err := ask(named("near"), named("web"))
			if err != nil || a[0].Result.Allowed {
				return false
			}
			_, err = ask(named("client"), named("web")) // known since the policy selects it
			return err == nil && a[0].Result.Stages[len(a[0].Result.Stages)-1].Point == trace.WorkloadIngress
		})
		a, err := ask(named("near"), named("web"))
		if err != nil {
			t.Fatal(err)
		}
		last := a[0].Result.Stages[len(a[0].Result.Stages)-1]
		if a[0].From.Name != "near" || a[0].To.Name != "web" || last.Point != trace.WorkloadIngress || last.Reason != trace.ByTier || last.Tier != model.TierDefault {
			t.Errorf("answer %+v", a[0])
		}
		if app := w.Label(a[0].From, "app"); app != "near" || len(last.Isolating) != 1 || last.Isolating[0].Name != "only-client" {
			t.Errorf("the client has app=%s, and %v isolates the server", app, last.Isolating)
		}
		const miss = "KubernetesNetworkPolicy default/only-client, ingress rule 1, allows it from pods with app=client in namespace default, " +
			"but Pod default/near has the label app=near"
		if near := a[0].Result.Near; len(near) != 1 || near[0].String() != miss {
			t.Errorf("near misses %v, want %s", near, miss)
		}
		a, err = ask(named("client"), End{Addr: netip.MustParseAddr("10.0.0.1")})
		if err != nil || !a[0].Result.Allowed || a[0].From.Name != "" || a[0].To.Name != "web" || a[0].Packet.In != "*" || a[0].Packet.Out != "caliweb" {
			t.Errorf("from another node: %+v, %v", a, err)
		}
		if hits := a[0].Result.Stages[len(a[0].Result.Stages)-1].Hits; len(hits) != 1 || hits[0].Index != 1 || w.WrittenIndex(hits[0].Chain, 1) != 0 {
			t.Errorf("hits %+v, want rule 1 of the object", hits)
		}
		for want, ends := range map[string][2]End{
			"from: Pod default/nobody is not on this node": {named("nobody"), named("web")},
			"to: is missing":      {named("web"), {}},
			"no common IP family": {named("web"), {Addr: netip.MustParseAddr("fd00::1")}},
		} {
			if _, err := ask(ends[0], ends[1]); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want %q", err, want)
			}
		}
		if st := w.Status(); st.Size.Endpoints != 2 || st.Size.Policies != 1 || st.Changes.Count == 0 || st.Changes.Last <= 0 || st.Changes.Took < st.Changes.Last {
			t.Errorf("status %+v", st)
		}
	})
}
