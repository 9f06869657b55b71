package v3

import "k8s.io/apimachinery/pkg/util/intstr"

// Action is what a rule does with a packet.
//
// +kubebuilder:validation:Enum=Allow;Deny;Log;Pass
type Action string

// The values of a rule's .action. Pass goes on with the next tier.
const (
	Allow Action = "Allow"
	Deny  Action = "Deny"
	Log   Action = "Log"
	Pass  Action = "Pass"
)

// PolicyType is a direction, seen from the endpoint that a policy selects.
//
// +kubebuilder:validation:Enum=Ingress;Egress
type PolicyType string

// The values of a policy's .spec.types.
const (
	PolicyTypeIngress PolicyType = "Ingress"
	PolicyTypeEgress  PolicyType = "Egress"
)

// PolicyPerformanceHint changes how a policy is programmed, but not its effect.
// +kubebuilder:validation:Enum=AssumeNeededOnEveryNode
type PolicyPerformanceHint string

// PerfHintAssumeNeededOnEveryNode has a policy programmed before an endpoint needs it.
const PerfHintAssumeNeededOnEveryNode PolicyPerformanceHint = "AssumeNeededOnEveryNode"

// Port is a number, a range "80:90", or the name of a port of the endpoint.
//
// +kubebuilder:validation:XIntOrString
// +kubebuilder:validation:Type=""
// +kubebuilder:validation:Pattern=`^(0*[0-9]{1,5}(:0*[0-9]{1,5})?|[a-zA-Z0-9_.-]{1,128})$`
type Port struct {
	intstr.IntOrString `json:",inline"`
}

// Protocol is a name (TCP, UDP, ICMP, ICMPv6, SCTP, UDPLite, in any case) or a number.
//
// +kubebuilder:validation:XIntOrString
// +kubebuilder:validation:Type=""
// +kubebuilder:validation:Pattern=`^((?i)(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)|0*[0-9]{1,3})?$`
type Protocol struct {
	intstr.IntOrString `json:",inline"`
}

