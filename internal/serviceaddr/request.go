// Package serviceaddr reads which LoadBalancer addresses a Service requests, and decides whether Services may share an
// address. It does no I/O. The controller assigns addresses by these rules, and causewayctl explains them.
package serviceaddr

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Class is the loadBalancerClass that selects Causeway. It is Calico's.
const Class = "calico"

// Calico's annotations. Their values are JSON lists.
const (
	AnnotationPools4    = "projectcalico.org/ipv4pools"
	AnnotationPools6    = "projectcalico.org/ipv6pools"
	AnnotationAddresses = "projectcalico.org/loadBalancerIPs"
)

// AnnotationPoolGroup is set on IPPools that together replace one IPAddressPool of MetalLB. Its value is that pool's name.
const AnnotationPoolGroup = "causeway-net.github.io/address-pool"

// The annotations of other load balancers. In each list the first one with a value applies.
var (
	importedAddresses = []string{
		"metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs",
		"kube-vip.io/loadbalancerIPs",
		"lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips",
	}
	importedPool = []string{"metallb.io/address-pool", "metallb.universe.tf/address-pool"}
	sharingKey   = []string{"metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"}
	originPool   = []string{"metallb.io/ip-allocated-from-pool", "metallb.universe.tf/ip-allocated-from-pool"}
)

// Annotations lists all annotations of a Service that this package reads.
var Annotations = slices.Concat([]string{AnnotationPools4, AnnotationPools6, AnnotationAddresses, AnnotationShareWith},
	importedAddresses, importedPool, sharingKey, originPool)

// firstSet returns the first of the annotations that has a value.
func firstSet(svc *corev1.Service, keys ...string) (key, value string) {
	for _, key := range keys {
		if value := svc.Annotations[key]; value != "" {
			return key, value
		}
	}
	return "", ""
}

// Explicit reports whether the Service selects Causeway by its class or by one of Calico's annotations.
func Explicit(svc *corev1.Service) bool {
	if class := svc.Spec.LoadBalancerClass; class != nil {
		return *class == Class
	}
	key, _ := firstSet(svc, AnnotationPools4, AnnotationPools6, AnnotationAddresses)
	return key != ""
}

// Optional reports whether the Service may go without an address of one family (PreferDualStack).
func Optional(svc *corev1.Service) bool {
	policy := svc.Spec.IPFamilyPolicy
	return policy != nil && *policy == corev1.IPFamilyPolicyPreferDualStack
}

// Origin returns the pool from which MetalLB assigned the Service's addresses. It has no names for other Services.
func Origin(svc *corev1.Service) Pools { return namedPool(svc, originPool) }

func namedPool(svc *corev1.Service, keys []string) Pools {
	key, name := firstSet(svc, keys...)
	if name == "" {
		return Pools{}
	}
	return Pools{Names: []string{name}, Source: "annotation " + key, groups: true}
}

// Family returns the IP family of an address.
func Family(a netip.Addr) corev1.IPFamily {
	if a.Is4() {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

// Pools are the pools that a Service names for one family.
type Pools struct {
	Names  []string // names or CIDRs
	Source string   // the annotation that has them
	groups bool     // a name also matches AnnotationPoolGroup
}

// Match reports whether an IPPool is named. group is its AnnotationPoolGroup.
func (p Pools) Match(name, group string, cidr netip.Prefix) bool {
	return slices.ContainsFunc(p.Names, func(n string) bool {
		return n == name || n == cidr.String() || p.groups && n == group
	})
}

// Request holds the addresses or pools that a Service requests.
type Request struct {
	Addrs  map[corev1.IPFamily]netip.Addr
	Source string // the annotation or field that has Addrs
	Pools  map[corev1.IPFamily]Pools
	// Imported is set if the request has an annotation of another load balancer. As in MetalLB, it is then limited to
	// the LoadBalancer pools that select the namespace, and an address must be in the named pool.
	Imported bool
}

// Error describes a malformed request.
type Error struct{ Cause, Remedy string }

func (e *Error) Error() string { return e.Cause + "; " + e.Remedy }

// Parse returns the Service's request, or an *Error. If the Service has one of Calico's annotations, those of other load
// balancers are not read. .spec.loadBalancerIP applies if no annotation has an address.
func Parse(svc *corev1.Service) (Request, error) {
	r := Request{Addrs: map[corev1.IPFamily]netip.Addr{}, Pools: map[corev1.IPFamily]Pools{}}
	lists := map[string][]string{}
	for _, key := range []string{AnnotationPools4, AnnotationPools6, AnnotationAddresses} {
		text := svc.Annotations[key]
		if text == "" {
			continue
		}
		var list []string
		if json.Unmarshal([]byte(text), &list) != nil {
			return Request{}, &Error{fmt.Sprintf("annotation %s: %q is not a JSON list", key, text), `write the value as '["VALUE"]'`}
		}
		lists[key] = list
	}
	var addrs []string
	if len(lists) > 0 {
		r.Pools[corev1.IPv4Protocol] = Pools{Names: lists[AnnotationPools4], Source: "annotation " + AnnotationPools4}
		r.Pools[corev1.IPv6Protocol] = Pools{Names: lists[AnnotationPools6], Source: "annotation " + AnnotationPools6}
		r.Source = "annotation " + AnnotationAddresses
		addrs = lists[AnnotationAddresses]
	} else {
		pool := namedPool(svc, importedPool)
		r.Pools[corev1.IPv4Protocol] = pool
		r.Pools[corev1.IPv6Protocol] = pool
		if key, text := firstSet(svc, importedAddresses...); key != "" {
			r.Source = "annotation " + key
			addrs = strings.Split(text, ",")
		}
		r.Imported = len(pool.Names) > 0 || len(addrs) > 0
	}
	if len(addrs) == 0 && svc.Spec.LoadBalancerIP != "" {
		r.Source = ".spec.loadBalancerIP"
		addrs = []string{svc.Spec.LoadBalancerIP}
	}
	for _, text := range addrs {
		a, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil || a.Zone() != "" {
			return Request{}, &Error{fmt.Sprintf("%s: %q is not an IP address", r.Source, text), "write the address without a prefix length or zone"}
		}
		a = a.Unmap()
		if r.Addrs[Family(a)].IsValid() {
			return Request{}, &Error{fmt.Sprintf("%s has two %s addresses", r.Source, Family(a)), "request at most one address of each family"}
		}
		r.Addrs[Family(a)] = a
	}
	return r, nil
}
