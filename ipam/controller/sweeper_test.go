package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/ipam"
)

const (
	nodePath = "/api/v1/nodes/a"
	podsPath = "/api/v1/pods"

	healthyNode      = `{"apiVersion": "v1", "kind": "Node"}`
	outOfServiceNode = `{"apiVersion": "v1", "kind": "Node", "spec": {"taints": [{"key": "node.kubernetes.io/out-of-service"}]}}`
	noPods           = `{"apiVersion": "v1", "kind": "PodList"}`
	onePod           = `{"apiVersion": "v1", "kind": "PodList",
		"items": [{"metadata": {"namespace": "ns", "name": "db-1"}, "status": {"podIPs": [{"ip": "10.0.0.0"}]}}]}`
)

// sweep reconciles a key of the sweeper, and compares the delay until its next reconciliation.
func (r *rig) sweep(key string, want time.Duration) {
	r.t.Helper()
	if again, err := r.sweeper.reconcile(r.t.Context(), key); err != nil || again != want {
		r.t.Fatalf("%s: again in %v, error %v; want %v", key, again, err, want)
	}
}

func TestSweeperOfDeletedNode(t *testing.T) {
	const key, whole = nodeKey + "a", "a: a/db-1 a/q a"
	r := newRig(t)
	r.putBlock(testBlock("a", "a/db-1 a/q a"))
	r.objects[podsPath] = onePod
	r.sweeper.nodeChanged("a", false)
	r.now = r.now.Add(testNodeGrace - time.Second)
	r.sweep(key, time.Second)
	r.wantBlock("within the grace period", whole)

	r.sweeper.nodeChanged("a", true)
	r.now = r.now.Add(time.Hour)
	r.sweeper.nodeChanged("a", false)
	r.sweep(key, testNodeGrace)
	r.wantBlock("after the Node returned and was deleted again", whole)

	r.now = r.now.Add(testNodeGrace)
	r.objects[nodePath] = healthyNode
	r.sweep(key, 0)
	r.wantBlock("while only the cache lacks the Node", whole)

	delete(r.objects, nodePath)
	r.outage = true
	if _, err := r.sweeper.reconcile(t.Context(), key); err == nil {
		t.Error("no error during an outage")
	}
	r.wantBlock("during an outage", whole)

	r.outage = false
	r.sweep(key, recheckClaims)
	r.wantBlock("while a Pod exists", "a: a/db-1 - a")

	r.objects[podsPath] = noPods
	r.sweep(key, 0)
	r.wantBlock("without Pods", "")
}

// TestSweeperOfHolders checks that a holder is removed only if its Pod is gone and its node is switched off (I1).
func TestSweeperOfHolders(t *testing.T) {
	const key, held, vacant = holdersKey + "a", "b: a/db-1", "b: !" + replicaHandle
	start := func() *rig {
		r := newRig(t)
		b := testBlock("b", "a/db-1")
		b.Slots[0].Handle = replicaHandle
		b.Slots[0].Attrs[ipam.AttrStatefulSet] = "db"
		r.putBlock(b)
		r.objects[podsPath] = noPods
		return r
	}
	r := start()
	r.cache(r.nodes, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}})
	r.objects[nodePath] = healthyNode
	r.sweep(key, 0)
	r.wantBlock("after a forced deletion of the Pod", held)

	delete(r.objects, nodePath)
	r.sweep(key, 0)
	r.wantBlock("before the watch reports the Node's deletion", held)

	r.objects[nodePath] = outOfServiceNode
	r.objects[podsPath] = onePod
	r.sweep(key, recheckHolders)
	r.wantBlock("while the Pod exists", held)

	r.objects[podsPath] = noPods
	r.sweep(key, 0)
	r.wantBlock("out of service, without the Pod", vacant)

	r = start()
	r.sweep(key, testNodeGrace)
	r.wantBlock("within the grace period of a deleted Node", held)
	r.now = r.now.Add(testNodeGrace)
	r.sweep(key, 0)
	r.wantBlock("after the grace period", vacant)
}

func TestSweeperOfAbandonedBlock(t *testing.T) {
	for _, c := range []struct{ owner, slots, want string }{
		{"a", "", "a:"},
		{"", "b/p", ": b/p"},
		{"", "", ""},
	} {
		r := newRig(t)
		r.putBlock(testBlock(c.owner, c.slots))
		r.sweep(blockKey+r.blockCache.all()[0].obj.Name, 0)
		r.wantBlock("after the sweep", c.want)
	}
}
