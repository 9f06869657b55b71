package kube

import (
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// HandlePrefix begins the labels that index a block by its persistent handles. Their values are empty.
const HandlePrefix = "causeway-net.github.io/handle-"

func handleLabel(handle string) string { return HandlePrefix + model.NodeMark(handle) }

// vacantLabel marks a block with a vacant address of the namespace. No handle contains a slash.
func vacantLabel(namespace string) string { return handleLabel("vacant/" + namespace) }

// HandleLabels returns the labels without which ADD does not find or count the block's persistent addresses.
func HandleLabels(b *ipam.Block) map[string]string {
	out := map[string]string{}
	for _, s := range b.Slots {
		if handle := s.IndexedHandle(); handle != "" {
			out[handleLabel(handle)] = ""
		}
		if namespace := s.VacantIn(); namespace != "" {
			out[vacantLabel(namespace)] = ""
		}
	}
	return out
}

// Indexed reports whether a block that the Store returned has all its HandleLabels. Any Update adds them.
func Indexed(b *ipam.Block) bool {
	o, ok := b.Stored.(*object)
	if !ok {
		return false
	}
	for label := range HandleLabels(b) {
		if _, ok := o.labels[label]; !ok {
			return false
		}
	}
	return true
}
