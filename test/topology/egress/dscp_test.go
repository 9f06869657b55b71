package egress

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const dscpKey = "qos.projectcalico.org/dscp"

// TestLongDSCP checks the code points that the server receives through egress addresses, WireGuard and natOutgoing.
func TestLongDSCP(t *testing.T) {
	f := up(t, shipped+"/egress.clab.yml")
	for _, n := range f.Agents() {
		must(t, n.ProvideWireGuard(scenario.Context(t, time.Minute), "wireguard.cali", "wg-v6.cali"))
	}
	f.configure(t, "causeway-net.github.io/wireguard-required: 'true'", "nftablesMode: Enabled")
	f.kube = startKubernetes(t, f)
	f.start(t)
	f.run(t, step{"pods and HostEndpoints", codePoints})
}

var packetCount = regexp.MustCompile(`packets (\d+)`)

// hasDSCP returns nil if new connections of both families arrive with the source and the code point.
func (f *fabric) hasDSCP(t *testing.T, from traffic.Space, source pair, value int) error {
	sh(t, f.server.node, `nft 'table inet qos; delete table inet qos; table inet qos { chain in { type filter hook input priority 0
		tcp flags syn ip dscp %d counter; tcp flags syn ip6 dscp %[1]d counter; }; }'`, value)
	if err := hasSource(from, public, source); err != nil {
		return err
	}
	out := sh(t, f.server.node, "nft list table inet qos")
	for _, m := range packetCount.FindAllStringSubmatch(out, -1) {
		if m[1] == "0" {
			return fmt.Errorf("%s:\n%s", from, out)
		}
	}
	return nil
}

func codePoints(t *testing.T, f *fabric) {
	n3 := f.Node("n3")
	await := func(from traffic.Space, source pair, value int) {
		t.Helper()
		scenario.Eventually(t, time.Minute, "the code point", func() error { return f.hasDSCP(t, from, source, value) })
	}
	for _, client := range []*lab.Pod{f.clients["n1"], f.clients["n3"]} { // on the holder, and through the tunnel
		f.kube.annotate(t, client, map[string]string{dscpKey: "EF"})
		await(client, egressAddress, 46)
	}
	await(f.clients["n2"], egressAddress, 0)
	node := nodeAddresses(t, n3)
	pod := f.kube.temporaryPod(t, n3, otherNamespace, "masqueraded", map[string]string{dscpKey: "20"})
	await(pod, node, 20)

	// A rule that is written again gets a new handle.
	const list = "nft -s -a list table inet causeway-dscp"
	before := sh(t, n3, list)
	must(t, n3.Daemon("agent").Kill(t.Context()))
	await(pod, node, 20)
	must(t, n3.Daemon("agent").Start(t.Context()))
	f.awaitHealthy(t)
	if after := sh(t, n3, list); after != before {
		t.Errorf("the restart changed the table from\n%s\nto\n%s", before, after)
	}

	f.kube.annotate(t, pod, map[string]string{dscpKey: "gold"})
	operator.Await(t, time.Minute, n3, "a problem", func(st status.Status) error { return operator.Problem(st, "masqueraded", dscpKey, "0 to 63") })
	await(pod, node, 0)

	for _, value := range []int{48, 8} {
		f.kube.apply(t, "{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: n3, annotations: {%s: '%d'}}, "+
			"spec: {node: n3, interfaceName: eth1, expectedIPs: ['%s', '%s'], profiles: [projectcalico-default-allow]}}", dscpKey, value, node[0], node[1])
		await(n3, node, value)
	}
	await(f.clients["n3"], egressAddress, 46)
}
