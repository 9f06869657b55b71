package main

import (
	"errors"

	"gopkg.in/yaml.v3"
)

// category makes `kubectl get causeway` list all kinds. `causewayctl uninstall` recognizes Causeway's CRDs by it.
const category = "causeway"

// column is an entry of additionalPrinterColumns.
type column struct {
	JSONPath string `yaml:"jsonPath"`
	Name     string `yaml:"name"`
	Priority int    `yaml:"priority,omitempty"` // 1: only with -o wide
	Type     string `yaml:"type"`
}

func text(name, path string) column    { return column{Name: name, JSONPath: path, Type: "string"} }
func integer(name, path string) column { return column{Name: name, JSONPath: path, Type: "integer"} }
func boolean(name, path string) column { return column{Name: name, JSONPath: path, Type: "boolean"} }
func date(name, path string) column    { return column{Name: name, JSONPath: path, Type: "date"} }

func wide(c column) column {
	c.Priority = 1
	return c
}

var (
	age      = date("Age", ".metadata.creationTimestamp")
	selector = text("Selector", ".spec.selector")
	types    = wide(text("Types", ".spec.types"))
	action   = text("Action", ".spec.stagedAction")
	// A set can have thousands of entries, and a column cannot count them.
	firstNet, nets = text("First Net", ".spec.nets[0]"), wide(text("Nets", ".spec.nets"))
	namespaces     = wide(text("Namespace Selector", ".spec.namespaceSelector"))
)

// columns are Causeway's own columns, by kind. They follow Calico's, which are markers in package v3 and keep their
// positions. Only IPPool, Tier, EgressGateway and CalicoNodeStatus have a status that shows whether the object is applied.
var columns = map[string][]column{
	"BFDConfiguration": {
		text("Node Selector", ".spec.nodeSelector"), text("First Interface", ".spec.interfaces[0].matchPattern"),
		text("Send", ".spec.interfaces[0].minimumSendInterval"), text("Receive", ".spec.interfaces[0].minimumRecvInterval"),
		integer("Multiplier", ".spec.interfaces[0].multiplier"), age,
	},
	"BGPConfiguration": {
		integer("ASN", ".spec.asNumber"), boolean("Mesh", ".spec.nodeToNodeMeshEnabled"), integer("Port", ".spec.listenPort"), age,
		wide(text("LoadBalancer IPs", ".spec.serviceLoadBalancerIPs")),
	},
	"BGPFilter": {
		text("First ExportV4", ".spec.exportV4[0].action"), text("First ImportV4", ".spec.importV4[0].action"),
		text("First ExportV6", ".spec.exportV6[0].action"), text("First ImportV6", ".spec.importV6[0].action"), age,
		wide(text("ExportV4", ".spec.exportV4")), wide(text("ImportV4", ".spec.importV4")),
		wide(text("ExportV6", ".spec.exportV6")), wide(text("ImportV6", ".spec.importV6")),
	},
	"BGPPeer":       {age, wide(text("Interface", ".spec.peerInterface")), wide(text("Gateway", ".spec.peerDefaultGateway")), wide(text("Filters", ".spec.filters")), wide(text("BFD", ".spec.failureDetectionMode"))},
	"BlockAffinity": {text("State", ".spec.state"), age},
	"CalicoNodeStatus": {
		integer("Up V4", ".status.bgp.numberEstablishedV4"), integer("Down V4", ".status.bgp.numberNotEstablishedV4"),
		integer("Up V6", ".status.bgp.numberEstablishedV6"), integer("Down V6", ".status.bgp.numberNotEstablishedV6"),
		date("Updated", ".status.lastUpdated"), age,
	},
	"ClusterInformation": {age},
	"EgressGateway": {
		text("First Address", ".status.addresses[0].address"), text("Nodes", ".status.addresses[0].nodes"),
		text("Ready", ".status.conditions[?(@.type=='Ready')].status"), text("Reason", ".status.conditions[?(@.type=='Ready')].reason"), age,
		wide(text("Addresses", ".status.addresses")), wide(text("Message", ".status.conditions[?(@.type=='Ready')].message")),
	},
	"EgressGatewayPolicy": {
		text("First Destination", ".spec.rules[0].destination.cidr"), text("First Gateway", ".spec.rules[0].gateway.selector"), age,
		wide(text("Rules", ".spec.rules")),
	},
	"FelixConfiguration": {
		text("Nftables", ".spec.nftablesMode"), text("Endpoint To Host", ".spec.defaultEndpointToHostAction"),
		boolean("IPIP", ".spec.ipipEnabled"), boolean("VXLAN", ".spec.vxlanEnabled"), age,
	},
	"GlobalNetworkPolicy": {selector, namespaces, types},
	"GlobalNetworkSet":    {firstNet, nets},
	"HostEndpoint":        {text("Expected IPs", ".spec.expectedIPs"), age},
	"IPAMBlock":           {age},
	"IPAMConfiguration":   {age},
	"IPAMHandle":          {age},
	"IPPool": {
		wide(text("Reason", ".status.conditions[?(@.type=='Allocatable')].reason")), wide(text("Uses", ".spec.allowedUses")),
		wide(integer("Block Size", ".spec.blockSize")), wide(text("Node Selector", ".spec.nodeSelector")),
	},
	"IPReservation": {text("First CIDR", ".spec.reservedCIDRs[0]"), age, wide(text("CIDRs", ".spec.reservedCIDRs"))},
	"KubeControllersConfiguration": {
		text("Assign IPs", ".spec.controllers.loadBalancer.assignIPs"), text("Host Endpoints", ".spec.controllers.node.hostEndpoint.autoCreate"), age,
	},
	"NetworkPolicy":                 {selector, age, types},
	"NetworkSet":                    {firstNet, age, nets},
	"StagedGlobalNetworkPolicy":     {selector, action, age, namespaces, types},
	"StagedKubernetesNetworkPolicy": {text("Pod Selector", ".spec.podSelector"), action, age, wide(text("Types", ".spec.policyTypes"))},
	"StagedNetworkPolicy":           {selector, action, age, types},
	"Tier":                          {age, wide(text("Message", ".status.conditions[?(@.type=='Ready')].message"))},
}

// addColumns adds the category and the columns of its kind to a CRD.
func addColumns(crd *yaml.Node) error {
	names, version := at(crd, "spec", "names"), at(crd, "spec", "versions", "0")
	own := columns[at(names, "kind").Value]
	if len(own) == 0 {
		return errors.New("the kind has no entry in columns.go")
	}
	return errors.Join(extend(names, "categories", []string{category}), extend(version, "additionalPrinterColumns", own))
}

// extend appends items to the list at key. A missing list becomes the mapping's first key.
func extend(mapping *yaml.Node, key string, items any) error {
	var list yaml.Node
	if err := list.Encode(items); err != nil {
		return err
	}
	if old := child(mapping, key); old != nil {
		old.Content = append(old.Content, list.Content...)
	} else {
		mapping.Content = append([]*yaml.Node{{Kind: yaml.ScalarNode, Value: key}, &list}, mapping.Content...)
	}
	return nil
}
