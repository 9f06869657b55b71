package v3

import (
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// PolicyFields are the fields that all policies share. Staged policies have the same validation rules.
// +kubebuilder:validation:XValidation:rule="!has(self.egress) || self.egress.all(r, !has(r.source) || !has(r.source.services))",message="egress: source.services is set; an egress rule can name services in its destination only"
// +kubebuilder:validation:XValidation:rule="!has(self.ingress) || self.ingress.all(r, !has(r.destination) || !has(r.destination.services))",message="ingress: destination.services is set; an ingress rule can name services in its source only"
// +kubebuilder:validation:XValidation:rule="!has(self.egress) || self.egress.all(r, !has(r.http))",message="egress: http is set; it is allowed only in ingress rules"
// +kubebuilder:validation:XValidation:rule="!has(self.selector) || !self.selector.contains('global()')",message="selector contains global(), which is allowed only in a rule's namespaceSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.serviceAccountSelector) || !self.serviceAccountSelector.contains('global()')",message="serviceAccountSelector contains global(), which is allowed only in a rule's namespaceSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.ingress) || self.ingress.all(r, !has(r.destination) || !has(r.destination.domains))",message="ingress: destination.domains is set; DNS names are allowed only in the destination of an egress rule"
type PolicyFields struct {
	// Tier that the policy belongs to.
	//
	// +kubebuilder:default=default
	Tier string `json:"tier,omitempty"`
	// Order within the tier, lowest first. A policy without an order comes last. Ties are broken by name.
	Order *float64 `json:"order,omitempty"`
	// Ingress rules, evaluated in order. If no policy of the tier allows, denies or passes a packet, the tier's default
	// action applies.
	// +kubebuilder:validation:MaxItems=20000
	// +listType=atomic
	Ingress []Rule `json:"ingress,omitempty"`
	// Egress rules, evaluated in order. If no policy of the tier allows, denies or passes a packet, the tier's default
	// action applies.
	// +kubebuilder:validation:MaxItems=20000
	// +listType=atomic
	Egress []Rule `json:"egress,omitempty"`
	// Selector selects the endpoints that the policy applies to; default all.
	Selector string `json:"selector,omitempty"`
	// Types are the directions that the policy applies to. The default is the directions that have rules, or Ingress if
	// there are no rules.
	// +kubebuilder:validation:MaxItems=2
	// +listType=set
	Types []PolicyType `json:"types,omitempty"`
	// ServiceAccountSelector selects pods by the labels of their service accounts.
	ServiceAccountSelector string `json:"serviceAccountSelector,omitempty"`
	// PerformanceHints change how the policy is programmed, but not its effect.
	// +listType=set
	PerformanceHints []PolicyPerformanceHint `json:"performanceHints,omitempty"`
}

// NetworkPolicy is a policy for the pods of one namespace.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Namespaced,shortName={cnp,caliconetworkpolicy}
// +kubebuilder:selectablefield:JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Tier",type=string,JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Order",type=number,JSONPath=`.spec.order`
type NetworkPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec NetworkPolicySpec `json:"spec,omitempty"`
}

// NetworkPolicyList is a list of NetworkPolicies.
//
// +kubebuilder:object:root=true
type NetworkPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []NetworkPolicy `json:"items"`
}

// NetworkPolicySpec is the desired state of a NetworkPolicy.
type NetworkPolicySpec struct {
	PolicyFields `json:",inline"`
}

// GlobalNetworkPolicy is a policy for pods of any namespace and for hosts.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName={gnp,cgnp}
// +kubebuilder:selectablefield:JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Tier",type=string,JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Order",type=number,JSONPath=`.spec.order`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type GlobalNetworkPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec GlobalNetworkPolicySpec `json:"spec,omitempty"`
}

// GlobalNetworkPolicyList is a list of GlobalNetworkPolicies.
//
// +kubebuilder:object:root=true
type GlobalNetworkPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []GlobalNetworkPolicy `json:"items"`
}

