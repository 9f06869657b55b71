package kube

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// syncedRemovalDelay is the time for which a synced object stays applied after its deletion. A commit that moves an object
// to the other API group deletes it and creates its successor in separate requests. Without the delay, a default-deny
// policy or a BGP peer would be missing between them.
const syncedRemovalDelay = 2 * time.Second

// isSynced reports whether Flux, Argo CD, Helm or the copier of crd.projectcalico.org/v1 has written a custom resource.
func isSynced(obj metav1.Object) bool {
	if _, custom := obj.(*item); !custom {
		return false
	}
	for _, label := range []string{"kustomize.toolkit.fluxcd.io/name", "argocd.argoproj.io/instance"} {
		if obj.GetLabels()[label] != "" {
			return true
		}
	}
	for _, annotation := range []string{"argocd.argoproj.io/tracking-id", "meta.helm.sh/release-name", takeover.CopyRecordAnnotation} {
		if obj.GetAnnotations()[annotation] != "" {
			return true
		}
	}
	return false
}

// removeLater removes an object after syncedRemovalDelay, unless it is created again or the feed lists all objects.
// The Source's mutex is held.
func (f *feed) removeLater(obj metav1.Object) {
	key := rowKey(obj.GetNamespace(), obj.GetName())
	if f.deleted == nil {
		f.deleted = map[string]metav1.Object{}
	}
	f.deleted[key] = obj
	time.AfterFunc(syncedRemovalDelay, func() {
		f.s.mu.Lock()
		defer f.s.mu.Unlock()
		if f.deleted[key] == obj {
			delete(f.deleted, key)
			f.remove(obj)
		}
	})
}

// remove removes an object now. The Source's mutex is held.
func (f *feed) remove(obj metav1.Object) {
	if !f.ended && f.contents.remove(obj) {
		f.onChange()
	}
}
