package model

import (
	"cmp"
	"net/netip"
	"strings"
)

// This file is the vocabulary of policy: one form for every kind of policy that Causeway
// understands. Selectors are text in Calico's language (package selector). internal/datastore/watch
// checks policies, once and for all, and felix/policy compiles them.

// PolicyKind tells the kinds of policy apart.
type PolicyKind string

// The kinds. What Kubernetes calls NetworkPolicy is PolicyKubernetes here.
const (
	PolicyKubernetes       PolicyKind = "KubernetesNetworkPolicy"       // networking.k8s.io/v1 NetworkPolicy
	PolicyCluster          PolicyKind = "ClusterNetworkPolicy"          // policy.networking.k8s.io/v1alpha2
	PolicyNamespaced       PolicyKind = "NetworkPolicy"                 // projectcalico.org/v3
	PolicyGlobal           PolicyKind = "GlobalNetworkPolicy"           // projectcalico.org/v3
	PolicyStagedKubernetes PolicyKind = "StagedKubernetesNetworkPolicy" // projectcalico.org/v3
	PolicyStagedNamespaced PolicyKind = "StagedNetworkPolicy"           // projectcalico.org/v3
	PolicyStagedGlobal     PolicyKind = "StagedGlobalNetworkPolicy"     // projectcalico.org/v3
)

// PodsOnly reports whether selectors of this kind of policy, its subject's and its rules',
// see pods only: never a host endpoint or a network set.
func (k PolicyKind) PodsOnly() bool {
	return k == PolicyKubernetes || k == PolicyStagedKubernetes || k == PolicyCluster
}

// Staged reports whether policies of this kind are counted and not enforced.
func (k PolicyKind) Staged() bool { return strings.HasPrefix(string(k), "Staged") }

// PolicyID names a policy.
type PolicyID struct {
	Kind      PolicyKind `json:"kind"`
	Namespace string     `json:"namespace,omitempty"` // empty for the kinds without
	Name      string     `json:"name"`
}

// Object is the policy's name as errors and conditions have it.
func (id PolicyID) Object() Object {
	return Object{Kind: string(id.Kind), Namespace: id.Namespace, Name: id.Name}
}

func (id PolicyID) String() string { return id.Object().String() }

// Compare orders policies of one tier and one Order as Calico does: by "name/namespace/kind" as one string
// (felix/calc/policy_sorter.go, PolKVLess), in which "a-b" comes before "a".
func (id PolicyID) Compare(o PolicyID) int {
	if n := min(len(id.Name), len(o.Name)); id.Name[:n] != o.Name[:n] {
		return strings.Compare(id.Name, o.Name)
	}
	return strings.Compare(id.sortKey(), o.sortKey())
}

func (id PolicyID) sortKey() string {
	kind := string(id.Kind)
	if id.Kind == PolicyCluster {
		kind = "Kubernetes" + kind // as Calico names the kind
	}
	return id.Name + "/" + id.Namespace + "/" + kind
}

// The tiers that are there without being made.
const (
	TierAdmin    = "kube-admin"    // order 1000, default action Pass: ClusterNetworkPolicies of tier Admin
	TierDefault  = "default"       // order 1000000, default action Deny: Kubernetes' NetworkPolicies and Calico's policies without a tier
	TierBaseline = "kube-baseline" // order 10000000, default action Pass: ClusterNetworkPolicies of tier Baseline
)

// KubernetesPolicyOrder is the Order of Kubernetes' NetworkPolicies in tier default.
const KubernetesPolicyOrder = 1000

// Tier is a group of policies. Tiers are asked by Order, then name.
type Tier struct {
	Name  string  `json:"Name"`
	Order float64 `json:"Order"` // math.Inf(1) when the object has none
	// DefaultAction, Deny or Pass, meets what policies of the tier select (in its
	// direction) and none decides on. A tier without such policies is passed over.
	DefaultAction RuleAction `json:"DefaultAction"`
}

