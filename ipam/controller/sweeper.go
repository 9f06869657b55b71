package controller

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/ipam"
)

// Prefixes of the sweeper's queue keys, followed by a Node name or an IPAMBlock name.
const (
	nodeKey  = "node/"
	blockKey = "block/"
)

// recheckClaims is how long to wait before listing a deleted node's pods again, while they still use addresses.
const recheckClaims = 30 * time.Second

// sweeper releases the addresses and blocks of deleted nodes, and deletes empty blocks without an owner.
type sweeper struct {
	*controller.Worker
	log        *slog.Logger
	core       *builtin.Client
	api        *kubeapi.Clients // reads KubeVirt's objects; nil during a takeover
	blocks     blockClient
	blockCache *blockCache
	nodes      cache.Store
	grace      time.Duration
	cooldown   func() time.Duration
	now        func() time.Time
	counts     *counters
	event      controller.EventFunc
	// besideCalico limits the sweeper to the work that calico-kube-controllers does not do.
	besideCalico bool
	// storesLabels is false during a takeover, because Calico's blocks have no labels.
	storesLabels bool

	mu   sync.Mutex
	gone map[string]time.Time // when each deleted node was first seen to be missing
}

func newSweeper(t *term) *sweeper {
	s := &sweeper{
		log: t.Log, core: t.Clients.Core, api: t.Clients, blocks: t.blockClient, blockCache: t.blockCache, nodes: t.nodes.GetStore(),
		grace: t.cfg.NodeGrace, cooldown: t.cooldown, now: t.Now, counts: t.counts, event: t.Event, storesLabels: true, gone: map[string]time.Time{},
	}
	s.Worker = controller.NewWorker("departed nodes", t.Log, s.reconcile)
	return s
}

// start queues all nodes and blocks. The informers must have synced.
func (s *sweeper) start() {
	for _, n := range s.blockCache.nodes() {
		s.Add(nodeKey + n)
	}
	for _, e := range s.blockCache.all() {
		s.blockChanged(nil, e)
	}
}

// nodeChanged is called when a Node is added or deleted.
func (s *sweeper) nodeChanged(name string, exists bool) {
	s.mu.Lock()
	if _, known := s.gone[name]; exists {
		delete(s.gone, name)
	} else if !known {
		s.gone[name] = s.now()
	}
	s.mu.Unlock()
	s.Add(nodeKey + name)
	if !exists {
		s.Add(holdersKey + name)
		s.Add(alternatesKey + name)
	}
}

// blockChanged queues a block's nodes that are deleted or out of service, and the block itself if it needs a write.
func (s *sweeper) blockChanged(_, now *entry) {
	if now == nil || now.block == nil {
		return
	}
	for _, n := range now.nodes {
		node, exists, _ := s.nodes.GetByKey(n) // an informer's store never returns an error
		if !exists || outOfService(node.(*corev1.Node)) {
			s.Add(holdersKey + n)
		}
		if !exists {
			s.Add(nodeKey + n)
		}
		if s.isDown(n) {
			s.Add(alternatesKey + n)
		}
	}
	if abandoned(now.block) || s.needsRepair(now) {
		s.Add(blockKey + now.obj.Name)
	}
}

// abandoned reports whether a block is empty and no node owns it.
func abandoned(b *ipam.Block) bool {
	return (b.Affinity == "" || b.Affinity == loadBalancerAffinity || b.Affinity == egressAffinity) && used(b) == 0
}

func (s *sweeper) reconcile(ctx context.Context, key string) (time.Duration, error) {
	if name, ok := strings.CutPrefix(key, blockKey); ok {
		return s.reconcileBlock(ctx, name)
	}
	if node, ok := strings.CutPrefix(key, holdersKey); ok {
		return s.reconcileHolders(ctx, node)
	}
	if node, ok := strings.CutPrefix(key, alternatesKey); ok {
		return s.reconcileAlternates(ctx, node)
	}
	return s.reconcileNode(ctx, strings.TrimPrefix(key, nodeKey))
}

