// Package pending explains why a LoadBalancer Service has no address. It follows the rules of ipam/controller, and does
// no I/O. It works from the objects first, because the controller records no event in some cases and events expire.
package pending

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// eventReason is that of the controller's events about a missing address.
const eventReason = "LoadBalancerAddress"

// Input holds a Service and the objects that decide its addresses.
type Input struct {
	Service *corev1.Service
	Pools   []v3.IPPool
	Configs []v3.KubeControllersConfiguration
	Blocks  []v3.IPAMBlock
	Events  []corev1.Event
}

// Reason is one cause of a missing address.
type Reason struct {
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
}

// Is reports whether kubectl shows the Service's external address as <pending>.
func Is(svc *corev1.Service) bool {
	return svc.Spec.Type == corev1.ServiceTypeLoadBalancer && len(svc.Status.LoadBalancer.Ingress) == 0
}

// Explain returns at least one Reason for a pending Service.
func Explain(in Input) []Reason {
	if r := in.unmanaged(); r != nil {
		return r
	}
	if !slices.ContainsFunc(in.Pools, forLoadBalancers) {
		return []Reason{{
			"no IPPool has allowedUses [LoadBalancer]",
			"create an IPPool with allowedUses: [LoadBalancer], and add its CIDR to serviceLoadBalancerIPs in the BGPConfiguration",
		}}
	}
	req, err := serviceaddr.Parse(in.Service)
	if malformed, ok := errors.AsType[*serviceaddr.Error](err); ok {
		return []Reason{{malformed.Cause, malformed.Remedy}}
	}
	var out []Reason
	for _, f := range []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol} {
		switch {
		case req.Addrs[f].IsValid():
			out = append(out, in.checkAddress(req.Addrs[f], req.Source)...)
		case len(req.Addrs) == 0 && slices.Contains(in.Service.Spec.IPFamilies, f):
			out = append(out, in.checkPools(f, req.Pools[f])...)
		}
	}
	if len(out) > 0 {
		return out
	}
	if e := in.lastEvent(); e != nil {
		return []Reason{{
			"the controller's last event: " + e.Message,
			"follow the event, correct the request or add an IPPool; IPReservations and the cooldown of released addresses also reduce a pool's free addresses",
		}}
	}
	return []Reason{{
		"the objects show no cause, and the controller has recorded no event",
		"if this lasts, check the controller: kubectl -n kube-system logs -l app.kubernetes.io/name=causeway,app.kubernetes.io/component=controller",
	}}
}

// unmanaged returns why the controller skips the Service, or nil.
func (in Input) unmanaged() []Reason {
	svc := in.Service
	switch c := svc.Spec.LoadBalancerClass; {
	case svc.DeletionTimestamp != nil:
		return []Reason{{"the Service is being deleted", "create it again when its finalizers are done"}}
	case c != nil && *c != serviceaddr.Class:
		return []Reason{{
			fmt.Sprintf(".spec.loadBalancerClass is %q, so another implementation must assign the address", *c),
			"check that implementation, or create the Service again with loadBalancerClass: " + serviceaddr.Class,
		}}
	case serviceaddr.Explicit(svc):
		return nil
	}
	for _, c := range in.Configs {
		if lb := c.Spec.Controllers.LoadBalancer; c.Name == "default" && lb != nil && lb.AssignIPs == v3.RequestedServicesOnly {
			return []Reason{{
				"KubeControllersConfiguration default has assignIPs: RequestedServicesOnly, and the Service has neither the class nor an annotation of Calico",
				fmt.Sprintf("name a pool in the annotation %s or %s, or set assignIPs: AllServices", serviceaddr.AnnotationPools4, serviceaddr.AnnotationPools6),
			}}
		}
	}
	return nil
}