// Policy is a policy of any kind.
//
// A packet to or from an endpoint asks the tiers in order, in each the policies that
// select the endpoint and hold for the packet's direction, by Order and PolicyID.Compare,
// and in each of them the rules in order. Allow and Deny end the packet's way for this
// endpoint; Pass goes on with the next tier. What no tier decides meets the endpoint's
// profile: workloads allow, hosts deny.
type Policy struct {
	ID    PolicyID `json:"ID"`
	Tier  string   `json:"Tier"`  // never empty
	Order float64  `json:"Order"` // within the tier; math.Inf(1) when the object has none. A ClusterNetworkPolicy's is its priority
	// SortKey orders policies of equal Order before PolicyID.Compare does. It is set only beside Calico 3.31 or older.
	SortKey string `json:"SortKey,omitempty"`
	// Subject selects the endpoints that the policy holds for.
	Subject Subject `json:"Subject"`
	// ForIngress and ForEgress are the directions it holds for, seen from the endpoint; at
	// least one. Rules of another direction are not looked at. A direction without rules
	// selects the endpoint for the tier's default action and decides nothing itself.
	ForIngress bool   `json:"ForIngress"`
	ForEgress  bool   `json:"ForEgress"`
	Ingress    []Rule `json:"Ingress"`
	Egress     []Rule `json:"Egress"`
	// Untracked (doNotTrack): before connection tracking, for host endpoints that name an interface; what it
	// allows is not tracked. PreDNAT: before addresses of services are translated, ingress of host endpoints only.
	// A packet that either allows skips the host endpoint's other policies of that direction.
	// Neither has an end-of-tier action: what they do not decide goes on.
	Untracked bool `json:"Untracked"`
	PreDNAT   bool `json:"PreDNAT"`
	// ApplyOnForward: also what a host endpoint forwards. Untracked and PreDNAT need it.
	ApplyOnForward bool `json:"ApplyOnForward"`
	// AssumeNeeded (performanceHints AssumeNeededOnEveryNode): chains and sets are
	// programmed before an endpoint needs them.
	AssumeNeeded bool `json:"AssumeNeeded"`
	// Parsed are its selectors by their text, so that none is parsed twice. One that is not there, as after
	// the policy was read from disk, is parsed by whoever needs it.
	Parsed map[string]Selector `json:"-"`
}

// Subject selects the endpoints that a policy holds for. All that it says must match; empty
// selectors select all. A policy with a namespace selects the endpoints with that namespace's label.
type Subject struct {
	Selector               string `json:"Selector"`               // labels of the endpoint
	NamespaceSelector      string `json:"NamespaceSelector"`      // labels of its namespace; a negation also matches host endpoints
	ServiceAccountSelector string `json:"ServiceAccountSelector"` // labels of its service account; the same holds
}

// RuleAction is what a rule does with a packet.
type RuleAction string

// The actions.
const (
	RuleAllow RuleAction = "Allow" // Accept of a ClusterNetworkPolicy
	RuleDeny  RuleAction = "Deny"
	RulePass  RuleAction = "Pass" // the next tier decides
	RuleLog   RuleAction = "Log"  // and goes on with the next rule
)

// Protocol numbers that rules know more of (IANA).
const (
	ProtocolICMP    uint8 = 1
	ProtocolTCP     uint8 = 6
	ProtocolUDP     uint8 = 17
	ProtocolICMPv6  uint8 = 58
	ProtocolSCTP    uint8 = 132
	ProtocolUDPLite uint8 = 136
)

// Rule matches packets; all that it says must match.
type Rule struct {
	Action    RuleAction `json:"Action"`
	IPVersion int        `json:"IPVersion"` // 4 or 6; 0: both
	// Protocol and NotProtocol are IANA numbers; 0: not asked for.
	Protocol    uint8 `json:"Protocol"`
	NotProtocol uint8 `json:"NotProtocol"`
	// ICMP and NotICMP need Protocol ICMP or ICMPv6; nil: not asked for.
	ICMP        *ICMPMatch `json:"ICMP"`
	NotICMP     *ICMPMatch `json:"NotICMP"`
	Source      EntityRule `json:"Source"`
	Destination EntityRule `json:"Destination"`
	// HTTP: the rule looks into requests, which nothing here does. With Allow or Pass it
	// denies all that the rest of it matches; Deny and Log do not look at HTTP.
	HTTP bool `json:"HTTP"`
	// Position is the rule's position in the user's object, from 1. It is set only for Kubernetes policies, whose rules
	// become one Rule for each peer and protocol. Files of earlier releases do not have it.
	Position int `json:"Position,omitempty"`
}

