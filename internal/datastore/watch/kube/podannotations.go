package kube

import (
	"cmp"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// LocalPods returns the Pod objects of this node.
func (s *Source) LocalPods() []model.LocalPod {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]model.LocalPod, 0, len(s.pods.rows))
	for key, p := range s.pods.rows {
		namespace, name, _ := strings.Cut(key, "/")
		out = append(out, model.LocalPod{Namespace: namespace, Name: name, UID: p.uid, StaticUID: p.static, Annotations: p.annotations})
	}
	return out
}

// localPodsChanged is called with s.mu held.
func (s *Source) localPodsChanged() {
	s.wakeWaiting()
	if s.cfg.LocalPodsChanged != nil {
		s.cfg.LocalPodsChanged()
	}
}

// stripRemotePod reduces another node's pod to the fields that policy needs.
func (s *Source) stripRemotePod(obj any) (any, error) {
	p, ok := obj.(*corev1.Pod)
	if !ok {
		return obj, nil
	}
	out := watch.StripPod(p)
	if text := cmp.Or(p.Annotations[model.AnnotationPodIPs], p.Annotations[model.AnnotationPodIP]); s.cfg.AnnotatedPod != nil && text != "" && len(p.Status.PodIPs) == 0 {
		metav1.SetMetaDataAnnotation(&out.ObjectMeta, model.AnnotationPodIPs, text)
	}
	return out, nil
}

// annotatedPod returns the addresses in the annotation that stripRemotePod kept. ok is false unless the annotation has
// one or two host prefixes.
func annotatedPod(p *corev1.Pod) (out announce.Pod, ok bool) {
	out = announce.Pod{Namespace: p.Namespace, Name: p.Name, UID: string(p.UID)}
	for text := range strings.SplitSeq(p.Annotations[model.AnnotationPodIPs], ",") {
		prefix, err := netip.ParsePrefix(text)
		if err != nil || !prefix.IsSingleIP() || len(out.Addresses) == 2 {
			return announce.Pod{}, false
		}
		out.Addresses = append(out.Addresses, prefix.Addr().Unmap())
	}
	return out, true
}
