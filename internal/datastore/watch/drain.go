package watch

import corev1 "k8s.io/api/core/v1"

// AnnotationDrain set to "true" on a Node moves BGP traffic away from the node.
const AnnotationDrain = "causeway-net.github.io/drain"

// drain reports whether AnnotationDrain is "true". An invalid value is reported and treated as "false".
func (c *checker) drain(n *corev1.Node) bool {
	switch v := n.Annotations[AnnotationDrain]; v {
	case "true":
		return true
	case "", "false":
	default:
		c.ignored(annotation(AnnotationDrain), `is %q; must be "true" or "false"`, v)
	}
	return false
}