// ICMPMatch matches an ICMP or ICMPv6 message.
type ICMPMatch struct {
	Type int  `json:"Type"` // 0-255
	Code *int `json:"Code"` // 0-255; nil: any
}

// EntityRule matches one end of a packet's way; all that it says must match, and what is
// empty matches all.
type EntityRule struct {
	// Nets: the address is in one of them. NotNets: it is in none. If a list has prefixes, but none of
	// a packet's family, the rule does not match that packet.
	Nets    []netip.Prefix `json:"Nets"`
	NotNets []netip.Prefix `json:"NotNets"`
	// Selector matches addresses of endpoints (workloads and hosts) and network sets by
	// label; NamespaceSelector by the labels of their namespace (global(): those
	// without one; all(): those with one; a negation matches both). In a policy with a namespace any selector, NotSelector
	// too, narrows the match to endpoints and network sets of that namespace unless NamespaceSelector is set
	// (Calico's libcalico-go/lib/backend/syncersv1/updateprocessors/rules.go, GetEntityRuleSelector).
	Selector          string `json:"Selector"`
	NamespaceSelector string `json:"NamespaceSelector"`
	// NotSelector excludes objects from those that the other selectors match. Without other selectors it
	// excludes the addresses of all objects that it matches.
	NotSelector string `json:"NotSelector"`
	// ServiceAccounts and ServiceAccountSelector match pods by the name of their service
	// account (one of these) and by its labels.
	ServiceAccounts        []string `json:"ServiceAccounts"`
	ServiceAccountSelector string   `json:"ServiceAccountSelector"`
	// NodeSelector matches the nodes' own addresses by labels of the Node; only a
	// ClusterNetworkPolicy has it, and nothing else beside it but ports.
	NodeSelector string `json:"NodeSelector"`
	// Service matches the endpoints of a Service: in the destination their address,
	// protocol and port, in the source their address. Stands alone. nil: not asked for.
	Service *ServiceID `json:"Service"`
	// Domains match the addresses to which the source has resolved one of these names. They are results of
	// domain.Parse. Only the destination of an egress rule with the action Allow has them.
	Domains []string `json:"Domains,omitempty"`
	// Ports: the port is one of them. NotPorts: it is none. Numbers need a Protocol with
	// ports: TCP, UDP, SCTP or UDPLite. Without a Protocol a name matches the port of any protocol.
	Ports    []RulePort `json:"Ports"`
	NotPorts []RulePort `json:"NotPorts"`
}

// RulePort is a name, or else a range of numbers with both ends included.
type RulePort struct {
	// Name is a port's name at the endpoints that the EntityRule selects: an address that
	// is none of theirs has no such port.
	Name  string `json:"Name"`
	First int    `json:"First"` // 0-65535; Last is First for one port
	Last  int    `json:"Last"`  // 0-65535; Last is First for one port
}

// ServiceID names a Service; for a policy with a namespace Namespace is filled in.
type ServiceID struct {
	Namespace string `json:"Namespace"`
	Name      string `json:"Name"`
}

// Object is the Service's name as errors have it.
func (id ServiceID) Object() Object {
	return Object{Kind: "Service", Namespace: id.Namespace, Name: id.Name}
}

func (id ServiceID) String() string { return "Service " + id.Namespace + "/" + id.Name }

// Namespace is what policy needs to know of a Namespace.
type Namespace struct {
	Name   string            `json:"Name"`
	Labels map[string]string `json:"Labels"`
}

// ServiceAccount is what policy needs to know of a ServiceAccount.
type ServiceAccount struct {
	Namespace string            `json:"Namespace"`
	Name      string            `json:"Name"`
	Labels    map[string]string `json:"Labels"`
}

// PolicyEndpointKind tells workloads from hosts.
type PolicyEndpointKind uint8

// The kinds of endpoint.
const (
	EndpointWorkload PolicyEndpointKind = iota
	EndpointHost
)

// PolicyEndpointID names an endpoint: a pod, or a HostEndpoint, which has no namespace.
type PolicyEndpointID struct {
	Kind      PolicyEndpointKind `json:"Kind"`
	Namespace string             `json:"Namespace"`
	Name      string             `json:"Name"`
}

