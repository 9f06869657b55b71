package serviceaddr

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// AnnotationShareWith lists the other namespaces whose Services may join a Service's address. "*" stands for all.
const AnnotationShareWith = "causeway-net.github.io/share-with-namespaces"

// AttrUser, followed by NAMESPACE/NAME, is the attribute of an allocation for each Service that has the address.
// Calico's attributes can name only one Service.
const AttrUser = "service/"

// SharingKey returns the value of MetalLB's annotation allow-shared-ip.
func SharingKey(svc *corev1.Service) string {
	_, key := firstSet(svc, sharingKey...)
	return key
}

// Conflict returns why svc cannot have the same address as the other Services, or nil. The rules are MetalLB's
// (internal/allocator, checkSharing). The text follows "the address is".
func Conflict(svc *corev1.Service, others []*corev1.Service) error {
	for _, other := range others {
		if why := conflict(svc, other); why != "" {
			return fmt.Errorf("in use by Service %s/%s; %s", other.Namespace, other.Name, why)
		}
	}
	return nil
}

func conflict(x, y *corev1.Service) string {
	if SharingKey(x) == "" || SharingKey(x) != SharingKey(y) {
		return "to share it, both Services need the same value in the annotation " + sharingKey[0]
	}
	for _, p := range x.Spec.Ports {
		if slices.ContainsFunc(y.Spec.Ports, func(q corev1.ServicePort) bool { return p.Port == q.Port && p.Protocol == q.Protocol }) {
			return fmt.Sprintf("both Services have the port %s/%d; change one of them", p.Protocol, p.Port)
		}
	}
	if !maps.Equal(localSelector(x), localSelector(y)) {
		return "to share it, both Services need externalTrafficPolicy Cluster, or Local with the same selector"
	}
	return ""
}

// localSelector returns the selector of a Service that only the nodes of its pods serve.
func localSelector(svc *corev1.Service) map[string]string {
	if svc.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
		return nil
	}
	return svc.Spec.Selector
}

// Join is Conflict for a Service that does not have the address yet. A sharing key is no secret. So unless the Service's
// namespace already has the address, one Service in each namespace that has it must consent.
func Join(svc *corev1.Service, others []*corev1.Service) error {
	if err := Conflict(svc, others); err != nil {
		return err
	}
	consents := map[string]bool{}
	for _, other := range others {
		if other.Namespace == svc.Namespace {
			return nil
		}
		for name := range strings.SplitSeq(other.Annotations[AnnotationShareWith], ",") {
			name = strings.TrimSpace(name)
			if name == "*" || name == svc.Namespace {
				consents[other.Namespace] = true
			}
		}
	}
	for _, other := range others {
		if !consents[other.Namespace] {
			return fmt.Errorf("in use by Service %s/%s; to share it, that Service must list %s in the annotation %s",
				other.Namespace, other.Name, svc.Namespace, AnnotationShareWith)
		}
	}
	return nil
}
