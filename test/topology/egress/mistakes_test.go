package egress

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// awaitOutput waits until the output of a command contains a text. The empty text stands for no output.
func awaitOutput(t *testing.T, n *lab.Node, command, text string) {
	t.Helper()
	scenario.Eventually(t, time.Minute, command+" on "+n.Name(), func() error {
		if out := sh(t, n, "%s 2>&1 || true", command); !strings.Contains(out, text) || text == "" && out != "" {
			return fmt.Errorf("want %q:\n%s", text, out)
		}
		return nil
	})
}

// filtered gives all peers a BGPFilter that rejects the IPv4 egress address.
func filtered(t *testing.T, f *fabric) {
	peers := f.manifests.Read(t, "peers.yaml")
	f.manifests.Write(t, "filter.yaml", "{apiVersion: projectcalico.org/v3, kind: BGPFilter, metadata: {name: pods-only}, "+
		"spec: {exportV4: [{action: Accept, matchOperator: In, cidr: 10.0.0.0/8}, {action: Reject}]}}\n")
	f.manifests.Write(t, "peers.yaml", strings.ReplaceAll(peers, "spec: {", "spec: {filters: [pods-only], "))
	for node, cause := range map[string]string{"n1": "pods-only", "n3": "no holder of " + egressAddress[0].String()} {
		explain := fmt.Sprintf("causewayctl explain %s %s:%d", f.clients[node].Address(false), partner[0], portSource)
		for _, command := range []string{"causewayctl problems", "causewayctl egress", explain} {
			awaitOutput(t, f.Node(node), command, cause)
		}
	}
	awaitOutput(t, f.Node("n1"), "causewayctl egress", "n1 does not advertise the address")
	f.manifests.Write(t, "peers.yaml", peers)
	f.manifests.Remove(t, "filter.yaml")
	f.awaitHealthy(t)
	for _, n := range f.Agents() {
		awaitOutput(t, n, "causewayctl problems | grep -i -e egress -e filter", "")
	}
}

func closedPool(t *testing.T, f *fabric) {
	_, err := f.Node("n3").AddPod(scenario.Context(t, time.Minute), "intruder", lab.PodOptions{IPs: []netip.Addr{egressAddress[0].Next()}})
	if !strings.Contains(fmt.Sprint(err), "EgressGateway default/partner") {
		t.Errorf("ADD with a free address of the pool: %v", err)
	}
}

// invalidSelector restarts a holder and a client's node while the selector cannot be parsed. The last valid one applies.
func invalidSelector(t *testing.T, f *fabric) {
	valid := "projectcalico.org/name == '" + clientNamespace + "'"
	second := f.kube.applySecond(t, valid)
	allowed := f.kube.temporaryPod(t, f.Node("n3"), clientNamespace, "allowed", selects("second"))
	refused := f.kube.temporaryPod(t, f.Node("n3"), otherNamespace, "refused", selects("second"))
	awaitSource(t, allowed, public, second)
	f.kube.writeSecond(t, strings.Replace(valid, "==", "=", 1))
	for _, n := range f.Agents() {
		upgrade.begin(t, f, n)
		upgrade.end(t, f, n)
		awaitOutput(t, n, "causewayctl problems", "clientNamespaceSelector")
	}
	awaitBlocked(t, refused, "does not permit")
	awaitSource(t, allowed, public, second)
	f.kube.applySecond(t, valid)
	f.awaitHealthy(t)
}

// apiService translates the Service default/kubernetes to the server, as kube-proxy does for an outside API server.
func apiService(t *testing.T, f *fabric) {
	service, err := f.kube.Core.Services("default").Get(t.Context(), "kubernetes", metav1.GetOptions{})
	must(t, err)
	n3, clusterIP := f.Node("n3"), netip.MustParseAddr(service.Spec.ClusterIP)
	sh(t, n3, "nft 'table ip proxy { chain c { type nat hook prerouting priority -100; ip daddr %s dnat to %s; }; }'", clusterIP, public[0])
	defer sh(t, n3, "nft delete table ip proxy")
	awaitSource(t, f.clients["n3"], pair{clusterIP, public[1]}, pair{nodeAddresses(t, n3)[0], egressAddress[1]})
}