// GlobalNetworkPolicySpec is the desired state of a GlobalNetworkPolicy.
//
// +kubebuilder:validation:XValidation:rule="!(has(self.doNotTrack) && self.doNotTrack && has(self.preDNAT) && self.preDNAT)",message="doNotTrack and preDNAT are both true; one of them must be false"
// +kubebuilder:validation:XValidation:rule="!(has(self.doNotTrack) && self.doNotTrack || has(self.preDNAT) && self.preDNAT) || has(self.applyOnForward) && self.applyOnForward",message="applyOnForward must be true with doNotTrack or preDNAT"
// +kubebuilder:validation:XValidation:rule="!(has(self.preDNAT) && self.preDNAT) || !(has(self.egress) && size(self.egress) > 0)",message="egress has rules, but a preDNAT policy applies only to ingress"
// +kubebuilder:validation:XValidation:rule="!(has(self.preDNAT) && self.preDNAT) || !has(self.types) || !('Egress' in self.types)",message="types contains Egress, but a preDNAT policy applies only to ingress"
// +kubebuilder:validation:XValidation:rule="!has(self.ingress) || self.ingress.all(r, !has(r.source) || !has(r.source.services) || has(r.source.services.__namespace__) && size(r.source.services.__namespace__) > 0)",message="ingress: source.services.namespace is missing; a policy without a namespace must name that of the Service"
// +kubebuilder:validation:XValidation:rule="!has(self.egress) || self.egress.all(r, !has(r.destination) || !has(r.destination.services) || has(r.destination.services.__namespace__) && size(r.destination.services.__namespace__) > 0)",message="egress: destination.services.namespace is missing; a policy without a namespace must name that of the Service"
// +kubebuilder:validation:XValidation:rule="!has(self.namespaceSelector) || !self.namespaceSelector.contains('global()')",message="namespaceSelector contains global(), which is allowed only in a rule's namespaceSelector"
// +kubebuilder:validation:XValidation:rule="!(has(self.doNotTrack) && self.doNotTrack) || !has(self.egress) || self.egress.all(r, !has(r.destination) || !has(r.destination.domains))",message="egress: destination.domains needs connection tracking; move the rule to a policy without doNotTrack"
type GlobalNetworkPolicySpec struct {
	PolicyFields `json:",inline"`
	// DoNotTrack applies the policy before connection tracking. Packets that it allows are not tracked.
	DoNotTrack bool `json:"doNotTrack,omitempty"`
	// PreDNAT applies the policy before Service addresses are translated (DNAT).
	PreDNAT bool `json:"preDNAT,omitempty"`
	// ApplyOnForward also applies the policy to packets that a host endpoint forwards.
	ApplyOnForward bool `json:"applyOnForward,omitempty"`
	// NamespaceSelector selects the namespaces of the pods that the policy applies to.
	NamespaceSelector string `json:"namespaceSelector,omitempty"`
}

// StagedAction is the change that a staged policy previews.
// +kubebuilder:validation:Enum=Set;Delete;Learn;Ignore;""
type StagedAction string

// The values of a staged policy's .spec.stagedAction.
const (
	StagedActionSet    StagedAction = "Set"
	StagedActionDelete StagedAction = "Delete"
	StagedActionLearn  StagedAction = "Learn"
	StagedActionIgnore StagedAction = "Ignore"
)

// StagedNetworkPolicy is a NetworkPolicy that is evaluated but not enforced.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Namespaced,shortName={scnp,snp}
// +kubebuilder:selectablefield:JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Tier",type=string,JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Order",type=number,JSONPath=`.spec.order`
type StagedNetworkPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec StagedNetworkPolicySpec `json:"spec,omitempty"`
}

// StagedNetworkPolicyList is a list of StagedNetworkPolicies.
//
// +kubebuilder:object:root=true
type StagedNetworkPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []StagedNetworkPolicy `json:"items"`
}

// StagedNetworkPolicySpec is the desired state of a StagedNetworkPolicy.
//
// +kubebuilder:validation:XValidation:rule="!has(self.stagedAction) || self.stagedAction != 'Delete' || !(has(self.order) || has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.serviceAccountSelector) && size(self.serviceAccountSelector) > 0 || has(self.performanceHints) && size(self.performanceHints) > 0)",message="stagedAction is Delete; no other field except tier and types can be set"
type StagedNetworkPolicySpec struct {
	// StagedAction is the previewed change to the policy of this name.
	//
	// +kubebuilder:default=Set
	StagedAction      StagedAction `json:"stagedAction,omitempty"`
	NetworkPolicySpec `json:",inline"`
}

