package model

import "strings"

// The labels that policy derives from an object's kind, namespace and service account.
const (
	LabelNamespace      = "projectcalico.org/namespace"
	LabelOrchestrator   = "projectcalico.org/orchestrator"
	LabelServiceAccount = "projectcalico.org/serviceaccount"

	// NamespaceLabelPrefix precedes the keys that an object inherits from its namespace.
	NamespaceLabelPrefix = "pcns."
	// AccountLabelPrefix precedes the keys that a pod inherits from its service account.
	AccountLabelPrefix = "pcsa."
)

// ReservedLabel reports whether policy derives the label. Such a label has no effect on a pod or a NetworkSet.
func ReservedLabel(key string) bool {
	switch key {
	case LabelNamespace, LabelOrchestrator, LabelServiceAccount:
		return true
	}
	return strings.HasPrefix(key, NamespaceLabelPrefix) || strings.HasPrefix(key, AccountLabelPrefix)
}

// The profiles of host endpoints. Any other profile does not exist, and denies.
const (
	// AllowProfile allows everything.
	AllowProfile = "projectcalico-default-allow"
	// NamespaceProfilePrefix precedes a namespace's name. That profile has the namespace's labels, and allows everything.
	NamespaceProfilePrefix = "kns."
	// AccountProfilePrefix precedes NAMESPACE.NAME of a service account. That profile has its labels, and no rules.
	AccountProfilePrefix = "ksa."
)
