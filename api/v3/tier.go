package v3

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Tier is a group of policies. Tiers are evaluated in order. If a tier has policies for an endpoint and none of them
// allows, denies or passes a packet, the tier's default action applies.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Order",type=integer,JSONPath=`.spec.order`
// +kubebuilder:printcolumn:name="DefaultAction",type=string,JSONPath=`.spec.defaultAction`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=='Ready')].reason`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')",message="metadata.name of a tier must be up to 63 lower case letters, digits and '-', without dots"
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'default' || !has(self.spec) || !has(self.spec.order) || self.spec.order == 1000000.0",message="spec.order of the tier default must be 1000000"
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'kube-admin' || has(self.spec) && has(self.spec.order) && self.spec.order == 1000.0",message="spec.order of the tier for admin policies must be 1000"
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'kube-baseline' || has(self.spec) && has(self.spec.order) && self.spec.order == 10000000.0",message="spec.order of the tier for baseline policies must be 10000000"
type Tier struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   TierSpec    `json:"spec,omitempty"`
	Status *TierStatus `json:"status,omitempty"`
}

// TierList is a list of Tiers.
//
// +kubebuilder:object:root=true
type TierList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Tier `json:"items"`
}

// The order of the tier that policies without a tier are in.
const (
	DefaultTier      = "default"
	DefaultTierOrder = 1000000
)

// TierAction is the action at the end of a tier.
// +kubebuilder:validation:Enum=Pass;Deny
type TierAction string

// The values of a tier's .spec.defaultAction.
const (
	TierPass TierAction = "Pass"
	TierDeny TierAction = "Deny"
)

// TierSpec is the desired state of a Tier.
type TierSpec struct {
	// Order of the tier, lowest first. The default is 1000000, as for the tier default. Ties are broken by name.
	Order *float64 `json:"order,omitempty"`
	// DefaultAction applies to a packet if the tier has policies for the endpoint and none of them allows, denies or
	// passes it.
	// +kubebuilder:default=Deny
	DefaultAction *TierAction `json:"defaultAction,omitempty"`
}

// TierStatus is the observed state of a Tier.
type TierStatus struct {
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
