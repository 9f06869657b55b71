package watch

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// These annotations on a Service or an IPPool select the nodes that advertise a Service's addresses, and give the routes
// a weight.
const (
	AnnotationAdvertiseFrom = "causeway-net.github.io/advertise-from"
	AnnotationLinkBandwidth = "causeway-net.github.io/link-bandwidth"
)

// maxAdvertiseFrom is the length limit of Calico's node selectors.
const maxAdvertiseFrom = 1024

// steering parses both annotations. An invalid value does not invalidate the object.
func (c *checker) steering(o metav1.Object) model.Steering {
	out := model.Steering{AdvertiseFrom: c.advertiseFrom(o)}
	switch value := model.LinkBandwidth(o.GetAnnotations()[AnnotationLinkBandwidth]); value {
	case "", model.BandwidthNone, model.BandwidthTransitive, model.BandwidthNonTransitive:
		out.LinkBandwidth = value
	default:
		c.ignored(annotation(AnnotationLinkBandwidth), "is %.40q; must be transitive, non-transitive or none", value)
	}
	return out
}

// serviceSteering sets Steering and Problems of a Service whose traffic policies are already set.
func (c *checker) serviceSteering(o metav1.Object, s *model.Service) {
	before := len(c.o.Problems)
	s.Steering = c.steering(o)
	weighted := s.LinkBandwidth != "" && s.LinkBandwidth != model.BandwidthNone
	if weighted && !s.Local && !s.InternalLocal {
		c.ignored(annotation(AnnotationLinkBandwidth), "has no effect with the traffic policy Cluster; set externalTrafficPolicy: Local, or remove it")
	}
	for _, p := range c.o.Problems[before:] {
		p.Object = c.o.Key
		s.Problems = append(s.Problems, p)
	}
}

func (c *checker) advertiseFrom(o metav1.Object) string {
	const invalid = "is invalid, so it selects no node: "
	text := strings.TrimSpace(o.GetAnnotations()[AnnotationAdvertiseFrom])
	if text == "" {
		return ""
	}
	if len(text) > maxAdvertiseFrom {
		c.tolerated(annotation(AnnotationAdvertiseFrom), invalid+"it has %d characters; at most %d are allowed", len(text), maxAdvertiseFrom)
		return model.InvalidSelector
	}
	parsed, err := selector.Parse(text)
	if err != nil {
		c.tolerated(annotation(AnnotationAdvertiseFrom), invalid+"%v; write a selector such as role == 'edge'", err)
		return model.InvalidSelector
	}
	return parsed.String()
}