// StagedGlobalNetworkPolicy is a GlobalNetworkPolicy that is evaluated but not enforced.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=sgnp
// +kubebuilder:selectablefield:JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Tier",type=string,JSONPath=`.spec.tier`
// +kubebuilder:printcolumn:name="Order",type=number,JSONPath=`.spec.order`
type StagedGlobalNetworkPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec StagedGlobalNetworkPolicySpec `json:"spec,omitempty"`
}

// StagedGlobalNetworkPolicyList is a list of StagedGlobalNetworkPolicies.
//
// +kubebuilder:object:root=true
type StagedGlobalNetworkPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []StagedGlobalNetworkPolicy `json:"items"`
}

// StagedGlobalNetworkPolicySpec is the desired state of a StagedGlobalNetworkPolicy.
//
// +kubebuilder:validation:XValidation:rule="!has(self.stagedAction) || self.stagedAction != 'Delete' || !(has(self.order) || has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.selector) && size(self.selector) > 0 || has(self.serviceAccountSelector) && size(self.serviceAccountSelector) > 0 || has(self.performanceHints) && size(self.performanceHints) > 0 || has(self.namespaceSelector) && size(self.namespaceSelector) > 0 || has(self.doNotTrack) && self.doNotTrack || has(self.preDNAT) && self.preDNAT || has(self.applyOnForward) && self.applyOnForward)",message="stagedAction is Delete; no other field except tier and types can be set"
type StagedGlobalNetworkPolicySpec struct {
	// StagedAction is the previewed change to the policy of this name.
	//
	// +kubebuilder:default=Set
	StagedAction            StagedAction `json:"stagedAction,omitempty"`
	GlobalNetworkPolicySpec `json:",inline"`
}

// StagedKubernetesNetworkPolicy is a NetworkPolicy of networking.k8s.io that is evaluated
// and not enforced.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Namespaced,shortName=sknp
type StagedKubernetesNetworkPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec StagedKubernetesNetworkPolicySpec `json:"spec,omitempty"`
}

// StagedKubernetesNetworkPolicyList is a list of StagedKubernetesNetworkPolicies.
//
// +kubebuilder:object:root=true
type StagedKubernetesNetworkPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []StagedKubernetesNetworkPolicy `json:"items"`
}

// StagedKubernetesNetworkPolicySpec has the fields of a networking.k8s.io/v1 NetworkPolicy.
// +kubebuilder:validation:XValidation:rule="!has(self.stagedAction) || self.stagedAction != 'Delete' || !(has(self.ingress) && size(self.ingress) > 0 || has(self.egress) && size(self.egress) > 0 || has(self.policyTypes) && size(self.policyTypes) > 0 || has(self.podSelector) && (has(self.podSelector.matchLabels) && size(self.podSelector.matchLabels) > 0 || has(self.podSelector.matchExpressions) && size(self.podSelector.matchExpressions) > 0))",message="stagedAction is Delete; no other field can be set"
type StagedKubernetesNetworkPolicySpec struct {
	// StagedAction is the previewed change to the policy of this name.
	//
	// +kubebuilder:default=Set
	StagedAction StagedAction `json:"stagedAction,omitempty"`
	// PodSelector selects the pods that the policy applies to.
	PodSelector metav1.LabelSelector `json:"podSelector,omitempty"`
	// Ingress rules.
	//
	// +listType=atomic
	Ingress []networkingv1.NetworkPolicyIngressRule `json:"ingress,omitempty"`
	// Egress rules.
	//
	// +listType=atomic
	Egress []networkingv1.NetworkPolicyEgressRule `json:"egress,omitempty"`
	// PolicyTypes are the directions that the policy applies to.
	//
	// +kubebuilder:validation:MaxItems=2
	// +listType=set
	PolicyTypes []networkingv1.PolicyType `json:"policyTypes,omitempty"`
}
