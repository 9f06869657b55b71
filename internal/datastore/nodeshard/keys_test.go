package nodeshard

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// TestWireGuardKeys checks both directions of a version skew between controller and agent.
func TestWireGuardKeys(t *testing.T) {
	data, _, err := encode([]Node{NodeOf(&metav1.ObjectMeta{Name: "a", Annotations: map[string]string{watch.AnnotationWireGuardKeyV6: "key"}})})
	if err != nil {
		t.Fatal(err)
	}
	if nodes, err := Decode(data); err != nil || nodes[0].Annotations[watch.AnnotationWireGuardKeyV6] != "key" {
		t.Errorf("%+v, %v", nodes, err)
	}
	// An older agent decompresses the shard and ignores the comment.
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	// An older controller writes no comment.
	var old bytes.Buffer
	w := gzip.NewWriter(&old)
	if _, err := io.Copy(w, r); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	if _, err := Decode(old.Bytes()); err == nil || !strings.Contains(err.Error(), "older release") {
		t.Errorf("a shard without keys was accepted: %v", err)
	}
}