// checkAddress returns why a requested address cannot be assigned, or nil. allowedUses does not restrict it.
func (in Input) checkAddress(a netip.Addr, source string) []Reason {
	if families := in.Service.Spec.IPFamilies; !slices.Contains(families, serviceaddr.Family(a)) {
		return []Reason{{
			fmt.Sprintf("the requested address %s is %s, and .spec.ipFamilies is %v", a, serviceaddr.Family(a), families),
			"change " + source + ", or add the family to the Service",
		}}
	}
	pools := filter(in.Pools, func(p v3.IPPool) bool { return cidrOf(p).Contains(a) })
	if len(pools) == 0 {
		return []Reason{{
			fmt.Sprintf("the requested address %s is in no IPPool", a),
			fmt.Sprintf("set %s to an address of %s, or create an IPPool that contains it", source, describe(filter(in.Pools, forLoadBalancers))),
		}}
	}
	if !slices.ContainsFunc(pools, allocatable) {
		return notAllocatable(pools)
	}
	h := holder(in.Blocks, a)
	if h == "" || h == "Service "+in.Service.Namespace+"/"+in.Service.Name {
		return nil
	}
	remedy := "change or remove " + source + ", or release the address"
	if strings.HasPrefix(h, "Service ") {
		if serviceaddr.SharingKey(in.Service) != "" && in.lastEvent() != nil {
			return nil // the event names the rule of sharing that is broken
		}
		remedy += "; to share it, both Services need the same value in the annotation metallb.io/allow-shared-ip, different ports " +
			"and the same traffic policy, and the Service of another namespace needs the annotation " + serviceaddr.AnnotationShareWith
	}
	return []Reason{{fmt.Sprintf("the requested address %s is in use by %s", a, h), remedy}}
}

// checkPools returns why no pool can assign an address of a family, or nil.
func (in Input) checkPools(f corev1.IPFamily, requested serviceaddr.Pools) []Reason {
	names := requested.Names
	annotation := serviceaddr.AnnotationPools4
	if f == corev1.IPv6Protocol {
		annotation = serviceaddr.AnnotationPools6
	}
	all := filter(in.Pools, func(p v3.IPPool) bool { return forLoadBalancers(p) && serviceaddr.Family(cidrOf(p).Addr()) == f })
	pools := filter(all, func(p v3.IPPool) bool {
		if len(names) == 0 {
			return p.Spec.AssignmentMode != v3.AssignmentManual
		}
		return requested.Match(p.Name, p.Annotations[serviceaddr.AnnotationPoolGroup], cidrOf(p))
	})
	usable := filter(pools, allocatable)
	switch {
	case len(all) == 0 && len(names) == 0 && serviceaddr.Optional(in.Service) && len(in.Service.Spec.IPFamilies) > 1:
		return nil // the other family has a pool, and one address is sufficient
	case len(all) == 0:
		return []Reason{{
			fmt.Sprintf("no %s IPPool has allowedUses [LoadBalancer]", f),
			fmt.Sprintf("create an %s IPPool with allowedUses: [LoadBalancer], or change .spec.ipFamilies", f),
		}}
	case len(pools) == 0 && len(names) > 0:
		return []Reason{{
			fmt.Sprintf("%s: %q names no %s IPPool with allowedUses [LoadBalancer]", requested.Source, names, f),
			"name " + describe(all),
		}}
	case len(pools) == 0:
		return []Reason{{
			fmt.Sprintf("every %s IPPool with allowedUses [LoadBalancer] has assignmentMode: Manual", f),
			fmt.Sprintf(`annotate the Service with %s='["%s"]', or set assignmentMode: Automatic`, annotation, all[0].Name),
		}}
	case len(usable) == 0:
		return notAllocatable(pools)
	case slices.ContainsFunc(usable, func(p v3.IPPool) bool { return !full(cidrOf(p), in.Blocks) }):
		return nil
	}
	return []Reason{{
		"no address is free in " + describe(usable),
		"create another IPPool with allowedUses: [LoadBalancer], or delete a LoadBalancer Service",
	}}
}

// lastEvent returns the controller's newest event about the Service's addresses, or nil.
func (in Input) lastEvent() *corev1.Event {
	at := func(e corev1.Event) time.Time {
		if e.Series != nil {
			return e.Series.LastObservedTime.Time
		}
		return e.EventTime.Time
	}
	events := filter(in.Events, func(e corev1.Event) bool { return e.Reason == eventReason && e.InvolvedObject.UID == in.Service.UID })
	if len(events) == 0 {
		return nil
	}
	last := slices.MaxFunc(events, func(a, b corev1.Event) int { return at(a).Compare(at(b)) })
	return &last
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}

// describe lists pools with their CIDRs.
func describe(pools []v3.IPPool) string {
	var out []string
	for _, p := range pools {
		out = append(out, fmt.Sprintf("%s (%s)", p.Name, p.Spec.CIDR))
	}
	return "IPPool " + strings.Join(out, " or ")
}
