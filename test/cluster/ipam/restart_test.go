package ipam_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/ipam"
)

// TestListAfterRestart: a new Store reads its blocks after other objects have advanced etcd's revision. With etcd 3.4
// (CAUSEWAY_KUBERNETES_BIN) the watch cache of IPAMBlocks never reaches that revision.
func TestListAfterRestart(t *testing.T) {
	ready(t)
	if err := store(t, "node-0").Create(t.Context(), newBlock("10.0.0.0/26", "node-0")); err != nil {
		t.Fatal(err)
	}
	other := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "other-"}}
	if _, err := clients(t).Core.CoreV1().Namespaces().Create(t.Context(), other, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	list, err := ipam.Collect(store(t, "node-0").List(t.Context(), ipam.Query{Owner: "node-0"}))
	if err != nil || len(list) != 1 {
		t.Errorf("%d blocks, %v", len(list), err)
	}
}
