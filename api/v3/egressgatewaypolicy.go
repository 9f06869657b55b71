package v3

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// EgressGatewayPolicy selects egress gateways by destination. This kind exists in Calico Enterprise, but not in Calico.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
type EgressGatewayPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +required
	Spec EgressGatewayPolicySpec `json:"spec"`
}

// EgressGatewayPolicyList is a list of EgressGatewayPolicies.
//
// +kubebuilder:object:root=true
type EgressGatewayPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []EgressGatewayPolicy `json:"items"`
}

// EgressGatewayPolicySpec is the desired state of an EgressGatewayPolicy.
type EgressGatewayPolicySpec struct {
	// Rules have distinct destinations. The longest prefix applies, whatever the order.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:XValidation:rule="self.exists(r, has(r.gateway) || has(r.destination))",message="at least one rule needs a gateway or a destination"
	// +kubebuilder:validation:XValidation:rule="self.filter(r, !has(r.destination) || !has(r.destination.cidr)).size() <= 1",message="only one rule can be without a destination"
	Rules []EgressGatewayRule `json:"rules"`
}

// EgressGatewayRule selects the gateways for one destination.
type EgressGatewayRule struct {
	// Description is a comment.
	Description string `json:"description,omitempty"`
	// Destination is the range that the rule applies to. The default is every address of both families.
	Destination *EgressGatewayDestination `json:"destination,omitempty"`
	// Gateway selects the gateways. Without it the destination is routed as usual.
	Gateway *EgressGatewaySelection `json:"gateway,omitempty"`
	// GatewayPreference PreferNodeLocal prefers an address whose first holder is the pod's node.
	// +kubebuilder:validation:Enum=None;PreferNodeLocal
	GatewayPreference string `json:"gatewayPreference,omitempty"`
}

// EgressGatewayDestination is the destination of a rule.
type EgressGatewayDestination struct {
	// CIDR is a range or a single address.
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self == '' || isCIDR(self) || isIP(self)",message="must be a CIDR or an IP address"
	CIDR string `json:"cidr,omitempty"`
}

// EgressGatewaySelection selects EgressGateways by the labels of their templates.
type EgressGatewaySelection struct {
	// NamespaceSelector selects the namespaces of the gateways.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	NamespaceSelector string `json:"namespaceSelector"`
	// Selector selects the gateways.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Selector string `json:"selector"`
	// MaxNextHops limits the addresses that one pod uses. A pod always uses one.
	// +kubebuilder:validation:Minimum=0
	MaxNextHops int `json:"maxNextHops,omitempty"`
}
