package routes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// The API versions of Causeway's objects, and of those that Calico stores.
const (
	causewayAPI = "projectcalico.org/v3"
	calicoAPI   = "crd.projectcalico.org/v1"
)

// acceptedMark is added by each export rule with Accept. A received route then shows whether a filter decided.
const acceptedMark = "64999:1"

// lender is a Node without an address. It owns the blocks of borrowed addresses.
const lender = "lender"

func newObject(api, kind, name string, spec any) object {
	return object{"apiVersion": api, "kind": kind, "metadata": object{"name": name}, "spec": spec}
}

func dashed(p netip.Prefix) string {
	return strings.NewReplacer(".", "-", ":", "-", "/", "-").Replace(p.String())
}

// objects returns the Kubernetes objects of a set, without its blocks.
func (s *set) objects(api string) []object {
	out := s.nodes()
	for _, p := range s.Pools {
		p.AssignmentMode = "Manual" // otherwise the agent claims blocks for its reserve and its tunnels
		out = append(out, newObject(api, "IPPool", "pool-"+dashed(p.CIDR), p))
	}
	defaults := s.Config
	defaults.Mesh = &s.Mesh
	out = append(out, newObject(api, "BGPConfiguration", "default", defaults))
	if len(s.NodeConfig.PrefixAdvertisements) > 0 {
		out = append(out, newObject(api, "BGPConfiguration", "node.node", s.NodeConfig))
	}
	for _, name := range slices.Sorted(maps.Keys(s.Filters)) {
		out = append(out, newObject(api, "BGPFilter", name, s.Filters[name].marked()))
	}
	for _, name := range s.peerNames() {
		for i, spec := range s.peerSpecs(name) {
			out = append(out, newObject(api, "BGPPeer", fmt.Sprintf("%s-%d", name, i), spec))
		}
	}
	for _, x := range s.Services {
		out = append(out, x.objects()...)
	}
	return out
}

func (s *set) nodes() []object {
	node := func(name string, n neighbour, reflector bool) object {
		annotations := object{
			"projectcalico.org/IPv4Address": onLink(false, n.link, n.host),
			"projectcalico.org/IPv6Address": onLink(true, n.link, n.host),
		}
		if reflector {
			annotations["projectcalico.org/RouteReflectorClusterID"] = clusterID
		}
		if n.as != nodeAS {
			annotations["projectcalico.org/ASNumber"] = fmt.Sprint(n.as)
		}
		labels := object{"name": name}
		if s.Excluded && name == "node" {
			labels["node.kubernetes.io/exclude-from-external-load-balancers"] = "true"
		}
		return object{"apiVersion": "v1", "kind": "Node", "metadata": object{"name": name, "annotations": annotations, "labels": labels}}
	}
	out := []object{node("node", neighbour{1, nodeHost, nodeAS, true}, s.Reflector), {"apiVersion": "v1", "kind": "Node", "metadata": object{"name": lender}}}
	for _, name := range s.peerNames() {
		if n := neighbours[name]; n.node {
			out = append(out, node(name, n, s.sameCluster(name)))
		}
	}
	return out
}

// marked returns the filter with acceptedMark, and without the empty operations that the removal of a field leaves.
func (f filter) marked() filter {
	out := filter{}
	for list, rules := range f {
		for _, r := range rules {
			r.Operations = slices.DeleteFunc(slices.Clone(r.Operations), func(o object) bool { return len(o) == 0 })
			if r.Action == "Accept" && strings.HasPrefix(list, "export") {
				r.Operations = append(r.Operations, object{"addCommunity": object{"value": acceptedMark}})
			}
			out[list] = append(out[list], r)
		}
	}
	return out
}

// peerSpecs returns the specs of the BGPPeers for a neighbour's two sessions.
func (s *set) peerSpecs(name string) (out []object) {
	if s.inMesh(name) {
		return nil
	}
	p, remote := s.Peers[name], neighbours[name]
	owner, remoteName := "node", name
	if p.Reverse {
		owner, remoteName = name, "node"
		remote = neighbour{1, nodeHost, nodeAS, true}
	}
	for _, v6 := range families {
		spec := convert[object](p.options)
		if !p.AllNodes {
			spec["node"] = owner
		}
		if remote.node && !p.ByAddress {
			spec["peerSelector"] = fmt.Sprintf("name == '%s'", remoteName)
			return []object{spec}
		}
		spec["peerIP"] = remote.addr(v6)
		spec["asNumber"] = remote.as
		if remote.link != 1 {
			spec["sourceAddress"] = "None"
		}
		out = append(out, spec)
	}
	return out
}

func (x service) objects() []object {
	name := "service-" + dashed(hostRoute(x.ClusterIP))
	family, policy, node := "IPv4", "Cluster", lender
	if x.ClusterIP.Is6() {
		family = "IPv6"
	}
	if x.Local {
		policy = "Local"
	}
	if x.EndpointHere {
		node = "node"
	}
	return []object{{
		"apiVersion": "v1", "kind": "Service", "metadata": object{"name": name, "namespace": "default"},
		"spec": object{
			"type": "LoadBalancer", "externalTrafficPolicy": policy, "ports": []object{{"port": 80}},
			"ipFamilies": []string{family}, "clusterIP": x.ClusterIP, "externalIPs": []netip.Addr{x.ExternalIP},
		},
		"status": object{"loadBalancer": object{"ingress": []object{{"ip": x.LoadBalancer}}}},
	}, {
		"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
		"metadata":    object{"name": name, "namespace": "default", "labels": object{"kubernetes.io/service-name": name}},
		"addressType": family,
		"endpoints": []object{{
			"addresses": []netip.Addr{mapped(x.ClusterIP.Is6(), "10.244.9.9/32").Addr()}, "nodeName": node, "conditions": object{"ready": true},
		}},
	}}
}

// manifest returns objects as a YAML file.
func manifest(objects []object) string {
	var out strings.Builder
	for _, o := range objects {
		out.WriteString("---\n" + toJSON(o) + "\n")
	}
	return out.String()
}
