package machines

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

// localService migrates the endpoint of a LoadBalancer Service with externalTrafficPolicy Local. KubeVirt's readiness
// gate makes the target an endpoint only after the switch, and the source stays one until its pod exits.
func localService(balanced bool) func(*testing.T, *machine) {
	return func(t *testing.T, m *machine) {
		m.needsOutside(t)
		addresses := pairOf("192.0.2.1", "2001:db8:200::1")
		m.set(t, "bgpconfigurations", "default", "serviceLoadBalancerIPs", `[{"cidr": "192.0.2.0/24"}, {"cidr": "2001:db8:200::/64"}]`)
		s := &corev1.Service{}
		s.Namespace, s.Name = namespace, "local"
		s.Spec.Ports = m.clusterIP.Spec.Ports
		s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
		s, err := m.kube.CreateLoadBalancer(m.ctx(), s, addresses[:]...)
		must(t, err)
		t.Cleanup(func() { must(t, m.kube.Core.Services(namespace).Delete(m.ctx(), s.Name, metav1.DeleteOptions{})) })
		m.publish(t, s, "n1", m.addresses)
		if balanced {
			m.balance(t, "192.0.2.0/24,2001:db8:200::/64")
		}
		var paths []path
		for i, network := range []string{"tcp4", "tcp6", "udp4", "udp6"} {
			p := path{peer: m.outside, via: " via a LoadBalancer", network: network, to: netip.AddrPortFrom(addresses[i%2], servicePort)}
			paths = append(paths, p)
			m.open(t, p, *interval)
		}
		flows := m.flows[len(m.flows)-len(paths):]

		g := m.begin(t, "n3").prepare(t)
		start := time.Now()
		m.guest.move(t, g)
		eventually(t, "n1 removes its route", func() error { return g.noLocalRoute(t, "n1") })
		// The connections stall until the endpoint has moved. Each sends in that time.
		for _, f := range flows {
			f.send()
		}
		must(t, m.kube.SetEndpoints(m.ctx(), s, []kubelab.Endpoint{{Node: "n1", Addresses: m.addresses[:]}, {Node: "n3", Addresses: m.addresses[:]}}))
		g.advance(t, kubevirt.Succeeded)
		g.finish(t)
		m.publish(t, s, "n3", m.addresses)
		for _, p := range paths {
			m.open(t, p, *interval)
		}
		m.awaitAll(t, "with the new endpoint")
		for _, f := range flows {
			gap, _ := f.interruption(start)
			t.Logf("%s: longest gap %s", f, gap)
		}
	}
}

// balance enables the balancer for a dual-stack Service until the test ends.
func (b *bed) balance(t *testing.T, ranges string) {
	patch := func(value string) {
		data := fmt.Appendf(nil, `{"metadata": {"annotations": {"causeway-net.github.io/balance": %s}}}`, value)
		_, err := b.kube.Dynamic.Resource(calico.WithResource("bgpconfigurations")).Patch(b.ctx(), "default", types.MergePatchType, data, metav1.PatchOptions{})
		must(t, err)
	}
	patch(fmt.Sprintf("%q", ranges))
	t.Cleanup(func() { patch("null") })
	b.onEachAgent(t, "the balancer", func(st status.Status) error {
		if x := st.Balancer; x == nil || !x.Active || x.Addresses != 2 || len(x.Members) == 0 {
			return fmt.Errorf("%+v", x)
		}
		return nil
	})
}