// reconcileBlock repairs a block, or deletes an abandoned one once the cooldown of all its addresses has expired.
func (s *sweeper) reconcileBlock(ctx context.Context, name string) (time.Duration, error) {
	e := s.blockCache.get(name)
	if e == nil || e.block == nil {
		return 0, nil
	}
	if s.needsRepair(e) {
		return 0, s.repair(ctx, e)
	}
	if !abandoned(e.block) {
		return 0, nil
	}
	if wait := cooldownEnd(e.block, s.cooldown()).Sub(s.now()); wait > 0 && s.cooldown() > 0 {
		return wait, nil
	}
	return 0, s.remove(ctx, e)
}

func (s *sweeper) remove(ctx context.Context, e *entry) error {
	err := s.blocks.remove(ctx, e.obj)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	s.blockCache.drop(e.obj)
	s.counts.blocksDeleted.Inc()
	s.log.Info("block deleted: no node owns it and none of its addresses is in use", "block", e.cidr.String())
	return nil
}

// goneSince returns when the Node was first seen to be missing. It returns false if the Node exists.
func (s *sweeper) goneSince(node string) (time.Time, bool) {
	if _, exists, _ := s.nodes.GetByKey(node); exists {
		return time.Time{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.gone[node]; !ok {
		s.gone[node] = s.now()
	}
	return s.gone[node], true
}

func (s *sweeper) reconcileNode(ctx context.Context, node string) (time.Duration, error) {
	since, gone := s.goneSince(node)
	if !gone {
		return 0, nil
	}
	var dirty []*entry
	for _, e := range s.blockCache.ofNode(node) {
		if e.block != nil && referencesNode(e.block, node) {
			dirty = append(dirty, e)
		}
	}
	if len(dirty) == 0 {
		s.forget(node)
		return 0, nil
	}
	if s.besideCalico && !hasStash(dirty, node) {
		return 0, nil
	}
	if wait := since.Add(s.grace).Sub(s.now()); wait > 0 {
		return wait, nil
	}
	if still, err := s.confirm(ctx, node); err != nil || !still {
		return 0, err
	}
	c, err := s.claims(ctx, node)
	if err != nil {
		return 0, err
	}
	var again time.Duration
	for _, e := range dirty {
		held, err := s.sweepBlock(ctx, e, node, c)
		if err != nil {
			return 0, err
		}
		if held {
			again = min(recheckClaims, max(s.grace, time.Second))
		}
	}
	return again, nil
}

// forget drops a deleted node from s.gone once no block refers to it, so that the map does not grow forever.
func (s *sweeper) forget(node string) {
	if len(s.blockCache.ofNode(node)) > 0 {
		return
	}
	s.mu.Lock()
	delete(s.gone, node)
	s.mu.Unlock()
}

// departed returns the number of deleted nodes that blocks still refer to.
func (s *sweeper) departed() int {
	n := 0
	for _, node := range s.blockCache.nodes() {
		if _, exists, _ := s.nodes.GetByKey(node); !exists {
			n++
		}
	}
	return n
}

// confirm reports whether the Node is deleted. It reads from the API server, because the cache may be stale.
func (s *sweeper) confirm(ctx context.Context, node string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	_, err := s.core.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("read node %s: %w", node, err)
	}
	return err != nil, nil
}

// claims lists the node's pods from the API server and returns their claims.
func (s *sweeper) claims(ctx context.Context, node string) (claims, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	pods, err := s.core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String()})
	if err != nil {
		return claims{}, fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	return claimsOf(pods.Items), nil
}

// sweepBlock writes the result of sweep. It reports whether the node still has addresses in use in the block.
func (s *sweeper) sweepBlock(ctx context.Context, e *entry, node string, c claims) (held bool, err error) {
	w := sweep(e.block, node, c, s.now(), s.cooldown())
	if w.block == nil {
		return w.held > 0, nil
	}
	if w.block.Affinity == "" && used(w.block) == 0 && s.cooldown() == 0 {
		err = s.remove(ctx, e)
	} else {
		o, uerr := s.blocks.update(ctx, e.obj, w.block)
		if err = uerr; err == nil {
			s.blockCache.written(o)
		}
	}
	if err != nil {
		return false, err
	}
	s.counts.addressesFreed.Add(float64(w.released))
	s.log.Info("released addresses of a deleted node", "node", node, "block", e.cidr.String(),
		"freed", w.released, "claimedByPods", w.held, "nowOwnedBy", w.block.Affinity)
	return w.held > 0, nil
}