// Rule applies an action to the packets that meet all of its conditions.
// +kubebuilder:validation:XValidation:rule="!(has(self.source) && (has(self.source.ports) && size(self.source.ports) > 0 || has(self.source.notPorts) && size(self.source.notPorts) > 0) || has(self.destination) && (has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)) || !has(self.protocol) || self.protocol in [6, 17, 132, 136] || type(self.protocol) == string && !(self.protocol in [\"\", 'ICMP', 'icmp', 'ICMPv6', 'icmpv6', 'ICMPV6'])",message="ports and notPorts need a protocol that has ports: TCP, UDP or SCTP"
// +kubebuilder:validation:XValidation:rule="!has(self.icmp) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in [\"\", 'TCP', 'tcp', 'UDP', 'udp', 'SCTP', 'sctp', 'UDPLite', 'udplite', 'UDPLITE']))",message="icmp needs protocol ICMP or ICMPv6"
// +kubebuilder:validation:XValidation:rule="!has(self.notICMP) || !has(self.notICMP.type) || has(self.protocol) && (self.protocol in [1, 58] || type(self.protocol) == string && !(self.protocol in [\"\", 'TCP', 'tcp', 'UDP', 'udp', 'SCTP', 'sctp', 'UDPLite', 'udplite', 'UDPLITE']))",message="notICMP needs protocol ICMP or ICMPv6"
// +kubebuilder:validation:XValidation:rule="!has(self.ipVersion) || self.ipVersion == 4 || !(has(self.protocol) && self.protocol in ['ICMP', 'icmp'] || has(self.notProtocol) && self.notProtocol in ['ICMP', 'icmp'])",message="ipVersion must be 4 with protocol ICMP; use ICMPv6 for IPv6"
// +kubebuilder:validation:XValidation:rule="!has(self.ipVersion) || self.ipVersion == 6 || !(has(self.protocol) && self.protocol in ['ICMPv6', 'icmpv6', 'ICMPV6'] || has(self.notProtocol) && self.notProtocol in ['ICMPv6', 'icmpv6', 'ICMPV6'])",message="ipVersion must be 6 with protocol ICMPv6; use ICMP for IPv4"
// +kubebuilder:validation:XValidation:rule="!has(self.http) || !has(self.protocol) || self.protocol in ['TCP', 'tcp']",message="http needs protocol TCP"
// +kubebuilder:validation:XValidation:rule="!has(self.http) || self.action == 'Allow'",message="http is allowed only in rules with action Allow"
// +kubebuilder:validation:XValidation:rule="!has(self.destination) || !has(self.destination.services) || !(has(self.destination.ports) && size(self.destination.ports) > 0 || has(self.destination.notPorts) && size(self.destination.notPorts) > 0)",message="destination.services has the ports of the service; remove destination.ports and destination.notPorts"
// +kubebuilder:validation:XValidation:rule="!((has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains(':') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains(':') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains(':') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains(':')) && (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains(':') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains(':') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains(':') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains(':') && isCIDR(self.destination.notNets[0])))",message="nets and notNets must be of one family; write a rule for IPv4 and one for IPv6"
// +kubebuilder:validation:XValidation:rule="!has(self.ipVersion) || !(self.ipVersion == 6 ? (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && !self.source.nets[0].contains(':') || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && !self.source.notNets[0].contains(':') || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && !self.destination.nets[0].contains(':') || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && !self.destination.notNets[0].contains(':')) : (has(self.source) && has(self.source.nets) && size(self.source.nets) > 0 && self.source.nets[0].contains(':') && isCIDR(self.source.nets[0]) || has(self.source) && has(self.source.notNets) && size(self.source.notNets) > 0 && self.source.notNets[0].contains(':') && isCIDR(self.source.notNets[0]) || has(self.destination) && has(self.destination.nets) && size(self.destination.nets) > 0 && self.destination.nets[0].contains(':') && isCIDR(self.destination.nets[0]) || has(self.destination) && has(self.destination.notNets) && size(self.destination.notNets) > 0 && self.destination.notNets[0].contains(':') && isCIDR(self.destination.notNets[0])))",message="nets and notNets must match ipVersion"
// +kubebuilder:validation:XValidation:rule="!has(self.source) || !has(self.source.domains)",message="source.domains is set; DNS names are allowed only in the destination of an egress rule"
// +kubebuilder:validation:XValidation:rule="!has(self.destination) || !has(self.destination.domains) || self.action == 'Allow'",message="destination.domains needs another action; use Allow, and deny other traffic in a later rule"
type Rule struct {
	Action Action `json:"action"`
	// IPVersion restricts the rule to one family; 4 or 6.
	//
	// +kubebuilder:validation:Enum=4;6
	IPVersion *int `json:"ipVersion,omitempty"`
	// Protocol of the packet. Port numbers need a protocol that has ports. Named ports need none.
	Protocol *Protocol `json:"protocol,omitempty"`
	// NotProtocol is a protocol that the packet must not have.
	NotProtocol *Protocol `json:"notProtocol,omitempty"`
	// ICMP matches type and code; needs protocol ICMP or ICMPv6.
	ICMP *ICMPFields `json:"icmp,omitempty"`
	// NotICMP is a type and code that the packet must not have; needs protocol ICMP or ICMPv6.
	NotICMP *ICMPFields `json:"notICMP,omitempty"`
	// Source matches the source of the packet.
	Source EntityRule `json:"source,omitempty"`
	// Destination matches the destination of the packet.
	Destination EntityRule `json:"destination,omitempty"`
	// HTTP matches HTTP requests. It needs a proxy that inspects them.
	HTTP *HTTPMatch `json:"http,omitempty"`
	// Metadata holds annotations of the rule.
	Metadata *RuleMetadata `json:"metadata,omitempty"`
}

// ICMPFields match an ICMP message. A code needs its type.
//
// +kubebuilder:validation:XValidation:rule="!has(self.code) || has(self.type)",message="code is set without type; add the type"
type ICMPFields struct {
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=254
	Type *int `json:"type,omitempty"`
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	Code *int `json:"code,omitempty"`
}

