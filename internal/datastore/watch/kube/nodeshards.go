package kube

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

// shardCommit is an index with the shards that match it. It is immutable.
type shardCommit struct {
	index   nodeshard.Index
	version uint64 // index.NodesVersion
	shards  []nodeshard.Shard
	// renewed is the local time at which the index arrived. Only for the first index, which may be of any age, it is
	// derived from the controller's clock. A clock difference makes that index look old.
	renewed time.Time
	// steadySince is the start of the uninterrupted series of renewals that ends with this one.
	steadySince time.Time
}

// late returns the time after which the next renewal is overdue.
func (c *shardCommit) late() time.Time { return c.renewed.Add(c.index.Interval() * 3 / 2) }

// shardSet is the contents of the feed of NodeShards.
type shardSet struct {
	index  *nodeshard.Index
	shards map[string]nodeshard.Shard // by name
	commit *shardCommit               // the last consistent state; nil if there was none
	fault  error                      // why the current objects are not consistent
	// replicas serve the pods. They do not depend on the index.
	replicas []podstream.Replica
}

func (t *shardSet) len() int { return len(t.shards) }

func (t *shardSet) set(obj metav1.Object) bool {
	t.store(obj)
	t.verify()
	return true
}

func (t *shardSet) remove(obj metav1.Object) bool {
	t.drop(obj.GetName())
	t.verify()
	return true
}

func (t *shardSet) replace(objs []any) bool {
	t.index, t.replicas, t.shards = nil, nil, map[string]nodeshard.Shard{}
	for _, obj := range objs {
		t.store(obj.(metav1.Object))
	}
	t.verify()
	return true
}

// store treats an object that cannot be decoded as missing.
func (t *shardSet) store(obj metav1.Object) {
	switch o, ok := obj.(*item).Object.(*nodeshard.Object); {
	case !ok:
		t.drop(obj.GetName())
	case o.Name == nodeshard.IndexName:
		t.index = o.Index
	case o.Name == nodeshard.ReplicasName:
		t.replicas = nil
		for _, r := range o.Replicas {
			t.replicas = append(t.replicas, r.Replica)
		}
		slices.SortFunc(t.replicas, func(a, b podstream.Replica) int { return strings.Compare(a.Address, b.Address) })
	default:
		t.shards[o.Name] = nodeshard.NewShard(o.Nodes)
	}
}

func (t *shardSet) drop(name string) {
	switch name {
	case nodeshard.IndexName:
		t.index = nil
	case nodeshard.ReplicasName:
		t.replicas = nil
	}
	delete(t.shards, name)
}

// verify records a new commit if the objects are consistent. It runs at each event, because the next write of a shard
// ends that state.
func (t *shardSet) verify() {
	var c *shardCommit
	if c, t.fault = t.assemble(); t.fault != nil {
		return
	}
	now, last := time.Now(), t.commit
	switch {
	case last == nil:
		c.renewed = now.Add(-min(now.Sub(c.index.RenewTime.Time).Abs(), time.Hour))
	case last.index.RenewTime.Equal(&c.index.RenewTime):
		return
	default:
		c.renewed = now
	}
	c.steadySince = c.renewed
	if last != nil && now.Before(last.late()) {
		c.steadySince = last.steadySince
	}
	t.commit = c
}

func (t *shardSet) assemble() (*shardCommit, error) {
	switch {
	case t.index == nil:
		return nil, errors.New("the controller has published no NodeShard index")
	case t.index.Format != nodeshard.Format:
		return nil, fmt.Errorf("the NodeShards have format %d, and this release reads format %d", t.index.Format, nodeshard.Format)
	}
	version, err := strconv.ParseUint(t.index.NodesVersion, 10, 64)
	if err != nil || t.index.Shards < 1 {
		return nil, errors.New("the NodeShard index is malformed")
	}
	c := &shardCommit{index: *t.index, version: version}
	for i := range t.index.Shards {
		shard, ok := t.shards[nodeshard.ShardName(i)]
		if !ok {
			return nil, fmt.Errorf("NodeShard %s is missing or unreadable", nodeshard.ShardName(i))
		}
		c.shards = append(c.shards, shard)
	}
	if nodeshard.Digest(c.shards) != t.index.Digest {
		return nil, errors.New("the NodeShards do not match their index")
	}
	return c, nil
}

// nodesNotIn decodes the shards of c that other does not have at the same position; all of them if other is nil.
func (c *shardCommit) nodesNotIn(other *shardCommit) (map[string]nodeshard.Node, error) {
	out := map[string]nodeshard.Node{}
	for i, shard := range c.shards {
		if other != nil && i < len(other.shards) && other.shards[i].Sum == shard.Sum {
			continue
		}
		nodes, err := nodeshard.Decode(shard.Data)
		if err != nil {
			return nil, fmt.Errorf("NodeShard %s cannot be decoded: %w", nodeshard.ShardName(i), err)
		}
		for _, n := range nodes {
			out[n.Name] = n
		}
	}
	return out, nil
}
