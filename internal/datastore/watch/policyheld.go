package watch

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// HeldPods delays updates of local pods while the source may not have delivered all policies. A pod without an object
// has all its traffic dropped. Publishing the object early could allow traffic that an unread policy denies.
type HeldPods struct{ changes changeSet }

// Hold stores the local pods of u, and returns an update with the remaining changes.
func (h *HeldPods) Hold(u *PolicyUpdate) *PolicyUpdate {
	if h.changes == nil {
		h.changes = changeSet{}
	}
	out := *u
	out.changes = slices.DeleteFunc(slices.Clone(u.changes), func(c policyChange) bool {
		if ep, ok := c.value.(model.PolicyEndpoint); ok && ep.UID != "" { // only local pods have a UID
			h.changes.set(ep)
			return true
		}
		delete(h.changes, c.key) // the pod was deleted or is now on another node
		return false
	})
	return &out
}

// Release returns u with the held pods prepended, and empties h.
func (h *HeldPods) Release(u *PolicyUpdate) *PolicyUpdate {
	out := *u
	out.changes = slices.Concat(h.changes.take(), u.changes)
	h.changes = nil
	return &out
}
