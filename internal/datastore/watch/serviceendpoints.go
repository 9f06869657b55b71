package watch

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"unique"

	discoveryv1 "k8s.io/api/discovery/v1"
)

// endpoint identifies an endpoint of a Service in 16 bytes. Every agent holds all endpoints of the cluster.
type endpoint struct {
	node    unique.Handle[string]
	address uint64 // a hash, or 0 if the endpoint is from a manifest without addresses
}

var endpointSeed = maphash.MakeSeed()

func newEndpoint(e *discoveryv1.Endpoint) endpoint {
	node := ""
	if e.NodeName != nil {
		node = *e.NodeName
	}
	out := endpoint{node: unique.Make(node)}
	if len(e.Addresses) > 0 { // kube-proxy uses only the first
		out.address = maphash.String(endpointSeed, e.Addresses[0])
	}
	return out
}

func compareEndpoints(a, b endpoint) int {
	if a.node == b.node {
		return cmp.Compare(a.address, b.address)
	}
	return strings.Compare(a.node.Value(), b.node.Value())
}

// countByNode returns the sorted nodes of the endpoints, and the number of endpoints on each. An address counts once,
// although several EndpointSlices can list it. It sorts endpoints in place.
func countByNode(endpoints []endpoint) (nodes []string, counts []uint32) {
	slices.SortFunc(endpoints, compareEndpoints)
	var last endpoint
	for _, e := range endpoints {
		switch {
		case e.node != last.node:
			nodes = append(nodes, e.node.Value())
			counts = append(counts, 1)
		case e.address != last.address || e.address == 0:
			counts[len(counts)-1]++
		}
		last = e
	}
	return slices.Clone(nodes), slices.Clone(counts) // without spare capacity
}
