package model

import (
	"encoding/json"
	"math"
)

// PolicyInput is an input of the policy engine: a Tier, Policy, Namespace, ServiceAccount, PolicyEndpoint, NetworkSet,
// PolicyNode, ServiceEndpoints or HostPolicy.
type PolicyInput interface {
	// Key identifies the input. A value replaces the previous value with the same Key.
	Key() Object
}

// Key returns the identity of the tier.
func (t Tier) Key() Object { return Object{Kind: "Tier", Name: t.Name} }

// Key returns the identity of the policy.
func (p Policy) Key() Object { return p.ID.Object() }

// Key returns the identity of the namespace.
func (n Namespace) Key() Object { return Object{Kind: "Namespace", Name: n.Name} }

// Key returns the identity of the service account.
func (a ServiceAccount) Key() Object {
	return Object{Kind: "ServiceAccount", Namespace: a.Namespace, Name: a.Name}
}

// Key returns the identity of the pod or host endpoint.
func (e PolicyEndpoint) Key() Object { return e.ID.Object() }

// Key returns the identity of the network set.
func (s NetworkSet) Key() Object { return s.ID.Object() }

// Key returns the identity of the node.
func (n PolicyNode) Key() Object { return Object{Kind: "Node", Name: n.Name} }

// Key returns the identity of the Service.
func (s ServiceEndpoints) Key() Object { return s.ID.Object() }

// Key returns a constant, because the FelixConfigurations are merged into a single HostPolicy.
func (HostPolicy) Key() Object { return Object{Kind: "FelixConfiguration"} }

// JSON cannot represent infinity, so the methods below encode an Order of math.Inf(1) as null.

// MarshalJSON implements json.Marshaler.
func (t Tier) MarshalJSON() ([]byte, error) {
	type plain Tier
	return json.Marshal(struct {
		plain
		Order *float64 `json:"Order"`
	}{plain(t), finite(t.Order)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Tier) UnmarshalJSON(data []byte) error {
	type plain Tier
	in := struct {
		*plain
		Order *float64 `json:"Order"`
	}{plain: (*plain)(t)}
	err := json.Unmarshal(data, &in)
	t.Order = OrderOf(in.Order)
	return err
}

// MarshalJSON implements json.Marshaler.
func (p Policy) MarshalJSON() ([]byte, error) {
	type plain Policy
	p.guardDomains()
	return json.Marshal(struct {
		plain
		Order *float64 `json:"Order"`
	}{plain(p), finite(p.Order)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Policy) UnmarshalJSON(data []byte) error {
	type plain Policy
	in := struct {
		*plain
		Order *float64 `json:"Order"`
	}{plain: (*plain)(p)}
	err := json.Unmarshal(data, &in)
	p.Order = OrderOf(in.Order)
	p.unguardDomains()
	return err
}

// OrderOf converts the optional order of an object. A missing order becomes +Inf, which sorts last.
func OrderOf(order *float64) float64 {
	if order == nil {
		return math.Inf(1)
	}
	return *order
}

func finite(order float64) *float64 {
	if math.IsInf(order, 1) {
		return nil
	}
	return &order
}
