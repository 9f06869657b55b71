package owner

import (
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOrdinaryPodCostsNothing(t *testing.T) {
	pod := &metav1.ObjectMeta{
		Labels:          map[string]string{labelMigration: "x"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Controller: new(true)}, {APIVersion: "kubevirt.io/v1", Kind: kindInstance}},
	}
	var kept metav1.ObjectMeta
	allocations := testing.AllocsPerRun(10, func() { KeepClaim(&kept, pod) })
	if allocations > 0 || !reflect.ValueOf(kept).IsZero() {
		t.Errorf("%v allocations; kept %+v", allocations, kept)
	}
}

func TestSplitReplica(t *testing.T) {
	for pod, want := range map[string]string{"web-0": "web", "web-1-12": "web-1", "web-01": "", "web-": "", "web": "", "7": ""} {
		if set, _, ok := splitReplica(pod); set != want || ok != (want != "") {
			t.Errorf("%s: got %q, %t", pod, set, ok)
		}
	}
}
