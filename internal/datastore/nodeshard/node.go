package nodeshard

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

const (
	// maxAnnotation limits the length of an annotation's value. No valid value is that long. Agents write these
	// annotations, so without a limit one agent's token could fill a shard.
	maxAnnotation = 256
	// maxDecoded limits the size of a shard before compression.
	maxDecoded = 8 << 20
)

// annotations lists the annotations that agents read of other nodes.
var annotations = []string{
	watch.AnnotationIPv4Address, watch.AnnotationIPv6Address, watch.AnnotationASNumber, watch.AnnotationRouteReflectorClusterID,
	watch.AnnotationIPv4IPIPTunnelAddr, watch.AnnotationIPv4VXLANTunnelAddr, watch.AnnotationVXLANTunnelMACAddr,
	watch.AnnotationIPv6VXLANTunnelAddr, watch.AnnotationVXLANTunnelMACAddrV6, watch.AnnotationDrain,
	watch.AnnotationWireGuardKey, watch.AnnotationWireGuardKeyV6, watch.AnnotationWireGuardAddr, watch.AnnotationWireGuardAddrV6,
	watch.AnnotationEgressPorts,
}

// Copies reports whether NodeOf copies an annotation.
func Copies(key string) bool { return slices.Contains(annotations, key) }

// withKeys is in the gzip comment of a shard whose controller copies the WireGuard annotations. Without it a node that
// has no key looks like one whose key was omitted. Older agents ignore the comment, so Format is unchanged.
const withKeys = "wireguard"

// Node is the part of a Node object that the agents of other nodes read.
type Node struct {
	Name        string               `json:"name"`
	UID         types.UID            `json:"uid"`
	Labels      map[string]string    `json:"labels,omitempty"`
	Annotations map[string]string    `json:"annotations,omitempty"`
	Addresses   []corev1.NodeAddress `json:"addresses,omitempty"`
}

// NodeOf extracts a Node from a *corev1.Node, or without addresses from a Node's metadata.
func NodeOf(obj metav1.Object) Node {
	n := Node{Name: obj.GetName(), UID: obj.GetUID(), Labels: obj.GetLabels()}
	for _, key := range annotations {
		value, ok := obj.GetAnnotations()[key]
		if !ok {
			continue
		}
		if len(value) > maxAnnotation {
			value = strings.ToValidUTF8(value[:maxAnnotation-3], "") + "..."
		}
		if n.Annotations == nil {
			n.Annotations = map[string]string{}
		}
		n.Annotations[key] = value
	}
	if full, ok := obj.(*corev1.Node); ok {
		n.Addresses = full.Status.Addresses
	}
	return n
}

// Object is the inverse of NodeOf.
func (n *Node) Object() *corev1.Node {
	return &corev1.Node{
		Name: n.Name, UID: n.UID, Labels: n.Labels, Annotations: n.Annotations,
		Status: corev1.NodeStatus{Addresses: n.Addresses},
	}
}

func (n *Node) equal(m *Node) bool {
	return n.UID == m.UID && maps.Equal(n.Labels, m.Labels) && maps.Equal(n.Annotations, m.Annotations) && slices.Equal(n.Addresses, m.Addresses)
}

// encode returns the compressed form of nodes, and its size before compression. Equal nodes give equal bytes.
func encode(nodes []Node) (data []byte, decoded int, err error) {
	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	text, err := json.Marshal(nodes)
	if err != nil {
		return nil, 0, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Comment = withKeys
	if _, err := w.Write(text); err != nil {
		return nil, 0, err
	}
	if err := w.Close(); err != nil {
		return nil, 0, err
	}
	return out.Bytes(), len(text), nil
}

// Decode reads Object.Nodes, a JSON array compressed with gzip.
func Decode(data []byte) ([]Node, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	if !slices.Contains(strings.Fields(r.Comment), withKeys) {
		return nil, errors.New("the controller is of an older release, which omits WireGuard keys")
	}
	text, err := io.ReadAll(io.LimitReader(r, maxDecoded+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxDecoded {
		return nil, fmt.Errorf("more than %d bytes after decompression", maxDecoded)
	}
	var nodes []Node
	if err := json.Unmarshal(text, &nodes); err != nil {
		return nil, err
	}
	return nodes, nil
}
