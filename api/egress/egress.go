// Package egress has the Go types of the kind EgressGateway, in Causeway's own API group. Its markers make the CRD.
//
// +kubebuilder:object:generate=true
// +groupName=causeway-net.github.io
// +versionName=v1
package egress

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Kind and Resource are the names of EgressGateway in the API.
const (
	Kind     = "EgressGateway"
	Resource = "egressgateways"
)

// SchemeGroupVersion is the API group and version of this package.
var SchemeGroupVersion = schema.GroupVersion{Group: "causeway-net.github.io", Version: "v1"}

// AddToScheme registers the types of this package.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(SchemeGroupVersion, &EgressGateway{}, &EgressGatewayList{})
	metav1.AddToGroupVersion(s, SchemeGroupVersion)
	return nil
}

// EgressGateway defines egress addresses and the nodes that may hold them. It has no pods.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
type EgressGateway struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +required
	Spec   Spec   `json:"spec"`
	Status Status `json:"status,omitzero"`
}

// EgressGatewayList is a list of EgressGateways.
//
// +kubebuilder:object:root=true
type EgressGatewayList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []EgressGateway `json:"items"`
}

// Spec is the desired state of an EgressGateway.
// +kubebuilder:validation:XValidation:rule="!has(self.replicas) || !has(self.addresses) || (self.addresses.filter(a, a.contains(':')).size() <= self.replicas && self.addresses.filter(a, !a.contains(':')).size() <= self.replicas)",message="replicas is less than the number of addresses of one family; raise or remove it",fieldPath=".replicas"
// +kubebuilder:validation:XValidation:rule="!has(self.externalNetworks) || self.externalNetworks.size() == 0",message="Causeway has no external networks and uses the main routing table of the nodes; remove the field",fieldPath=".externalNetworks"
// +kubebuilder:validation:XValidation:rule="!has(self.aws)",message="Causeway advertises egress addresses by BGP and has no AWS integration; remove the field",fieldPath=".aws"
type Spec struct {
	// IPPools are the pools of the addresses. The gateway has each IP family that they have.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=10
	IPPools []Pool `json:"ipPools"`
	// Replicas is the number of addresses of each family, including those in addresses. The default is 1.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=64
	Replicas *int32 `json:"replicas,omitempty"`
	// Addresses requests fixed addresses of the pools.
	// +listType=set
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MaxLength=45
	// +kubebuilder:validation:items:XValidation:rule="isIP(self)",message="must be an IP address without a prefix length"
	Addresses []string `json:"addresses,omitempty"`
	// NodesPerAddress is the number of nodes that advertise each address. The default is 2.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4
	NodesPerAddress *int32 `json:"nodesPerAddress,omitempty"`
	// ClientNamespaceSelector is a Calico selector for the namespaces whose pods may use the addresses. The default is all.
	// +kubebuilder:validation:MaxLength=1024
	ClientNamespaceSelector string `json:"clientNamespaceSelector,omitempty"`
	// Template has the gateway's labels and selects its nodes.
	Template Template `json:"template,omitzero"`

	// ExternalNetworks is a field of Calico Enterprise. It is rejected.
	// +listType=atomic
	ExternalNetworks []string `json:"externalNetworks,omitempty"`
	// AWS is a field of Calico Enterprise. It is rejected.
	AWS *runtime.RawExtension `json:"aws,omitempty"`
	// EgressGatewayFailureDetection has no effect. BGP and BFD detect a failed node.
	EgressGatewayFailureDetection *runtime.RawExtension `json:"egressGatewayFailureDetection,omitempty"`
	// LogSeverity has no effect.
	LogSeverity string `json:"logSeverity,omitempty"`
}

// Pool names an IPPool by name or by CIDR.
// +kubebuilder:validation:XValidation:rule="has(self.name) || has(self.cidr)",message="set name or cidr"
type Pool struct {
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="isCIDR(self)",message="must be the CIDR of an IPPool"
	CIDR string `json:"cidr,omitempty"`
}

// Template has the fields of Calico Enterprise's pod template that have a meaning without pods.
type Template struct {
	Metadata Metadata  `json:"metadata,omitzero"`
	Spec     Placement `json:"spec,omitzero"`
}

// Metadata has the labels that clients select.
type Metadata struct {
	// Labels default to projectcalico.org/egw with the gateway's name.
	Labels map[string]string `json:"labels,omitempty"`
}

// Placement selects the nodes that may hold the addresses. The default is all nodes.
type Placement struct {
	// NodeSelector has labels that a node must have.
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// Affinity restricts and orders the nodes.
	Affinity *Affinity `json:"affinity,omitempty"`
	// TopologySpreadConstraints name node labels. The holders of one address get different values where possible.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`

	// Tolerations have no effect. Taints do not exclude a node.
	// +listType=atomic
	Tolerations []runtime.RawExtension `json:"tolerations,omitempty"`
	// Containers have no effect.
	// +listType=atomic
	Containers []runtime.RawExtension `json:"containers,omitempty"`
	// InitContainers have no effect.
	// +listType=atomic
	InitContainers []runtime.RawExtension `json:"initContainers,omitempty"`
	// PriorityClassName has no effect.
	PriorityClassName string `json:"priorityClassName,omitempty"`
	// TerminationGracePeriodSeconds has no effect.
	TerminationGracePeriodSeconds *int64 `json:"terminationGracePeriodSeconds,omitempty"`
}

// Affinity is the part of a pod's affinity that concerns nodes.
type Affinity struct {
	// NodeAffinity has required terms, which restrict the nodes, and preferred terms, which order them.
	NodeAffinity *corev1.NodeAffinity `json:"nodeAffinity,omitempty"`
	// PodAffinity has no effect.
	PodAffinity *runtime.RawExtension `json:"podAffinity,omitempty"`
	// PodAntiAffinity has no effect. The holders of one address are always different nodes.
	PodAntiAffinity *runtime.RawExtension `json:"podAntiAffinity,omitempty"`
}

// Status is written by Causeway's controller.
type Status struct {
	// Addresses are the allocated addresses, sorted.
	// +listType=atomic
	Addresses []Address `json:"addresses,omitempty"`
	// ClientNamespaceSelector is the last valid value of that field of the spec. It applies while the spec has an invalid one.
	// +kubebuilder:validation:MaxLength=1024
	ClientNamespaceSelector *string `json:"clientNamespaceSelector,omitempty"`
	// Conditions has the condition Ready.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Address is an allocated address and its holders.
type Address struct {
	Address string `json:"address"`
	// Nodes advertise the address, the preferred one first. The fabric selects the active one.
	// +listType=atomic
	Nodes []string `json:"nodes,omitempty"`
}
