package node

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// UninstallTaint is on a Node while `causewayctl uninstall` runs. It keeps new pods off the node. Unlike a cordon, it
// also stops DaemonSets, and its removal does not undo an operator's cordon.
const UninstallTaint = "causeway-net.github.io/uninstall"

// uninstalling reports whether the Node has UninstallTaint.
func uninstalling(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == UninstallTaint })
}