// EntityRule matches the source or the destination of a packet. All conditions that are set must match.
// +kubebuilder:validation:XValidation:rule="!has(self.services) || !(has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.nets) && size(self.nets) > 0 || has(self.notNets) && size(self.notNets) > 0)",message="services cannot be combined with selector, notSelector, namespaceSelector, serviceAccounts, nets or notNets; remove one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.services) || has(self.services.name) && size(self.services.name) > 0",message="services.name is missing; must be the name of a Service"
// +kubebuilder:validation:XValidation:rule="!has(self.selector) || self.selector != 'global()'",message="selector contains global(), which is allowed only in namespaceSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.domains) || !(has(self.nets) && size(self.nets) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.notSelector) && size(self.notSelector) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.serviceAccounts) || has(self.services))",message="domains cannot be combined with nets, selectors, service accounts or services; use a separate rule"
type EntityRule struct {
	// Nets are networks; the address must be in one of them.
	//
	// +kubebuilder:validation:items:MaxLength=49
	// +listType=set
	Nets []string `json:"nets,omitempty"`
	// NotNets are networks that the address must not be in.
	//
	// +kubebuilder:validation:items:MaxLength=49
	// +listType=atomic
	NotNets []string `json:"notNets,omitempty"`
	// Selector selects endpoints and network sets by label. In a NetworkPolicy it is limited to the policy's namespace,
	// unless NamespaceSelector is set.
	Selector string `json:"selector,omitempty"`
	// NotSelector selects endpoints that do not match.
	NotSelector string `json:"notSelector,omitempty"`
	// NamespaceSelector selects the namespaces of the endpoints. "global()" selects endpoints without a namespace.
	NamespaceSelector string `json:"namespaceSelector,omitempty"`
	// Ports; the packet must have one of them.
	//
	// +listType=atomic
	Ports []Port `json:"ports,omitempty"`
	// NotPorts are ports that the packet must not have.
	//
	// +listType=atomic
	NotPorts []Port `json:"notPorts,omitempty"`
	// ServiceAccounts matches pods by their service account.
	ServiceAccounts *ServiceAccountMatch `json:"serviceAccounts,omitempty"`
	// Services is a Service whose endpoints match.
	Services *ServiceMatch `json:"services,omitempty"`
	// Domains are DNS names, such as api.example.org or *.example.org. The source must have resolved one of them to the
	// address. They are allowed only in the destination of an egress rule with the action Allow.
	//
	// +optional
	// +nullable
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:XValidation:rule="size(self) > 0",message="list a name or remove the rule"
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	Domains Domains `json:"domains,omitzero"`
}

// ServiceMatch names a Service.
type ServiceMatch struct {
	Name string `json:"name,omitempty"`
	// Namespace of the Service; default that of the policy.
	Namespace string `json:"namespace,omitempty"`
}

// ServiceAccountMatch matches service accounts by name and by label.
type ServiceAccountMatch struct {
	// +listType=set
	Names    []string `json:"names,omitempty"`
	Selector string   `json:"selector,omitempty"`
}

// HTTPMatch matches requests: one of the methods and one of the paths.
type HTTPMatch struct {
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	Methods []string `json:"methods,omitempty"`
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	Paths []HTTPPath `json:"paths,omitempty"`
}

// HTTPPath is a path or a prefix of paths.
//
// +kubebuilder:validation:XValidation:rule="(has(self.exact) && size(self.exact) > 0) != (has(self.prefix) && size(self.prefix) > 0)",message="exactly one of exact and prefix must be set"
type HTTPPath struct {
	// +kubebuilder:validation:MaxLength=1024
	Exact string `json:"exact,omitempty"`
	// +kubebuilder:validation:MaxLength=1024
	Prefix string `json:"prefix,omitempty"`
}

// RuleMetadata holds annotations of a rule.
type RuleMetadata struct {
	Annotations map[string]string `json:"annotations,omitempty"`
}