// Object is the endpoint's name as errors have it.
func (id PolicyEndpointID) Object() Object {
	if id.Kind == EndpointHost {
		return Object{Kind: "HostEndpoint", Name: id.Name}
	}
	return Object{Kind: "Pod", Namespace: id.Namespace, Name: id.Name}
}

func (id PolicyEndpointID) String() string {
	if id.Kind == EndpointHost {
		return "HostEndpoint " + id.Name
	}
	return "Pod " + id.Namespace + "/" + id.Name
}

// Compare orders endpoints: workloads first, then by namespace and name.
func (id PolicyEndpointID) Compare(o PolicyEndpointID) int {
	return cmp.Or(cmp.Compare(id.Kind, o.Kind), strings.Compare(id.Namespace, o.Namespace), strings.Compare(id.Name, o.Name))
}

// PolicyEndpoint is an endpoint as policy sees it, anywhere in the cluster: what selectors
// can select and, where it is local, what policies hold for. Pods of the host network are
// none, nor are pods that have ended.
type PolicyEndpoint struct {
	ID PolicyEndpointID `json:"id"`
	// Labels are the object's own. What Calico adds (projectcalico.org/namespace,
	// projectcalico.org/orchestrator=k8s, projectcalico.org/serviceaccount of workloads, and the
	// labels of namespace and service account) felix/policy adds.
	Labels         map[string]string `json:"labels,omitempty"`
	ServiceAccount string            `json:"account,omitempty"`   // of a workload; name in its namespace
	Addresses      []netip.Addr      `json:"addresses,omitempty"` // of a host: its expectedIPs
	Ports          []EndpointPort    `json:"ports,omitempty"`
	// Interface is the host's end of the link, there already or to come (or the host's own interface, or
	// AllInterfaces) on this node; empty for endpoints of other nodes.
	Interface string `json:"interface,omitempty"`
	// OtherInterfaces are the further interfaces that have one of a host endpoint's addresses.
	OtherInterfaces []string `json:"otherInterfaces,omitempty"`
	// UID and StaticUID are those of the object of a pod of this node; a runtime knows a static pod by the second.
	// Policies do not use them: they say whether the pod that is attached is this one.
	UID       string `json:"uid,omitempty"`
	StaticUID string `json:"staticUID,omitempty"`
	// Unknown: the pod is attached here and its object was never seen. Nothing passes; no
	// selector selects it.
	Unknown bool `json:"unknown,omitempty"`
	// Standby and Owner are those of an attached pod's Endpoint. Owner is KIND/NAME, and policies do not use it.
	Standby bool   `json:"standby,omitempty"`
	Owner   string `json:"owner,omitempty"`
	// AllowedSources are prefixes that a workload may send from beside its addresses
	// (cni.projectcalico.org/allowedSourcePrefixes).
	AllowedSources []netip.Prefix `json:"sources,omitempty"`
	// Limits of a workload on this node (qos.projectcalico.org/*). A host endpoint has only DSCP. Policies do not use them.
	Limits Limits `json:"limits,omitzero"`
	// Profiles of a host endpoint, in order. They decide what no tier decides; see AllowProfile.
	Profiles []string `json:"profiles,omitempty"`
}

// AllInterfaces is the Interface of a host endpoint for the whole node.
const AllInterfaces = "*"

// Interfaces returns all interfaces of the endpoint on this node.
func (e *PolicyEndpoint) Interfaces() []string {
	if e.Interface == "" {
		return nil
	}
	return append([]string{e.Interface}, e.OtherInterfaces...)
}

// EndpointPort is a named port of an endpoint.
type EndpointPort struct {
	Name     string `json:"Name"`
	Protocol uint8  `json:"Protocol"`
	Port     uint16 `json:"Port"`
}

// NetworkSet is a NetworkSet or, without a namespace, a GlobalNetworkSet.
type NetworkSet struct {
	ID     NetworkSetID      `json:"ID"`
	Labels map[string]string `json:"Labels"` // felix/policy adds projectcalico.org/namespace and the namespace's labels
	Nets   []netip.Prefix    `json:"Nets"`   // in any order; may overlap
	// Domains are as in EntityRule (allowedEgressDomains). They count only for the destination of an egress rule with
	// the action Allow, and not in an untracked policy.
	Domains []string `json:"Domains,omitempty"`
}

