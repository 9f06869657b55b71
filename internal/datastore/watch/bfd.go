package watch

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// AnnotationDetection enables BFD also for peers that are not directly connected. It is read from a BGPPeer, and from
// the BGPConfiguration "default" for the node mesh. The API has no field for either case.
const AnnotationDetection = "causeway-net.github.io/failure-detection"

// detectionBFD is the only valid value of AnnotationDetection.
const detectionBFD = "BFD"

func (c *checker) detection(p *v3.BGPPeer) model.Detection {
	mode := c.annotatedDetection(&p.ObjectMeta)
	if m := p.Spec.FailureDetectionMode; p.Spec.LocalWorkloadSelector != "" {
		if mode != model.DetectNone || m != nil && *m != "" && *m != v3.FailureDetectionNone {
			c.ignored(".spec.failureDetectionMode", "is ignored with localWorkloadSelector: the node detects a stopped pod without BFD")
		}
		return model.DetectNone
	}
	if m := p.Spec.FailureDetectionMode; m != nil && *m != "" {
		if enum(c, ".spec.failureDetectionMode", *m, v3.FailureDetectionNone, v3.FailureDetectionBFDIfDirectlyConnected) == v3.FailureDetectionNone {
			if mode != model.DetectNone {
				c.ignored(annotation(AnnotationDetection), "is ignored, because failureDetectionMode is None; remove one of them")
			}
			return model.DetectNone
		}
		return cmp.Or(mode, model.DetectConnected)
	}
	return mode
}

func (c *checker) meshDetection(b *v3.BGPConfiguration) model.Detection {
	mode := c.annotatedDetection(&b.ObjectMeta)
	if mode != model.DetectNone && b.Name != defaultConfiguration {
		c.ignored(annotation(AnnotationDetection), `is ignored in a node's configuration; it is read from "default" only`)
		return model.DetectNone
	}
	return mode
}

func (c *checker) annotatedDetection(m *metav1.ObjectMeta) model.Detection {
	switch v, there := m.Annotations[AnnotationDetection]; {
	case v == detectionBFD:
		return model.DetectAlways
	case there:
		c.ignored(annotation(AnnotationDetection), "is %q; must be %q, or leave it out", v, detectionBFD)
	}
	return model.DetectNone
}

// bfdConfiguration is the converted form of a BFDConfiguration.
type bfdConfiguration struct {
	nodes  model.Selector // nil selects all nodes
	timers []model.BFDTimers
}

var bfdPattern = regexp.MustCompile(`^[^*/\s]{1,15}$|^[^*/\s]{0,15}\*$`)

func (c *checker) bfdConfiguration(b *v3.BFDConfiguration) bfdConfiguration {
	var out bfdConfiguration
	if b.Spec.NodeSelector != "" {
		out.nodes = c.selector(".spec.nodeSelector", b.Spec.NodeSelector)
	}
	for i, x := range b.Spec.Interfaces {
		field := fmt.Sprintf(".spec.interfaces[%d]", i)
		t := model.DefaultBFDTimers
		if t.Match = x.MatchPattern; !bfdPattern.MatchString(t.Match) {
			c.bad(field+".matchPattern", `is %q; must be an interface name, a prefix followed by "*" such as "eth*", or "*"`, x.MatchPattern)
		}
		t.Receive = c.bfdInterval(field+".minimumRecvInterval", x.MinimumRecvInterval, t.Receive, time.Minute)
		t.Send = c.bfdInterval(field+".minimumSendInterval", x.MinimumSendInterval, t.Send, time.Minute)
		// The transmit interval must be at least 1 s while the session is not Up (RFC 5880, section 6.8.3).
		t.Idle = max(time.Second, c.bfdInterval(field+".idleSendInterval", x.IdleSendInterval, t.Idle, 10*time.Minute))
		if x.Multiplier != 0 {
			if x.Multiplier < 1 || x.Multiplier > 255 {
				c.bad(field+".multiplier", "is %d; must be 1 to 255", x.Multiplier)
			}
			t.Multiplier = uint8(x.Multiplier)
		}
		out.timers = append(out.timers, t)
	}
	return out
}

func (c *checker) bfdInterval(field string, d *metav1.Duration, fallback, high time.Duration) time.Duration {
	const low = 10 * time.Millisecond
	if d == nil {
		return fallback
	}
	if d.Duration < low || d.Duration > high || d.Duration%time.Microsecond != 0 {
		c.bad(field, `is %q; must be from "%s" to "%s"`, d.Duration, low, high)
	}
	return d.Duration
}

// bfd adds the timers of the BFDConfigurations that select this node to the snapshot, ordered by object name.
func (b *builder) bfd() {
	slices.SortFunc(b.bfdConfigs, func(x, y Sourced) int { return cmp.Compare(x.Key.Name, y.Key.Name) })
	self := b.s.Node(b.opt.Node)
	for _, o := range b.bfdConfigs {
		if v := o.value.(bfdConfiguration); self != nil && (v.nodes == nil || v.nodes.Matches(self.Labels)) {
			b.s.BFD = append(b.s.BFD, v.timers...)
		}
	}
}
