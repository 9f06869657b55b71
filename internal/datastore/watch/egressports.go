package watch

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/egress/ports"
)

// AnnotationEgressPorts has a node's ranges of source ports, as a ports.Claim. The node's agent writes it.
const AnnotationEgressPorts = "causeway-net.github.io/egress-ports"

// KindEgressPorts is the kind of EgressPorts.
const KindEgressPorts = "EgressPorts"

// EgressPorts carries AnnotationEgressPorts in a directory datastore, where agents do not write Nodes.
type EgressPorts struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
}

// egressPorts is the value of AnnotationEgressPorts.
type egressPorts string

// egressPorts reports an invalid value. It counts as a claim without ranges, and does not invalidate the Node.
func (c *checker) egressPorts(annotations map[string]string) egressPorts {
	text := annotations[AnnotationEgressPorts]
	if _, err := ports.Parse(text); err != nil {
		c.ignored(annotation(AnnotationEgressPorts), "%v; remove it, and the node's agent writes it again", err)
	}
	return egressPorts(text)
}

// egressPorts sets the claims that do not come from the Node objects. The nodes must be sorted.
func (b *builder) egressPorts() {
	set := func(node, claim string) {
		if n := b.s.Node(node); n != nil {
			n.EgressPorts = claim
		}
	}
	for _, o := range b.portObjects {
		set(o.Key.Name, string(o.value.(egressPorts)))
	}
	for node, claim := range b.EgressPorts {
		set(node, claim)
	}
}