// NetworkSetID names a NetworkSet; a GlobalNetworkSet has no namespace.
type NetworkSetID struct {
	Namespace string `json:"Namespace"`
	Name      string `json:"Name"`
}

// Object is the network set's name as errors have it.
func (id NetworkSetID) Object() Object {
	if id.Namespace == "" {
		return Object{Kind: "GlobalNetworkSet", Name: id.Name}
	}
	return Object{Kind: "NetworkSet", Namespace: id.Namespace, Name: id.Name}
}

func (id NetworkSetID) String() string {
	if id.Namespace == "" {
		return "GlobalNetworkSet " + id.Name
	}
	return "NetworkSet " + id.Namespace + "/" + id.Name
}

// PolicyNode is a Node as NodeSelector sees it.
type PolicyNode struct {
	Name   string            `json:"Name"`
	Labels map[string]string `json:"Labels"`
	// Addresses are Node.Addresses and Node.OtherIPs: a ClusterNetworkPolicy means every address of the Node's status.
	Addresses []netip.Addr `json:"Addresses"`
}

// ServiceEndpoints are the endpoints of a Service, of all its EndpointSlices.
type ServiceEndpoints struct {
	ID        ServiceID         `json:"ID"`
	Endpoints []ServiceEndpoint `json:"Endpoints"`
}

// ServiceEndpoint is one address and port behind a Service; Port 0 stands for an endpoint
// of a Service without ports, which matches as a source only.
type ServiceEndpoint struct {
	Addr     netip.Addr `json:"Addr"`
	Protocol uint8      `json:"Protocol"`
	Port     uint16     `json:"Port"`
}

// HostPolicy is what FelixConfiguration says of policy on every node.
type HostPolicy struct {
	// FailsafeIn and FailsafeOut always pass host endpoints (failsafeInboundHostPorts,
	// failsafeOutboundHostPorts), defaulted.
	FailsafeIn  []FailsafePort `json:"FailsafeIn"`
	FailsafeOut []FailsafePort `json:"FailsafeOut"`
	// EndpointToHost (defaultEndpointToHostAction) is what happens to packets of a pod to its own node
	// after its egress policy allowed them: Drop ends them, Accept accepts them, Return leaves them
	// to the host endpoints' policies and the host's own rules.
	EndpointToHost EndpointToHostAction `json:"EndpointToHost"`
	// LogLimit is how often a Log rule logs at most (logActionRateLimit), as in "10/second", and LogBurst how many
	// packets it logs before that holds, at least 1. Empty: it logs each packet.
	LogLimit string `json:"LogLimit"`
	LogBurst int    `json:"LogBurst"`
	// KeepInvalid (disableConntrackInvalidCheck) leaves INVALID packets to the policies of host endpoints.
	KeepInvalid bool `json:"KeepInvalid,omitempty"`
	// PodTunnels are the encapsulated packets that pods must not send.
	PodTunnels PodTunnels `json:"PodTunnels,omitzero"`
	// ExemptMark is a bit of the packet mark. The host's own packets with it pass host endpoints as on a failsafe port.
	ExemptMark uint32 `json:"-"`
}

// PodTunnels selects the tunnels that are closed to pods, which could bypass egress policy with them. The zero value
// closes none.
type PodTunnels struct {
	IPIP      bool   `json:"IPIP"`
	VXLANPort uint16 `json:"VXLANPort"`
}

// ProtocolIPIP is the protocol number of IPv4 in IP.
const ProtocolIPIP uint8 = 4

// Closes reports whether a pod must not open a connection with this protocol and destination port.
func (t PodTunnels) Closes(protocol uint8, port uint16) bool {
	return t.IPIP && protocol == ProtocolIPIP || t.VXLANPort != 0 && protocol == ProtocolUDP && port == t.VXLANPort
}

// FailsafePort is a port that host endpoints never close.
type FailsafePort struct {
	Protocol uint8        `json:"Protocol"`
	Port     uint16       `json:"Port"`
	Net      netip.Prefix `json:"Net"` // the remote network; the zero Prefix matches all
}

// EndpointToHostAction is a value of defaultEndpointToHostAction.
type EndpointToHostAction string

// The values.
const (
	EndpointToHostDrop   EndpointToHostAction = "Drop"
	EndpointToHostAccept EndpointToHostAction = "Accept"
	EndpointToHostReturn EndpointToHostAction = "Return"
)
