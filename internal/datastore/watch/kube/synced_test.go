package kube

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func TestRemovalOfSyncedObjects(t *testing.T) {
	peer := func(meta metav1.ObjectMeta) *item {
		meta.Name = "tor"
		return &item{Object: &v3.BGPPeer{ObjectMeta: meta, Spec: v3.BGPPeerSpec{PeerIP: "192.0.2.1"}}}
	}
	flux := metav1.ObjectMeta{Labels: map[string]string{"kustomize.toolkit.fluxcd.io/name": "policies"}}
	argo := metav1.ObjectMeta{Annotations: map[string]string{"argocd.argoproj.io/tracking-id": "policies:tor"}}
	nothing := func(*feed) error { return nil }
	for name, c := range map[string]struct {
		meta          metav1.ObjectMeta
		next          func(*feed) error // runs after the deletion
		during, after int               // the number of applied objects
	}{
		"written by hand":   {next: nothing},
		"pruned by Flux":    {meta: flux, next: nothing, during: 1},
		"pruned by Argo CD": {meta: argo, next: nothing, during: 1},
		"created again":     {meta: flux, next: func(f *feed) error { return f.Add(peer(flux)) }, during: 1, after: 1},
		"in a new list":     {meta: flux, next: func(f *feed) error { return f.Replace([]any{peer(flux)}, "2") }, during: 1, after: 1},
		"not in a new list": {meta: flux, next: func(f *feed) error { return f.Replace(nil, "2") }},
	} {
		t.Run(name, func(t *testing.T) {
			s := source(t, func(*model.Snapshot) {})
			f := s.feed("bgppeers.projectcalico.org")
			synctest.Test(t, func(t *testing.T) {
				for _, err := range []error{f.Add(peer(c.meta)), f.Delete(peer(c.meta)), c.next(f)} {
					if err != nil {
						t.Fatal(err)
					}
				}
				for _, want := range []int{c.during, c.after} {
					time.Sleep(syncedRemovalDelay - time.Millisecond)
					s.mu.Lock()
					if got := f.contents.len(); got != want {
						t.Errorf("%d objects are applied, want %d", got, want)
					}
					s.mu.Unlock()
				}
			})
		})
	}
}
