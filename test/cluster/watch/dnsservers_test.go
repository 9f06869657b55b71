package watch_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
)

const setWithNames = "{apiVersion: projectcalico.org/v3, kind: GlobalNetworkSet, metadata: {name: names}, spec: {allowedEgressDomains: [example.org]}}"

func trustServers(t *testing.T, list string) {
	t.Helper()
	apply(t, "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {dnsTrustedServers: ["+list+"]}}")
}

func (r *running) awaitServers(want, problem string) {
	r.t.Helper()
	r.await(want+" "+problem, func(s *model.Snapshot) bool {
		return !s.DNSServers.Pending && fmt.Sprint(s.DNSServers.Trusted) == want && (problem == "" && len(s.Problems) == 0 || problem != "" && hasProblem(s, problem))
	})
}

func TestDNSServers(t *testing.T) {
	installed(t)
	service := func(namespace, name, label, spec string) {
		apply(t, fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {namespace: %s, name: %s, labels: {k8s-app: %q}}, spec: {%s}}", namespace, name, label, spec))
	}
	const ports = "ports: [{name: metrics, port: 9153}, {name: dns, port: 53, protocol: UDP}]"
	e := enforce(t, server.Config)
	unwatched := func(s *model.Snapshot) bool {
		return s.DNSServers.Pending && len(s.Problems) == 0 &&
			!slices.ContainsFunc(e.Status().Watches, func(w kube.WatchStatus) bool { return strings.Contains(w.Name, "DNS") })
	}
	e.see("all policies", func() bool { return e.whole })
	e.await("no watch without names", unwatched)

	service("kube-system", "dns-metrics", "kube-dns", "ports: [{port: 9153}]")
	service("kube-system", "other", "other", ports)
	service("default", "kube-dns", "kube-dns", ports)
	defer remove(t, "v1/services", "kube-system", "dns-metrics")
	defer remove(t, "v1/services", "kube-system", "other")
	defer remove(t, "v1/services", "default", "kube-dns")
	apply(t, setWithNames)
	e.awaitServers("[]", "has no Service kube-dns")
	e.see("the policies are complete without the Service", func() bool { return e.whole })

	// The name differs on RKE2 (tigera/operator#2181), on Kubespray and with the CoreDNS chart.
	for i, s := range [][2]string{{"kube-dns", ""}, {"rke2-coredns-rke2-coredns", "kube-dns"}, {"coredns-secondary", ""}, {"a-coredns", "coredns"}} {
		service("kube-system", s[0], s[1], fmt.Sprintf(`ipFamilyPolicy: RequireDualStack, clusterIP: 10.96.0.1%d, clusterIPs: [10.96.0.1%[1]d, "fd96::1%[1]d"], %s`, i, ports))
		e.awaitServers(fmt.Sprintf("[10.96.0.1%d:53 [fd96::1%[1]d]:53]", i), "")
		remove(t, "v1/services", "kube-system", s[0])
	}

	trustServers(t, `192.0.2.53, "k8s-service:default/own", "k8s-service:default/own:54"`)
	e.awaitServers("[192.0.2.53:53]", "default/own, which does not exist")
	service("default", "own", "", "clusterIP: None, "+ports)
	e.awaitServers("[192.0.2.53:53]", "has no cluster IP")
	remove(t, "v1/services", "default", "own")
	service("default", "own", "", "clusterIP: 10.96.0.20, "+strings.Replace(ports, " 53", " 5353", 1))
	defer remove(t, "v1/services", "default", "own")
	e.awaitServers("[10.96.0.20:54 10.96.0.20:5353 192.0.2.53:53]", "")

	remove(t, "globalnetworksets", "", "names")
	e.await("the watch ends with the last name", unwatched)
	apply(t, setWithNames)
	defer remove(t, "globalnetworksets", "", "names")
	e.see("names wait for the servers", func() bool {
		return e.whole && slices.ContainsFunc(e.pending, func(p []string) bool { return slices.Contains(p, "the trusted DNS servers") })
	})
}

func TestDNSServiceForbidden(t *testing.T) {
	installed(t)
	apply(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: no-services}
rules:
- {apiGroups: [""], resources: [nodes, pods, namespaces], verbs: [list, watch]}
- {apiGroups: [projectcalico.org, causeway-net.github.io, networking.k8s.io, policy.networking.k8s.io], resources: ["*"], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: no-services}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: no-services}
subjects: [{kind: User, name: no-services}]`)
	apply(t, setWithNames)
	defer remove(t, "globalnetworksets", "", "names")
	trustServers(t, `192.0.2.53, "k8s-service:kube-dns"`)
	e := enforce(t, impersonated(server.Config, "no-services"))
	e.awaitServers("[192.0.2.53:53]", "kube-system/kube-dns: is forbidden")
	e.see("the policies are complete", func() bool { return e.whole })
}
