package egress

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"

	egressapi "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func (k *kubernetes) gateways() dynamic.ResourceInterface {
	return k.Dynamic.Resource(egressapi.SchemeGroupVersion.WithResource(egressapi.Resource)).Namespace("default")
}

// awaitAddresses waits until a gateway is Ready, and returns its addresses.
func (k *kubernetes) awaitAddresses(t *testing.T, name string) (addresses pair) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "the addresses of "+name, func() error {
		object, err := k.gateways().Get(t.Context(), name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		var g egressapi.EgressGateway
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &g); err != nil {
			return err
		}
		if len(g.Status.Addresses) != len(addresses) || !meta.IsStatusConditionTrue(g.Status.Conditions, "Ready") {
			return fmt.Errorf("%+v", g.Status)
		}
		addresses = pairOf(g.Status.Addresses[0].Address, g.Status.Addresses[1].Address)
		return nil
	})
	return addresses
}

// applySecond creates or changes a gateway whose addresses and holders the controller chooses.
func (k *kubernetes) applySecond(t *testing.T, clientNamespaces string) pair {
	t.Helper()
	k.writeSecond(t, clientNamespaces)
	return k.awaitAddresses(t, "second")
}

// writeSecond is applySecond without the wait for the controller.
func (k *kubernetes) writeSecond(t *testing.T, clientNamespaces string) {
	t.Helper()
	k.apply(t, "{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: second, namespace: default}, "+
		"spec: {ipPools: [{name: egress-ipv4}, {name: egress-ipv6}], clientNamespaceSelector: %q}}", clientNamespaces)
}

// openFlows opens a TCP and a UDP connection of each family to public. The result sends on each.
func openFlows(t *testing.T, pod *lab.Pod) (send func()) {
	t.Helper()
	var all []net.Conn
	for _, to := range public {
		for _, network := range []string{"tcp", "udp"} {
			c, err := dial(pod, network, to, portEcho, time.Minute)
			must(t, err)
			t.Cleanup(func() { c.Close() })
			_, err = c.Write([]byte{0})
			must(t, errors.Join(err, c.SetReadDeadline(time.Now().Add(lab.Slow(time.Minute)))))
			_, err = c.Read([]byte{0})
			must(t, err)
			all = append(all, c)
		}
	}
	return func() {
		for _, c := range all {
			_, _ = c.Write([]byte{0}) // the connection may have been reset
		}
	}
}

// annotations checks that connections from before a change do not keep their old source.
func annotations(t *testing.T, f *fabric) {
	second := f.kube.applySecond(t, "all()")
	for _, n := range f.Agents() {
		sh(t, n, "nft '%s'", markOwnResets)
		t.Run(n.Name(), func(t *testing.T) {
			pod, own := f.kube.temporaryPod(t, n, otherNamespace, "changing-"+n.Name(), nil), nodeAddresses(t, n)
			awaitSource(t, pod, public, own)
			var old []func()
			for _, c := range []struct {
				annotations map[string]string
				want        pair
			}{{selects("partner"), egressAddress}, {selects("second"), second}, {nil, own}} {
				old = append(old, openFlows(t, pod))
				f.kube.annotate(t, pod, c.annotations)
				awaitSource(t, pod, public, c.want)
				f.server.forget(t, public)
				for _, send := range old {
					send()
				}
				awaitSource(t, pod, public, c.want)
				f.server.onlyFrom(t, public, c.want)
			}
		})
	}
	// A pod's annotations override those of its namespace. An invalid one blocks the pod.
	pod := f.kube.temporaryPod(t, f.Node("n3"), clientNamespace, "override", selects("second"))
	awaitSource(t, pod, public, second)
	f.kube.annotate(t, pod, map[string]string{selectorKey: "a === b"})
	awaitBlocked(t, pod, "selector")
	f.kube.annotate(t, pod, nil)
	awaitSource(t, pod, partner, egressAddress)
}

func byDestination(t *testing.T, f *fabric) {
	second := f.kube.applySecond(t, "all()")
	var pods []*lab.Pod
	for _, n := range f.Agents() {
		pod := f.kube.temporaryPod(t, n, otherNamespace, "routed-"+n.Name(), map[string]string{policyKey: "routes"})
		awaitBlocked(t, pod, "routes")
		pods = append(pods, pod)
	}
	via := func(gateway string) string {
		return fmt.Sprintf("gateway: {selector: %q, namespaceSelector: %q}", selects(gateway)[selectorKey], selects(gateway)[namespaceSelectorKey])
	}
	apply := func(first string) {
		f.kube.apply(t, `{apiVersion: projectcalico.org/v3, kind: EgressGatewayPolicy, metadata: {name: routes}, spec: {rules: [%s,
			{destination: {cidr: "%s/32"}, %s}, {destination: {cidr: "%s/128"}, %[3]s}]}}`, first, partner[0], via("partner"), partner[1])
	}
	apply("{" + via("second") + "}")
	for _, pod := range pods {
		awaitSource(t, pod, partner, egressAddress)
		awaitSource(t, pod, public, second)
	}
	apply(`{destination: {cidr: 192.0.2.0/24}}, {destination: {cidr: "2001:db8::/64"}}, {` + via("second") + "}")
	for _, pod := range pods {
		awaitSource(t, pod, public, nodeAddresses(t, pod.Node()))
		awaitSource(t, pod, partner, egressAddress)
	}
}

func restricted(t *testing.T, f *fabric) {
	second := f.kube.applySecond(t, "projectcalico.org/name == '"+clientNamespace+"'")
	n3 := f.Node("n3")
	allowed := f.kube.temporaryPod(t, n3, clientNamespace, "allowed", selects("second"))
	refused := f.kube.temporaryPod(t, n3, otherNamespace, "refused", selects("second"))
	awaitSource(t, allowed, public, second)
	awaitBlocked(t, refused, "clientNamespaceSelector")
	f.kube.applySecond(t, "projectcalico.org/name == '"+otherNamespace+"'")
	awaitSource(t, refused, public, second)
	awaitBlocked(t, allowed, "clientNamespaceSelector")
}

// deletedGateway deletes the gateway under traffic. Its clients are blocked until it exists again.
func deletedGateway(t *testing.T, f *fabric) {
	f.startLoad(t, 1)
	for _, name := range []string{"second", "partner"} {
		if _, err := f.kube.gateways().Get(t.Context(), name, metav1.GetOptions{}); err == nil {
			must(t, f.kube.gateways().Delete(t.Context(), name, metav1.DeleteOptions{}))
		}
	}
	for _, client := range f.clients {
		awaitBlocked(t, client, "")
	}
	awaitBlocked(t, f.kube.temporaryPod(t, f.Node("n3"), clientNamespace, "late", nil), "")
	scenario.Eventually(t, time.Minute, "the routes are withdrawn", func() error {
		if left := sh(t, f.Node("spine"), "ip route show root 198.51.100.0/24; ip -6 route show root 2001:db8:e::/48"); left != "" {
			return errors.New(left)
		}
		return nil
	})
	f.kube.apply(t, "%s", toJSON(t, f.kube.gateway))
	if got := f.kube.awaitAddresses(t, "partner"); got != egressAddress {
		t.Fatalf("the gateway has the addresses %s", got)
	}
	f.awaitHealthy(t)
}
