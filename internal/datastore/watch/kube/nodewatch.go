package kube

import (
	"context"
	"encoding/json"
	"hash/maphash"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

// nodeWatch is the watch of all Nodes, which an agent uses while the NodeShards are unusable. It receives every
// status update of every kubelet: about 1 kB as metadata, and 8 kB or more with the status.
type nodeWatch struct {
	*feed
	nodes      *otherNodes
	withStatus bool               // policy needs the addresses in the status
	stop       context.CancelFunc // nil until the feed runs

	seed    maphash.Seed
	hashes  map[string]uint64 // of each nodeshard.Node, by name
	version uint64            // the highest resourceVersion at which a nodeshard.Node changed
}

func (n *otherNodes) newWatch() *nodeWatch {
	s := n.s
	w := &nodeWatch{nodes: n, withStatus: n.wantIPs, seed: maphash.MakeSeed(), hashes: map[string]uint64{}}
	narrow := func(o *metav1.ListOptions) {
		if o.ResourceVersion == "0" { // "0" accepts a cache that is older than the shards
			o.ResourceVersion = ""
		}
	}
	w.feed = &feed{
		s: s, lastWait: lastWait, tried: make(chan struct{}), name: otherNodesName, resource: "nodes", needed: true, contents: w,
		source: metadataOf(s.cfg.Clients, corev1.SchemeGroupVersion.WithResource("nodes"), narrow), sample: &metav1.PartialObjectMetadata{}, strip: stripOtherNode,
		onChange: func() {
			s.changed()
			n.changed()
		},
	}
	if w.withStatus {
		w.source, w.sample, w.strip = kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Nodes(), narrow), &corev1.Node{}, stripNode
	}
	return w
}

func (w *nodeWatch) len() int { return len(w.hashes) }

func (w *nodeWatch) hash(node nodeshard.Node) uint64 {
	if !w.withStatus {
		node.Addresses = nil
	}
	data, _ := json.Marshal(node) // strings cannot fail
	return maphash.Bytes(w.seed, data)
}

func (w *nodeWatch) advance(obj metav1.Object) {
	version, _ := strconv.ParseUint(obj.GetResourceVersion(), 10, 64) // 0 leaves the decision to matches
	w.version = max(w.version, version)
}

func (w *nodeWatch) set(obj metav1.Object) bool {
	node := nodeshard.NodeOf(obj)
	if node.Name == w.s.cfg.Node {
		return w.nodes.putOwn(node)
	}
	if hash := w.hash(node); w.hashes[node.Name] != hash {
		w.hashes[node.Name] = hash
		w.advance(obj)
	}
	return w.nodes.put(node, obj.GetResourceVersion())
}

func (w *nodeWatch) remove(obj metav1.Object) bool {
	if obj.GetName() == w.s.cfg.Node {
		return w.nodes.putOwn(nodeshard.Node{})
	}
	delete(w.hashes, obj.GetName())
	w.advance(obj)
	return w.nodes.drop(obj.GetName())
}

// replace makes the watch the source of the other nodes.
func (w *nodeWatch) replace(objs []any) bool {
	n := w.nodes
	n.use(fromWatch, nil)
	n.haveIPs = n.wantIPs && w.withStatus
	w.hashes, w.version = make(map[string]uint64, len(objs)), 0
	n.putOwn(nodeshard.Node{})
	for _, obj := range objs {
		w.set(obj.(metav1.Object))
	}
	for name := range n.table.rows {
		if _, ok := w.hashes[name]; !ok {
			n.drop(name)
		}
	}
	return true
}

// matches reports whether a switch to c changes no node, now or by replaying changes that this watch has delivered.
func (w *nodeWatch) matches(c *shardCommit) (bool, error) {
	if c.version < w.version {
		return false, nil
	}
	nodes, err := c.nodesNotIn(nil)
	if delete(nodes, w.s.cfg.Node); err != nil || len(nodes) != len(w.hashes) {
		return false, err
	}
	for name, node := range nodes {
		if w.hashes[name] != w.hash(node) {
			return false, nil
		}
	}
	return true, nil
}
