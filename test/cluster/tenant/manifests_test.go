package tenant_test

import (
	"fmt"
	"strings"
)

// These functions return the tenant's manifests. Their arguments are fields in YAML's flow style.

func object(apiVersion, kind, name, metadata, fields string) string {
	return fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: guest, %s}, %s}", apiVersion, kind, name, metadata, fields)
}

func guestNamespace(metadata string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: guest, %s}}", metadata)
}

func namespaceStatus(metadata string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: guest, %s}, status: {phase: Active}}", metadata)
}

// podOn returns a Pod. The test starts those of n1. Those of n2 stay pending, as with a missing volume.
func podOn(node, name, metadata, spec, container string) string {
	return object("v1", "Pod", name, metadata, fmt.Sprintf("spec: {nodeName: %s, containers: [{name: c, image: none, %s}], %s}", node, container, spec))
}

func pod(metadata string) string { return podOn("n1", "x", metadata, "", "") }

func labels(pairs string) string { return "labels: {" + pairs + "}" }

func annotation(key, value string) string { return fmt.Sprintf("annotations: {%s: %q}", key, value) }

func service(name, metadata, spec string) string {
	return object("v1", "Service", name, metadata, "spec: {ports: [{port: 53, protocol: UDP}], "+spec+"}")
}

func endpointSlice(service, address, node string) string {
	return object("discovery.k8s.io/v1", "EndpointSlice", "x", labels("kubernetes.io/service-name: "+service),
		fmt.Sprintf("addressType: IPv4, ports: [{port: 7001, protocol: UDP}], endpoints: [{addresses: [%s], nodeName: %s}]", address, node))
}

func calico(kind, name, metadata, spec string) string {
	return object("projectcalico.org/v3", kind, name, metadata, "spec: {"+spec+"}")
}

func policy(spec string) string { return calico("NetworkPolicy", "x", "", spec) }

func kubernetesPolicy(name, spec string) string {
	return object("networking.k8s.io/v1", "NetworkPolicy", name, "", "spec: {podSelector: {}, "+spec+"}")
}

func networkSet(metadata, spec string) string { return calico("NetworkSet", "x", metadata, spec) }

func all(manifests ...string) string { return strings.Join(manifests, "\n---\n") }

// list returns n items. format gets the numbers from 1.
func list(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i+1)
	}
	return strings.Join(items, ", ")
}
