package node

import (
	"context"

	corev1 "k8s.io/api/core/v1"
)

// SetNode receives a version of the Node from the datastore's watch, or nil while there is none. It does not block.
// Calls must not overlap.
func (r *Reporter) SetNode(n *corev1.Node) {
	select {
	case <-r.versions:
	default:
	}
	r.versions <- n
}

// follow handles the versions beside the writes, which can take long.
func (r *Reporter) follow(ctx context.Context) {
	for {
		var n *corev1.Node
		select {
		case <-ctx.Done():
			return
		case n = <-r.versions:
		}
		r.show(n)
		if n != nil && r.cfg.ShutsDown != nil {
			r.cfg.ShutsDown(ShutsDown(n))
		}
		if n != nil && r.cfg.Uninstalling != nil {
			r.cfg.Uninstalling(uninstalling(n))
		}
		r.poke()
	}
}
