package kube

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// otherNodesName names the other nodes in the status and in watch.PolicyUpdate.Pending.
const otherNodesName = "other nodes"

// otherNodes holds the nodes other than this one. They come from the controller's NodeShards, or from a watch of the
// Nodes; nodesource.go selects the source. The Source's mutex guards all fields.
//
// Invariant: a node is removed only if it is missing from a consistent set of shards or from the Node watch (I4).
type otherNodes struct {
	s     *Source
	table *table[entry] // without the addresses of the status, so that snapshots do not depend on the source
	ips   *table[nodeIPs]
	// wantIPs is true while policy selects nodes, and haveIPs when ips is complete.
	wantIPs, haveIPs bool

	// ownPorts is this node's watch.AnnotationEgressPorts as the source of the other nodes has it. A node must read its own
	// claim in order with the others, and the watch of its own Node can be ahead of them.
	ownPorts string

	shards    *shardSet
	shardFeed *feed
	watch     *nodeWatch // nil while the shards are current
	wake      chan struct{}

	source    nodeSource
	applied   *shardCommit // nil unless source is fromShards
	rejected  *shardCommit // the last commit that could not be used
	rejection error        // why
	reachable time.Time    // since when the API server has been reachable; zero if it is not
	hadOutage bool         // the API server has been unreachable
}

// nodeIPs are the addresses in a Node's status.
type nodeIPs struct{ internal, others []netip.Addr }

func (s *Source) newOtherNodes() *otherNodes {
	n := &otherNodes{s: s, table: entries(watch.KindNode, s.opt), shards: &shardSet{shards: map[string]nodeshard.Shard{}}, wake: make(chan struct{}, 1)}
	n.ips = newTable(func(old nodeIPs, obj metav1.Object) (nodeIPs, bool) {
		internal, others := watch.NodeIPs(obj.(*corev1.Node))
		return nodeIPs{internal, others}, !slices.Equal(old.internal, internal) || !slices.Equal(old.others, others)
	})
	n.ips.moved = func(name string, _, now *nodeIPs) {
		if now == nil {
			s.policy.policies.RemoveNodeIPs(name)
		} else {
			s.policy.policies.SetNodeIPs(name, now.internal, now.others)
		}
	}
	resource := nodeshard.Resource.GroupResource().String()
	n.shardFeed = &feed{
		s: s, lastWait: lastIgnoredWait, tried: make(chan struct{}), name: resource, resource: resource, contents: n.shards, onChange: n.changed,
		source: itemsAt(s.cfg.Clients.V3, nodeshard.Path, func() metav1.Object { return &nodeshard.Object{} }), sample: &item{},
	}
	own := s.feeds[0] // its state shows whether the API server is reachable
	own.onChange = func() {
		s.changed()
		n.changed()
	}
	return n
}

// changed updates the state of policy, and makes run check the source again.
func (n *otherNodes) changed() {
	if n.s.policy != nil {
		n.s.tellPending()
	}
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// put adds or updates a node. version is the Node's resourceVersion, or empty.
func (n *otherNodes) put(node nodeshard.Node, version string) bool {
	obj := node.Object()
	obj.ResourceVersion = version
	if n.haveIPs {
		n.ips.set(obj)
	}
	return n.table.set(&corev1.Node{ObjectMeta: obj.ObjectMeta})
}

// putOwn records this node, which is the zero Node if it is missing.
func (n *otherNodes) putOwn(node nodeshard.Node) (changed bool) {
	was := n.ownPorts
	n.ownPorts = node.Annotations[watch.AnnotationEgressPorts]
	return n.ownPorts != was
}

func (n *otherNodes) drop(name string) bool {
	dropped := n.table.drop(name)
	n.ips.drop(name)
	return dropped
}

// apply makes c the source of the other nodes. It changes nothing if it returns an error.
func (n *otherNodes) apply(c *shardCommit) error {
	before := n.applied
	if n.haveIPs != n.wantIPs {
		before = nil
	}
	nodes, err := c.nodesNotIn(before)
	if err != nil {
		return err
	}
	var replaced []string // the nodes that may be gone
	if before == nil {
		for name := range n.table.rows {
			replaced = append(replaced, name)
		}
	} else {
		old, err := before.nodesNotIn(c)
		if err != nil {
			return err
		}
		for name := range old {
			replaced = append(replaced, name)
		}
	}
	changed := n.source != fromShards
	n.use(fromShards, c)
	n.haveIPs = n.wantIPs
	if own, ok := nodes[n.s.cfg.Node]; ok || before == nil || slices.Contains(replaced, n.s.cfg.Node) {
		changed = n.putOwn(own) || changed
		delete(nodes, n.s.cfg.Node)
	}
	for _, node := range nodes {
		changed = n.put(node, "") || changed
	}
	for _, name := range replaced {
		if _, ok := nodes[name]; !ok {
			changed = n.drop(name) || changed
		}
	}
	if changed {
		n.s.changed()
	}
	return nil
}

// setWantIPs starts or stops passing the addresses in the Nodes' status to policy.
func (n *otherNodes) setWantIPs(want bool) {
	if want == n.wantIPs {
		return
	}
	n.wantIPs, n.haveIPs = want, false
	n.ips.replace(nil)
	if n.watch != nil {
		n.stopWatch()
		n.watch = n.newWatch()
	}
	n.changed()
}

// addTo adds the nodes to in, and reports whether they were read.
func (n *otherNodes) addTo(in *watch.Input) (synced bool) {
	for _, e := range n.table.rows {
		e.add(in)
	}
	in.EgressPorts = map[string]string{n.s.cfg.Node: n.ownPorts}
	if n.watch != nil {
		if p, ok := n.watch.problem(); ok {
			in.Problems = append(in.Problems, p)
		}
	}
	return n.source != noSource
}

// pending returns the entries for watch.PolicyUpdate.Pending.
func (n *otherNodes) pending() (names []string) {
	if n.source == noSource {
		names = append(names, otherNodesName)
	}
	if n.wantIPs && !n.haveIPs {
		names = append(names, "addresses of "+otherNodesName)
	}
	return names
}

// behind reports whether policy may have outdated nodes. missing reports whether a feed may have missed events.
func (n *otherNodes) behind(now time.Time, missing func(*feed) bool) bool {
	if n.source == fromShards {
		return n.wantIPs && (missing(n.shardFeed) || !now.Before(n.applied.late()))
	}
	return n.watch != nil && missing(n.watch.feed)
}
