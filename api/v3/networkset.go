package v3

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// NetworkSet is a labelled set of networks that policies can select. It belongs to a namespace.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Namespaced
type NetworkSet struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec NetworkSetSpec `json:"spec,omitempty"`
}

// NetworkSetList is a list of NetworkSets.
//
// +kubebuilder:object:root=true
type NetworkSetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []NetworkSet `json:"items"`
}

// NetworkSetSpec is the desired state of a NetworkSet.
type NetworkSetSpec struct {
	// Nets are networks and single addresses.
	//
	// +listType=set
	Nets []string `json:"nets,omitempty"`
	// AllowedEgressDomains are DNS names, such as api.example.org or *.example.org. They count only where the
	// destination of an egress rule with the action Allow selects the set.
	//
	// +kubebuilder:validation:MaxItems=10000
	// +listType=atomic
	AllowedEgressDomains []string `json:"allowedEgressDomains,omitempty"`
}

// GlobalNetworkSet is a labelled set of networks that policies can select. It belongs to no namespace.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=gns
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type GlobalNetworkSet struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec GlobalNetworkSetSpec `json:"spec,omitempty"`
}

// GlobalNetworkSetList is a list of GlobalNetworkSets.
//
// +kubebuilder:object:root=true
type GlobalNetworkSetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []GlobalNetworkSet `json:"items"`
}

// GlobalNetworkSetSpec is the desired state of a GlobalNetworkSet.
type GlobalNetworkSetSpec struct {
	// Nets are networks and single addresses.
	//
	// +listType=set
	Nets []string `json:"nets,omitempty"`
	// AllowedEgressDomains are DNS names, such as api.example.org or *.example.org. They count only where the
	// destination of an egress rule with the action Allow selects the set.
	//
	// +kubebuilder:validation:MaxItems=10000
	// +listType=atomic
	AllowedEgressDomains []string `json:"allowedEgressDomains,omitempty"`
}
