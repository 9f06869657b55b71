// Package podstream is the protocol in which a controller replica sends all pods to the agents, so that they need not
// watch them in the API server. It has the encoding, the server and the client.
//
// A connection is TLS 1.3 with pinned keys. The client sends nothing. The server sends all pods, then their changes, and
// at least one frame per Heartbeat. Each frame reports whether the pods are current.
package podstream

import (
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/model"
)

// annotationStaticUID has the UID by which the runtime knows a static pod.
const annotationStaticUID = "kubernetes.io/config.hash"

// template has the fields that the pods of one workload usually share. It is sent once, as JSON.
type template struct {
	Namespace      string                 `json:"ns"`
	NamePrefix     string                 `json:"prefix,omitempty"`
	Labels         map[string]string      `json:"labels,omitempty"`
	Annotations    map[string]string      `json:"annotations,omitempty"`
	ServiceAccount string                 `json:"account,omitempty"`
	Ports          []corev1.ContainerPort `json:"ports,omitempty"`
}

// identity has the fields that differ between pods and never change.
type identity struct {
	nameSuffix string
	uid        string // see model.ShortUID
	created    int64  // Unix time
}

// status has the fields that change in the life of every pod.
type status struct {
	terminating bool
	addresses   [2]netip.Addr // the API server allows one of each family
}

// Pod is a received pod. It is immutable.
type Pod struct {
	Node     string
	template *template
	identity
	status
}

// relevant reports whether a pod has, or will get, an address of its own.
func relevant(p *corev1.Pod) bool {
	return p.Spec.NodeName != "" && !p.Spec.HostNetwork && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed
}

// podOf extracts the fields that policy and egress addresses read of another node's pod.
func podOf(p *corev1.Pod) Pod {
	cut := strings.LastIndexByte(p.Name, '-') + 1
	t := &template{Namespace: p.Namespace, NamePrefix: p.Name[:cut], Labels: p.Labels, ServiceAccount: p.Spec.ServiceAccountName, Annotations: map[string]string{}}
	for key, value := range p.Annotations {
		if key == annotationStaticUID || strings.HasPrefix(key, egressresolver.AnnotationPrefix) {
			t.Annotations[key] = value
		}
	}
	for _, containers := range [][]corev1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for i := range containers {
			for _, port := range containers[i].Ports {
				if port.Name != "" {
					t.Ports = append(t.Ports, corev1.ContainerPort{Name: port.Name, ContainerPort: port.ContainerPort, Protocol: port.Protocol})
				}
			}
		}
	}
	out := Pod{
		Node: p.Spec.NodeName, template: t, terminating: p.DeletionTimestamp != nil,
		identity: identity{strings.Clone(p.Name[cut:]), strings.Clone(model.ShortUID(string(p.UID))), p.CreationTimestamp.Unix()},
	}
	for i, ip := range p.Status.PodIPs[:min(len(p.Status.PodIPs), len(out.addresses))] {
		out.addresses[i], _ = netip.ParseAddr(ip.IP) // an invalid address is omitted
	}
	return out
}

// Key returns "NAMESPACE/NAME".
func (p *Pod) Key() string { return p.template.Namespace + "/" + p.template.NamePrefix + p.nameSuffix }

// Has reports whether the pod's status lists a valid address.
func (p *Pod) Has(a netip.Addr) bool { return p.addresses[0] == a || p.addresses[1] == a }

// Object returns a Pod object with the transmitted fields. The caller must not modify its maps and slices.
func (p *Pod) Object() *corev1.Pod {
	t := p.template
	out := &corev1.Pod{
		Namespace: t.Namespace, Name: t.NamePrefix + p.nameSuffix, UID: types.UID(p.uid), CreationTimestamp: metav1.Unix(p.created, 0),
		Labels: t.Labels, Annotations: t.Annotations,
		Spec: corev1.PodSpec{NodeName: p.Node, ServiceAccountName: t.ServiceAccount},
	}
	if len(t.Ports) > 0 {
		out.Spec.Containers = []corev1.Container{{Ports: t.Ports}}
	}
	if p.terminating {
		out.DeletionTimestamp = &metav1.Time{}
	}
	for _, a := range p.addresses {
		if a.IsValid() {
			out.Status.PodIPs = append(out.Status.PodIPs, corev1.PodIP{IP: a.String()})
		}
	}
	return out
}
