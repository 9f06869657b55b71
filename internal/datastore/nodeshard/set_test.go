package nodeshard

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

func testNode(i, labels int) Node {
	n := Node{Name: fmt.Sprintf("node-%d", i), UID: types.UID(rand.Text()), Labels: map[string]string{}}
	for j := range labels {
		n.Labels[fmt.Sprintf("feature.node.kubernetes.io/cpu-cpuid.FLAG%d", j)] = "true"
	}
	return n
}

// randomLabels adds about size bytes that gzip cannot compress below 60 %.
func randomLabels(n Node, size int) Node {
	for range size / 52 {
		n.Labels[rand.Text()] = rand.Text()
	}
	return n
}

func shardsOf(t *testing.T, s *Set) []Shard {
	t.Helper()
	shards, err := s.Shards()
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for _, shard := range shards {
		nodes, err := Decode(shard.Data)
		if err != nil {
			t.Fatal(err)
		}
		count += len(nodes)
		if object, _ := json.Marshal(Object{Nodes: shard.Data}); len(object) > 1<<20 {
			t.Fatalf("a shard has %d bytes", len(object))
		}
	}
	if count != s.Len() {
		t.Fatalf("the shards have %d of %d nodes", count, s.Len())
	}
	return shards
}

// TestCostOfAChange checks that one change rewrites one small shard, at any cluster size (I8).
func TestCostOfAChange(t *testing.T) {
	for _, size := range []int{100, 5000} {
		s := NewSet(0)
		for i := range size {
			s.Put(testNode(i, 100))
		}
		before := shardsOf(t, s)
		s.Put(testNode(7, 101))
		changed, total := 0, 0
		for i, shard := range shardsOf(t, s) {
			total += len(shard.Data)
			if shard.Sum != before[i].Sum {
				changed += len(shard.Data)
			}
		}
		t.Logf("%d nodes with 100 labels: %d shards, %d bytes in all, %d for one change", size, len(before), total, changed)
		if changed == 0 || changed > 5000 {
			t.Errorf("%d nodes: a change rewrites %d bytes", size, changed)
		}
	}
}

func TestResize(t *testing.T) {
	s := NewSet(0)
	for i := range 65 {
		s.Put(testNode(i, 1))
	}
	for _, step := range []struct{ nodes, shards int }{{65, 4}, {64, 4}, {16, 4}, {15, 2}, {0, 1}} {
		for i := step.nodes; i < 65; i++ {
			s.Delete(testNode(i, 0).Name)
		}
		if got := len(shardsOf(t, s)); got != step.shards {
			t.Errorf("%d nodes have %d shards, want %d", step.nodes, got, step.shards)
		}
	}
}

func TestLargeNodes(t *testing.T) {
	s := NewSet(0)
	for i := range 3 {
		s.Put(randomLabels(testNode(i, 0), 350<<10))
	}
	first := shardsOf(t, s)
	if len(first) < 2 || Digest(shardsOf(t, s)) != Digest(first) {
		t.Errorf("%d shards, or they changed without a reason", len(first))
	}
	s = NewSet(0)
	s.Put(randomLabels(testNode(9, 0), 1<<20))
	if _, err := s.Shards(); err == nil || !strings.Contains(err.Error(), "node node-9: its ") {
		t.Errorf("a node that fits into no shard: %v", err)
	}
}

// TestNodeOf checks that a Node means the same to an agent after it has passed through a shard.
func TestNodeOf(t *testing.T) {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", UID: "u", Labels: map[string]string{"rack": "1"}, Annotations: map[string]string{
		watch.AnnotationIPv4Address: "10.0.0.1/24", watch.AnnotationIPv6Address: "fd00::1/64", watch.AnnotationASNumber: "65001",
		watch.AnnotationRouteReflectorClusterID: "224.0.0.1", watch.AnnotationDrain: "true",
		watch.AnnotationIPv4IPIPTunnelAddr: "10.1.0.1", watch.AnnotationIPv4VXLANTunnelAddr: "10.1.0.2", watch.AnnotationIPv6VXLANTunnelAddr: "fd01::1",
		watch.AnnotationVXLANTunnelMACAddr: "66:00:00:00:00:01", watch.AnnotationVXLANTunnelMACAddrV6: "66:00:00:00:00:02",
	}}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeExternalIP, Address: "203.0.113.1"}}}}
	s := NewSet(0)
	s.Put(NodeOf(n))
	nodes, err := Decode(shardsOf(t, s)[0].Data)
	if err != nil || !reflect.DeepEqual(nodes[0].Object(), n) {
		t.Fatalf("got %+v, %v", nodes, err)
	}

	n = n.DeepCopy()
	n.ResourceVersion, n.Annotations["projectcalico.org/other"] = "2", "x"
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, LastHeartbeatTime: metav1.Now()}}
	if s.Put(NodeOf(n)) {
		t.Error("a heartbeat or an unused annotation changes a shard")
	}
	n.Annotations[watch.AnnotationASNumber] = strings.Repeat("ü", 100_000)
	long := NodeOf(n)
	if got := len(long.Annotations[watch.AnnotationASNumber]); got > maxAnnotation || watch.Check(long.Object(), watch.Options{}).Valid() {
		t.Errorf("an annotation of 200 kB has %d bytes in the shard, or became valid", got)
	}
}

func TestDecodeErrors(t *testing.T) {
	compress := func(text string) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		if _, err := w.Write([]byte(text)); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	valid := compress(`[{"name":"a"}]`)
	for name, data := range map[string][]byte{
		"empty": nil, "not gzip": []byte("[]"), "truncated": valid[:len(valid)-4], "not an array": compress("{}"),
		"too large": compress("[" + strings.Repeat(" ", maxDecoded) + "]"),
	} {
		if _, err := Decode(data); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
