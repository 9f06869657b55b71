package convert

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// This file converts policies that were applied to Calico's CRDs directly. Felix enforces them, but Calico's API server
// and Causeway's CRDs refuse their spelling.

// netFields are the paths of a rule's lists of networks.
var netFields = [][]string{{"source", "nets"}, {"source", "notNets"}, {"destination", "nets"}, {"destination", "notNets"}}

// deletionFields are those of a policy with stagedAction Delete. Felix ignores the rest of its spec.
var deletionFields = []string{"stagedAction", "tier", "types"}

// convertPolicy converts the spec of a policy. It ignores other kinds.
func convertPolicy(o *unstructured.Unstructured) {
	spec := specOf(o)
	if spec["stagedAction"] == string(v3.StagedActionDelete) {
		maps.DeleteFunc(spec, func(field string, _ any) bool { return !slices.Contains(deletionFields, field) })
	}
	if !slices.Contains(tieredKinds, o.GetKind()) {
		return
	}
	for _, direction := range []string{"ingress", "egress"} {
		rules, _ := spec[direction].([]any)
		var converted []any
		for _, rule := range rules {
			converted = append(converted, convertRule(rule)...)
		}
		if len(converted) > 0 {
			spec[direction] = converted
		}
	}
}

// convertRule returns one rule for each family to which Felix applies a rule. A rule with an invalid network, or one
// that applies to neither family, is probably a mistake. It stays invalid.
func convertRule(value any) []any {
	rule, ok := value.(map[string]any)
	if !ok {
		return []any{value}
	}
	var families []int64
	for _, path := range netFields {
		nets := netsAt(rule, path)
		for i := range nets {
			nets[i] = withLength(nets[i])
			families = append(families, familyOf(nets[i]))
		}
	}
	if len(families) == 0 || slices.Contains(families, 0) {
		return []any{rule}
	}
	var split []any
	for _, version := range []int64{4, 6} {
		if filtered := ruleOfFamily(rule, version); filtered != nil {
			split = append(split, filtered)
		}
	}
	if len(split) == 0 {
		return []any{rule}
	}
	return split
}

func netsAt(rule map[string]any, path []string) []any {
	value, _, _ := unstructured.NestedFieldNoCopy(rule, path...)
	nets, _ := value.([]any)
	return nets
}

// withLength returns the network of a single address, and any other value unchanged. An unspecified address stays
// invalid, because its writer probably meant /0.
func withLength(value any) any {
	text, _ := value.(string)
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" || address.Unmap().IsUnspecified() {
		return value
	}
	address = address.Unmap()
	return netip.PrefixFrom(address, address.BitLen()).String()
}

// ruleOfFamily returns a copy of a rule without the networks of the other family, or nil if Felix skips the rule in this
// family (felix/rules/policy.go, FilterRuleToIPVersion).
func ruleOfFamily(rule map[string]any, version int64) map[string]any {
	other := 10 - version
	protocol, _ := rule["protocol"].(string)
	if rule["ipVersion"] == other || strings.EqualFold(protocol, map[int64]string{4: "ICMP", 6: "ICMPv6"}[other]) {
		return nil
	}
	out := runtime.DeepCopyJSON(rule)
	for _, path := range netFields {
		nets := netsAt(out, path)
		if len(nets) == 0 {
			continue
		}
		nets = slices.DeleteFunc(nets, func(network any) bool { return familyOf(network) == other })
		if len(nets) == 0 {
			return nil
		}
		_ = unstructured.SetNestedSlice(out, nets, path...) // the path exists
	}
	return out
}

// familyOf returns 4 or 6, or 0 for an invalid network. As in Calico, an IPv4-mapped network is an IPv4 network.
func familyOf(value any) int64 {
	text, _ := value.(string)
	_, network, err := net.ParseCIDR(text)
	switch {
	case err != nil:
		return 0
	case network.IP.To4() != nil:
		return 4
	}
	return 6
}
