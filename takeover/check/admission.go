package check

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/detect"
)

// This file has the API server's rules that neither the agents nor package crdschema apply: those for metadata, some CEL
// rules of the CRDs, and the admission policy for ports. The check only reads, so it cannot use a dry run.
// TestTakeoverCheckAgrees in test/cluster/api compares it with an API server.

var (
	rangeWithDash = regexp.MustCompile(`^[0-9]+-[0-9]+$`)
	dnsServer     = regexp.MustCompile(`^([0-9.]+|\[[0-9a-fA-F:.]+\]):[0-9]{1,5}$|^k8s-service:([-a-z0-9]+/)?[-a-z0-9]+(:[0-9]{1,5})?$`)
)

// refusals has the reasons for which the API server would refuse a copy.
type refusals []model.Problem

func (r *refusals) add(refused bool, field, message string) {
	if refused {
		*r = append(*r, model.Problem{Field: field, Message: message})
	}
}

// refusalsOf returns the problems, without Object, of a converted object that the agents accept.
func refusalsOf(o *unstructured.Unstructured, typed runtime.Object) refusals {
	var r refusals
	for _, err := range validation.ValidateObjectMetaAccessor(o, o.GetNamespace() != "", validation.NameIsDNSSubdomain, field.NewPath("metadata")) {
		r.add(true, "."+err.Field, err.ErrorBody())
	}
	for _, name := range []string{"selector", "namespaceSelector", "serviceAccountSelector"} {
		isGlobal := strings.HasSuffix(o.GetKind(), "NetworkPolicy") && strings.Contains(detect.Field(o, "spec", name), "global()")
		r.add(isGlobal, ".spec."+name, "contains the text global(), which is allowed only in a rule's namespaceSelector; remove it")
	}
	egress, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "egress")
	rules, _ := egress.([]any)
	r.add(len(rules) > 0 && detect.Field(o, "spec", "preDNAT") == "true", ".spec.egress", "has rules, but a preDNAT policy applies only to ingress; remove them")
	switch typed := typed.(type) {
	case *v3.Tier:
		r.add(len(typed.Name) > 63, ".metadata.name", "has more than 63 characters; move the policies to a tier with a shorter name")
	case *v3.ClusterInformation:
		r.add(typed.Name != "default", ".metadata.name", "must be default; delete this object")
	case *v3.BGPPeer:
		r.add(typed.Spec.KeepOriginalNextHop && typed.Spec.NextHopMode != nil, ".spec.keepOriginalNextHop", "is set together with nextHopMode; remove it")
	case *v3.FelixConfiguration:
		servers, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "dnsTrustedServers")
		for _, server := range servers {
			r.add(net.ParseIP(server) == nil && !dnsServer.MatchString(server), ".spec.dnsTrustedServers", fmt.Sprintf("has %q; write an address, or k8s-service:NAMESPACE/NAME", server))
		}
	case *v3.IPPool:
		r.checkPool(&typed.Spec)
	case *v3.NetworkPolicy:
		r.checkPolicy(&typed.Spec.PolicyFields)
	case *v3.GlobalNetworkPolicy:
		r.checkPolicy(&typed.Spec.PolicyFields)
	case *v3.StagedNetworkPolicy:
		r.checkPolicy(&typed.Spec.PolicyFields)
	case *v3.StagedGlobalNetworkPolicy:
		r.checkPolicy(&typed.Spec.PolicyFields)
	}
	return r
}

func (r *refusals) checkPool(pool *v3.IPPoolSpec) {
	if !slices.Contains(pool.AllowedUses, v3.IPPoolAllowedUseLoadBalancer) {
		return
	}
	const message = "is not allowed in a pool with allowedUses LoadBalancer; remove it"
	r.add(pool.IPIPMode != "" && pool.IPIPMode != v3.EncapNever, ".spec.ipipMode", message)
	r.add(pool.VXLANMode != "" && pool.VXLANMode != v3.EncapNever, ".spec.vxlanMode", message)
	r.add(pool.DisableBGPExport, ".spec.disableBGPExport", message)
	r.add(pool.NodeSelector != "" && pool.NodeSelector != "all()", ".spec.nodeSelector", message)
}

func (r *refusals) checkPolicy(policy *v3.PolicyFields) {
	for direction, rules := range map[string][]v3.Rule{"ingress": policy.Ingress, "egress": policy.Egress} {
		for i := range rules {
			r.checkRule(fmt.Sprintf(".spec.%s[%d]", direction, i), &rules[i])
		}
	}
}

// checkRule finds the spellings that package convert leaves, because their meaning is unclear.
func (r *refusals) checkRule(path string, rule *v3.Rule) {
	isIPv4 := map[bool]bool{}
	if rule.IPVersion != nil {
		isIPv4[*rule.IPVersion == 4] = true
	}
	for name, end := range map[string]*v3.EntityRule{"source": &rule.Source, "destination": &rule.Destination} {
		for list, ports := range map[string][]v3.Port{"ports": end.Ports, "notPorts": end.NotPorts} {
			for _, port := range ports {
				text := port.String()
				r.add(rangeWithDash.MatchString(text), path+"."+name+"."+list,
					fmt.Sprintf("has %q, which matches no port; write %q, or remove it", text, strings.Replace(text, "-", ":", 1)))
			}
		}
		for list, nets := range map[string][]string{"nets": end.Nets, "notNets": end.NotNets} {
			for _, text := range nets {
				_, network, err := net.ParseCIDR(text)
				if err != nil {
					r.add(true, path+"."+name+"."+list, fmt.Sprintf("has %q without a prefix length; add one, such as /0 for all addresses", text))
					continue
				}
				isIPv4[network.IP.To4() != nil] = true
			}
		}
	}
	r.add(len(isIPv4) > 1, path, "mixes IPv4 and IPv6 in nets, notNets or ipVersion; write a rule for each family")
}
