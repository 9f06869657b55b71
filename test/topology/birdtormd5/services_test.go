package birdtormd5

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// service returns the manifests of a Service with an IPv4 and an IPv6 address and a ready endpoint on each of nodes.
func service(policy string, nodes ...string) string {
	text := `apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, annotations: {causeway-net.github.io/communities: "65000:7", causeway-net.github.io/link-bandwidth: transitive}}
spec: {type: LoadBalancer, externalTrafficPolicy: ` + policy + `, externalIPs: ["2001:db8:7::7"]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.7}]}}
`
	for kind, address := range map[string]string{"IPv4": "10.244.0.9", "IPv6": "fd00::9"} {
		text += `---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-` + strings.ToLower(kind) + `, namespace: shop, labels: {kubernetes.io/service-name: web}}
addressType: ` + kind + `
endpoints:
`
		for _, n := range nodes {
			text += "- {addresses: [\"" + address + "\"], nodeName: " + n + "}\n"
		}
		if len(nodes) == 0 {
			text = strings.TrimSuffix(text, "\n") + " []\n"
		}
	}
	return text
}

// services checks Service routes without kube-proxy. The nodes have the Service's addresses on lo. The ToR must have
// routes through exactly the nodes that serve the Service, and must reach it.
func services(t *testing.T, f *scenario.Fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	m := operator.ManifestsOf(f)
	m.Restore(t, "bgp.yaml")
	m.Restore(t, "service.yaml")
	tor := f.Node("tor")
	addresses := []string{"192.0.2.7", "2001:db8:7::7"}
	for _, n := range f.Agents() {
		for _, a := range addresses {
			if _, err := n.Exec(ctx, "ip", "address", "add", a, "dev", "lo"); err != nil {
				t.Fatal(err)
			}
		}
		defer func() {
			for _, a := range addresses {
				if _, err := n.Exec(ctx, "ip", "address", "del", a, "dev", "lo"); err != nil {
					t.Error(err)
				}
			}
		}()
	}
	// by waits until the ToR's next hops for prefix are exactly nodes.
	by := func(what, prefix string, nodes ...string) {
		t.Helper()
		v6 := strings.Contains(prefix, ":")
		i := 0
		if v6 {
			i = 1
		}
		scenario.Eventually(t, 30*time.Second, fmt.Sprintf("%s: the ToR has %s through %v", what, prefix, nodes), func() error {
			routes, err := operator.RoutesOf(ctx, tor, v6)
			if err != nil {
				return err
			}
			text := fmt.Sprint(routes.At(netip.MustParsePrefix(prefix)))
			for name, l := range links {
				if strings.Contains(text, fmt.Sprintf("%q", l.node[i])) != slices.Contains(nodes, name) {
					return errors.New(text)
				}
			}
			return nil
		})
	}
	m.Write(t, "service.yaml", service("Local", "n1", "n2"))
	m.Edit(t, "bgp.yaml", "  nodeToNodeMeshEnabled: false\n", `  nodeToNodeMeshEnabled: false
  serviceLoadBalancerIPs: [{cidr: 192.0.2.0/24}]
  serviceExternalIPs: [{cidr: "2001:db8:7::/64"}]
`)
	by("ranges", "192.0.2.0/24", "n1", "n2")
	by("ranges", "2001:db8:7::/64", "n1", "n2")
	for _, p := range []string{"192.0.2.7/32", "2001:db8:7::7/128"} {
		by("ready everywhere", p, "n1", "n2")
	}
	if out := birdc(t, ctx, f, "show", "route", "192.0.2.7/32", "all"); !strings.Contains(out, "(65000,7)") {
		t.Errorf("the Service's community is missing:\n%s", out)
	}
	// BIRD 2.0 has no name for the link bandwidth. This is AS 64512 and 125,000 bytes per second.
	if out := birdc(t, ctx, f, "show", "route", "192.0.2.7/32", "all"); !strings.Contains(out, "0x4, 64512, 1207182336)") {
		t.Errorf("the Service's link bandwidth is missing:\n%s", out)
	}
	m.Write(t, "service.yaml", service("Local", "n2"))
	for i, p := range []string{"192.0.2.7/32", "2001:db8:7::7/128"} {
		by("ready on n2", p, "n2")
		if out, err := tor.Exec(ctx, "ping", "-c1", "-W60", addresses[i]); err != nil {
			t.Errorf("the ToR does not reach the Service: %v: %s", err, out)
		}
	}
	out, err := f.Agents()[0].Exec(ctx, "causewayctl", "service", "shop/web")
	if err != nil {
		t.Error(err)
	}
	for _, line := range []string{"192.0.2.7 yes, weight 1 n2 externalTrafficPolicy is Local, and the node has a ready endpoint", "192.0.2.7 no n1 externalTrafficPolicy is Local, and the node has no ready endpoint"} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), line) {
			t.Errorf("output of causewayctl service lacks %q:\n%s", line, out)
		}
	}
	m.Write(t, "service.yaml", service("Cluster", "n2"))
	by("policy Cluster", "192.0.2.7/32")
	m.Edit(t, "bgp.yaml", "192.0.2.0/24}]\n", "192.0.2.0/24}]\n  serviceLoadBalancerAggregation: Disabled\n")
	by("one by one", "192.0.2.7/32", "n1", "n2")
	by("one by one", "192.0.2.0/24")
	m.Write(t, "service.yaml", service("Cluster"))
	by("ready nowhere", "192.0.2.7/32")
	if st := operator.Status(t, f.Agents()[0]); slices.ContainsFunc(st.Adverts, func(p netip.Prefix) bool { return p == netip.MustParsePrefix("192.0.2.7/32") }) {
		t.Errorf("n1 announces %v", st.Adverts)
	}
	m.Write(t, "service.yaml", "# none\n")
	by("the other range stays", "2001:db8:7::/64", "n1", "n2")
}
