package suite

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestEgress gives a namespace egress addresses by an EgressGatewayPolicy. test/topology/egress has the failures.
func TestEgress(t *testing.T) {
	support := func(value string) []string {
		return []string{"patch", "felixconfiguration.projectcalico.org", "default", "--type=merge", "-p", `{"spec":{"egressIPSupport":` + value + `}}`}
	}
	// This runs after the namespace is deleted, with its gateway. A pool stays until its blocks are released.
	t.Cleanup(func() {
		for _, args := range [][]string{
			support("null"),
			{"delete", "--ignore-not-found", "egressgatewaypolicies.projectcalico.org", "outside"},
			{"delete", "--ignore-not-found", "--timeout=60s", "ippools.projectcalico.org", "egress-ipv4", "egress-ipv6"},
		} {
			if _, err := c.Kubectl(context.Background(), args...); err != nil {
				t.Error(err)
			}
		}
		eventually(t, time.Minute, func() error {
			for _, n := range c.Nodes() {
				if out, err := n.Exec(context.Background(), "ip", "-o", "link"); err != nil || strings.Contains(out, "egress.cali") {
					return errors.Join(err, fmt.Errorf("%s still has the tunnel", n))
				}
			}
			return nil
		})
	})
	ns := namespace(t)
	kubectl(t, support(`"EnabledPerNamespace"`)...)
	// The rule for the gateway covers the Service's address, and its backends.
	apply(t, `
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: egress-ipv4}
spec: {cidr: 198.51.100.0/28, blockSize: 32, nodeSelector: "!all()"}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: egress-ipv6}
spec: {cidr: "2001:db8:e::/124", blockSize: 128, nodeSelector: "!all()"}
---
apiVersion: causeway-net.github.io/v1
kind: EgressGateway
metadata: {name: partner, namespace: %[1]s}
spec:
  ipPools: [{name: egress-ipv4}, {name: egress-ipv6}]
  addresses: [198.51.100.1, "2001:db8:e::1"]
---
apiVersion: projectcalico.org/v3
kind: EgressGatewayPolicy
metadata: {name: outside}
spec:
  rules:
  - gateway: {selector: "projectcalico.org/egw == 'partner'", namespaceSelector: "projectcalico.org/name == '%[1]s'"}
  - destination: {cidr: 172.31.0.1/32}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: %[1]s}
spec: {ipFamilyPolicy: RequireDualStack, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
`, ns)
	kubectl(t, "annotate", "namespace", ns, "egress.projectcalico.org/egressGatewayPolicy=outside")
	kubectl(t, "-n", ns, "wait", "--for=condition=Ready", "--timeout=60s", "egressgateway/partner")
	web := daemonSet(t, ns, "web")
	service := strings.Fields(kubectl(t, "-n", ns, "get", "service", "web", "-o", "jsonpath={.spec.clusterIPs[*]}"))
	const port = 8097
	serveClientIP(t, c.Outside(), port)
	serveClientIP(t, c.Spine(), port)

	for _, p := range web {
		awaitSource := func(host string, port int, want ...netip.Addr) {
			t.Helper()
			eventually(t, time.Minute, func() error {
				got, err := seenAs(t.Context(), p, host, port)
				if err == nil && !slices.Contains(want, got) {
					t.Fatalf("%s reaches %s from %s, want one of %s", p, host, got, want)
				}
				return err
			})
		}
		awaitSource(cluster.OutsideV4, port, netip.MustParseAddr("198.51.100.1"))
		awaitSource(cluster.OutsideV6, port, netip.MustParseAddr("2001:db8:e::1"))
		awaitSource("172.31.0.1", port, p.Addr(false))
		for _, address := range service {
			// kube-proxy masquerades a connection whose backend is the client itself.
			awaitSource(address, 80, slices.Concat(p.Addrs, hostAddresses(t, p.Node))...)
		}
	}

	bin, holders := buildPlugin(t), kubectl(t, "-n", ns, "get", "egressgateway", "partner", "-o", "jsonpath={.status.addresses[0].nodes[*]}")
	for _, command := range []struct{ args, want []string }{
		{[]string{"egress"}, append(strings.Fields(holders), "198.51.100.1", "2001:db8:e::1", ns+"/partner")},
		{[]string{"explain", ns + "/" + web[0].Name, fmt.Sprint(cluster.OutsideV4, ":", port)}, []string{"198.51.100.1"}},
	} {
		eventually(t, time.Minute, func() error {
			out, err := runPlugin(t, bin, c.Kubeconfig(), command.args...)
			for _, word := range command.want {
				if !strings.Contains(out, word) {
					return errors.Join(err, fmt.Errorf("the output of %s lacks %s:\n%s", command.args, word, out))
				}
			}
			t.Logf("kubectl causeway %s\n%s", strings.Join(command.args, " "), out)
			return nil
		})
	}
}

// hostAddresses returns the addresses of all links of a node.
func hostAddresses(t *testing.T, n *cluster.Node) (out []netip.Addr) {
	t.Helper()
	err := n.Do(func() error {
		all, err := net.InterfaceAddrs()
		for _, a := range all {
			out = append(out, netip.MustParsePrefix(a.String()).Addr())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// serveClientIP answers HTTP requests with the client's address, as the web pods do, until the test ends.
func serveClientIP(t *testing.T, at traffic.Space, port int) {
	t.Helper()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })}
	t.Cleanup(func() { server.Close() })
	for _, network := range []string{"tcp4", "tcp6"} {
		if err := at.Do(func() error {
			l, err := net.Listen(network, fmt.Sprint(":", port))
			if err == nil {
				go func() { _ = server.Serve(l) }()
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
}
