package nodeshard

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

const (
	// MaxShards is the largest number of shards. The CRD has the same limit.
	MaxShards = 512
	// maxData limits Object.Nodes, so that an object stays below 1 MiB in base64. The CRD has the same limit.
	maxData = 512 << 10
	// Every agent receives a whole shard when one of its nodes changes. The number of shards doubles above an average
	// of maxPerShard nodes, which keeps that cost constant. It halves below minPerShard.
	maxPerShard, minPerShard = 32, 4
)

// Set distributes nodes over shards by a hash of their names.
type Set struct {
	nodes   map[string]member
	shards  []Shard // Data is nil for a shard that must be encoded again
	crowded bool    // a shard was split because of its size, so the number of shards does not shrink
}

type member struct {
	Node
	hash uint32
}

// NewSet returns an empty Set. shards is the number in the published index, or 0: a new leader that keeps it rewrites
// no unchanged shard.
func NewSet(shards int) *Set {
	return &Set{nodes: map[string]member{}, shards: make([]Shard, min(max(shards, 1), MaxShards))}
}

// Len returns the number of nodes.
func (s *Set) Len() int { return len(s.nodes) }

func (s *Set) shardOf(m member) int { return int(m.hash % uint32(len(s.shards))) }

// Put adds or updates a node, and reports whether that changes a shard.
func (s *Set) Put(n Node) bool {
	if old, ok := s.nodes[n.Name]; ok && old.equal(&n) {
		return false
	}
	sum := sha256.Sum256([]byte(n.Name))
	m := member{n, binary.BigEndian.Uint32(sum[:])}
	s.nodes[n.Name], s.shards[s.shardOf(m)] = m, Shard{}
	return true
}

// Delete removes a node, and reports whether it existed.
func (s *Set) Delete(name string) bool {
	m, ok := s.nodes[name]
	if ok {
		delete(s.nodes, name)
		s.shards[s.shardOf(m)] = Shard{}
	}
	return ok
}

// Shards returns all shards. It encodes only those that changed since the last call.
func (s *Set) Shards() ([]Shard, error) {
	count := len(s.shards)
	for len(s.nodes) > count*maxPerShard && count < MaxShards {
		count = min(2*count, MaxShards)
	}
	for len(s.nodes) < count*minPerShard && count > 1 && !s.crowded {
		count /= 2
	}
	for {
		if count != len(s.shards) {
			s.shards = make([]Shard, count)
		}
		tooLarge, err := s.encodeChanged()
		switch {
		case err != nil:
			return nil, err
		case tooLarge == nil:
			return slices.Clone(s.shards), nil
		case len(tooLarge) == 1 || count == MaxShards:
			largest := slices.MaxFunc(tooLarge, func(a, b Node) int { return len(a.Labels) - len(b.Labels) })
			return nil, fmt.Errorf("node %s: its %d labels and %d addresses do not fit into a NodeShard; remove some", largest.Name, len(largest.Labels), len(largest.Addresses))
		}
		count, s.crowded = min(2*count, MaxShards), true
	}
}

// encodeChanged encodes the changed shards. It stops at one that is too large, and returns that shard's nodes.
func (s *Set) encodeChanged() (tooLarge []Node, err error) {
	changed := map[int][]Node{}
	for i := range s.shards {
		if s.shards[i].Data == nil {
			changed[i] = []Node{}
		}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	for _, m := range s.nodes {
		if i := s.shardOf(m); changed[i] != nil {
			changed[i] = append(changed[i], m.Node)
		}
	}
	for i, nodes := range changed {
		data, decoded, err := encode(nodes)
		if err != nil {
			return nil, err
		}
		if len(data) > maxData || decoded > maxDecoded {
			return nodes, nil
		}
		s.shards[i] = NewShard(data)
	}
	return nil, nil
}
