package suite

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

// TestPolicyNames is the short form of TestDNSPolicy, and needs no CoreDNS. Its pod starts with the cluster's first policy
// with names, and must succeed at its first attempt.
func TestPolicyNames(t *testing.T) {
	serveNamedTargets(t)
	server, err := dnstest.Serve(c.Outside(), netip.MustParseAddrPort(cluster.OutsideV4+":53"))
	must(t, err)
	defer server.Close()
	b := &namesBed{ns: namespace(t)}
	t.Cleanup(func() {
		kubectlAfter(t, "-n", "kube-system", "delete", "--ignore-not-found", "service/kube-dns", "endpointslice/kube-dns")
	})
	apply(t, `
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec: {clusterIP: %s, ports: [{port: 53, protocol: UDP}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: kube-dns, namespace: kube-system, labels: {kubernetes.io/service-name: kube-dns}}
addressType: IPv4
ports: [{name: "", port: 53, protocol: UDP}]
endpoints: [{addresses: [%s]}]
`, cluster.DNSAddress, cluster.OutsideV4)
	foreign := b.next()
	for _, n := range c.Nodes() {
		eventually(t, time.Minute, func() error {
			_, err := dnstest.Client{In: n, Server: clusterDNS, Timeout: time.Second}.Resolve(dnstest.Name(foreign), foreign.Is6())
			return err
		})
	}
	apply(t, `
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: names, namespace: %s}
spec:
  egress:
  - {action: Allow, destination: {nets: [%s/32, "%s/128"]}}
  - {action: Allow, destination: {domains: ["*.example.org"]}}
`, b.ns, cluster.OutsideV4, cluster.OutsideV6)
	pod := deployment(t, b.ns, "client", 1)[0]
	ping(t, ends([]*cluster.Pod{pod}), outside())
	for range 100 {
		a := b.next()
		must(t, firstSYN(resolverOf(pod).Visit(dnstest.Name(a), a.Is6(), namedPort)))
	}
	must(t, errors.Join(dropped(pod, foreign), parserConfined(pod.Node)))
}
