package kube

import (
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// TestOwnEgressPorts checks that a node reads its own claim from the source of the other nodes, and so in their order.
func TestOwnEgressPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newNodeRig(t, 0)
		own := rigNode(r.s.cfg.Node, 1)
		want := func(claim string) {
			t.Helper()
			var in watch.Input
			if r.n.addTo(&in); in.EgressPorts[own.Name] != claim || len(in.EgressPorts) != 1 || len(in.Objects) > 0 {
				t.Errorf("claims %v and %d other nodes, want %q", in.EgressPorts, len(in.Objects), claim)
			}
		}
		want("")
		for _, claim := range []string{"none", "requested=1024-2047"} {
			metav1.SetMetaDataAnnotation(&own.ObjectMeta, watch.AnnotationEgressPorts, claim)
			set := nodeshard.NewSet(0)
			set.Put(nodeshard.NodeOf(own))
			shards, err := set.Shards()
			r.must(err)
			r.must(r.n.apply(&shardCommit{shards: shards}))
			want(claim)
		}
		w := r.n.newWatch()
		w.replace(nil)
		want("")
		w.set(own)
		want("requested=1024-2047")
		w.remove(own)
		want("")
	})
}

// TestListedEgressPorts checks that a list of Nodes, whose objects are stripped, yields the claims. An agent that misses
// them takes the range of another node.
func TestListedEgressPorts(t *testing.T) {
	const claim = "active=1024-2047"
	node := rigNode("other", 1)
	metav1.SetMetaDataAnnotation(&node.ObjectMeta, watch.AnnotationEgressPorts, claim)
	whole, _ := stripNode(node)
	metadata, _ := stripOtherNode(&metav1.PartialObjectMetadata{ObjectMeta: node.ObjectMeta})
	for _, stripped := range []any{whole, metadata} {
		if got := nodeshard.NodeOf(stripped.(metav1.Object)).Annotations[watch.AnnotationEgressPorts]; got != claim {
			t.Errorf("%T has the claim %q, want %q", stripped, got, claim)
		}
	}
}
