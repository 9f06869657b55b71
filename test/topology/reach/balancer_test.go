package reach

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// hostPolicy denies the client on n1. Its parameter is preDNAT.
const hostPolicy = `
{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: n1, labels: {edge: "true"}},
  spec: {node: n1, interfaceName: "*", profiles: [projectcalico-default-allow]}}
---
{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: client},
  spec: {selector: has(edge), applyOnForward: true, preDNAT: %t, ingress: [{action: Deny, source: {nets: [10.10.0.1/32]}}, {action: Allow}]}}`

func tunnelEndpoint(node string) string {
	return fmt.Sprintf(`
---
{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: %s-balance, labels: {edge: "true"}}, spec: {node: %[1]s, interfaceName: balance.cali}}`, node)
}

func awaitBypassWarning(t *testing.T, n *lab.Node, want bool) {
	t.Helper()
	operator.Await(t, time.Minute, n, "the warning about applyOnForward", func(st status.Status) error {
		if strings.Contains(fmt.Sprint(st.Warnings), "applyOnForward policies do not filter") != want {
			return fmt.Errorf("warnings: %q", st.Warnings)
		}
		return nil
	})
}

// balancer compares explain with real connections while the Services of kubeProxy are balanced.
func (f *fabric) balancer(t *testing.T, outside place) {
	before := f.manifests.Read(t, "bgp.yaml")
	f.manifests.Write(t, "bgp.yaml", strings.Replace(before, "metadata:\n", "metadata:\n  annotations: {causeway-net.github.io/balance: 198.51.100.0/24}\n", 1))
	defer f.manifests.Write(t, "bgp.yaml", before)
	n1, n3 := f.Node("n1"), f.Node("n3")
	kept := func(pod int) string { return fmt.Sprintf("10.10.0.1 > %s:8080", f.places[pod].addr(false)) }
	spread := call{outside, at("198.51.100.10")}
	toN3 := call{outside, at("198.51.100.6")}

	const shares = "balanced to n2 (2/3), n3 (1/3)"
	all := fmt.Sprint([]string{kept(2), kept(4), kept(3)})
	f.compare(t, spread, fmt.Sprintf("%s|n1:%s n2:%[2]s n3:%[2]s|arriving on balance.cali", shares, all))
	f.compare(t, call{outside, at("198.51.100.7")}, "the balancer drops the packet: 10.10.0.1 is not in")
	f.compare(t, call{outside, at("198.51.100.5")}, "stays with kube-proxy|has no ready endpoint")
	f.compare(t, call{outside, at("198.51.100.9")}, "balanced to n2 (1/1)|10.10.0.1 > 10.10.0.12:8080")
	f.compare(t, call{f.places[0], spread.to}, "one of 3 backends")

	for command, want := range map[string]string{
		"causewayctl service shop/s10":                  "198.51.100.10  on n1: " + shares,
		"causewayctl explain 10.10.0.1 198.51.100.6:80": "to the owner n3 at UDP 10.10.0.13:7180",
		"causewayctl bundle -o - | tar -xzO | grep -E 'balance.cali lladdr|(ether daddr|@ll).*drop-not-node' | grep -c removed": "4\n",
	} {
		out, err := n1.Exec(t.Context(), "sh", "-c", command)
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: error %v, want the output %q:\n%s", command, err, want, out)
		}
	}
	old, err := explain.TraceConnection(scenario.Context(t, time.Minute), withoutOwners{f}, explain.Connection{From: "10.10.0.1", To: "198.51.100.10", Port: 80})
	if err != nil {
		t.Fatal(err)
	}
	if got := old[0].Text().Summary; !strings.HasPrefix(got, "uncertain") || !strings.Contains(got, shares) {
		t.Errorf("an older causewayctl prints %q", got)
	}

	const chain = "nft 'table ip other { chain c { type filter hook %s drop; }; }'"
	for _, c := range []struct{ node, rule, want string }{
		{"n1", "forward priority 0; ip saddr 10.10.0.1", "n1:[" + kept(4)},
		{"n1", "prerouting priority -150; ip saddr 10.10.0.1", "n1:[failed] n2:[" + kept(4)},
		{"n1", "output priority 0; ip saddr 10.10.0.1", "n1:[failed] n2:[" + kept(4)},
		{"n3", "forward priority 0; iifname balance.cali", "n1:[failed] n2:[failed] n3:[" + kept(4)},
	} {
		mustRun(t, f.Node(c.node), fmt.Sprintf(chain, c.rule))
		f.compare(t, toN3, c.want)
		mustRun(t, f.Node(c.node), "nft delete table ip other")
	}

	f.manifests.Write(t, "client.yaml", `{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: client, namespace: shop},
  spec: {ingress: [{action: Deny, source: {nets: [10.10.0.1/32]}}, {action: Allow}]}}`)
	f.compare(t, toN3, "does not arrive|workload ingress")
	f.manifests.Write(t, "client.yaml", fmt.Sprintf(hostPolicy, true))
	f.compare(t, toN3, "pre-DNAT|n1:[failed] n2:["+kept(4))
	awaitBypassWarning(t, n1, false)
	f.manifests.Write(t, "client.yaml", fmt.Sprintf(hostPolicy, false))
	f.compare(t, toN3, "n1:["+kept(4))
	awaitBypassWarning(t, n1, true)
	f.manifests.Write(t, "client.yaml", fmt.Sprintf(hostPolicy, false)+tunnelEndpoint("n1")+tunnelEndpoint("n3"))
	awaitBypassWarning(t, n1, false)
	f.compare(t, toN3, "n1:[failed] n2:[failed]")
	f.manifests.Remove(t, "client.yaml")

	mustRun(t, n3, fmt.Sprintf(chain, "input priority 0; udp dport 7180"))
	defer mustRun(t, n3, "nft delete table ip other")
	f.compare(t, spread, "balanced to n2 (2/2); no reply through balance.cali from n3")
	f.compare(t, toN3, "stays with kube-proxy|would hide the client's address")
}

// withoutOwners drops the field that causewayctl 0.5.0 does not know.
type withoutOwners struct{ *fabric }

func (f withoutOwners) Hop(ctx context.Context, node string, q explain.HopRequest) (*explain.Hop, error) {
	h, err := f.fabric.Hop(ctx, node, q)
	if err == nil {
		h.Owners = nil
	}
	return h, err
}
