package parser

import (
	"container/list"
	"time"
)

// limits bound a table. The sizes are in bytes.
type limits struct {
	perLink, total int
	timeout        time.Duration
}

// table is an LRU cache with a partition for each link. When it is full, the largest partition loses entries, so a pod
// cannot evict the entries of a pod that has fewer.
type table[K comparable, V any] struct {
	limits
	size       int
	entries    map[linkKey[K]]*list.Element
	partitions map[uint32]*partition
}

type linkKey[K comparable] struct {
	link uint32
	key  K
}

type partition struct {
	order   list.List // of *entry, the oldest first
	size    int
	evicted time.Time
}

type entry[K comparable, V any] struct {
	linkKey[K]
	value   V
	size    int
	written time.Time
}

// entrySize approximates the memory of an entry, without the variable parts of its key and value.
const entrySize = 512

func newTable[K comparable, V any](l limits) *table[K, V] {
	return &table[K, V]{limits: l, entries: map[linkKey[K]]*list.Element{}, partitions: map[uint32]*partition{}}
}

// take removes an entry and returns its value, or the zero value.
func (t *table[K, V]) take(link uint32, key K) (value V) {
	if e := t.entries[linkKey[K]{link, key}]; e != nil {
		value = t.remove(t.partitions[link], e)
	}
	return value
}

// put adds an entry whose variable parts have the given size. The key must not be in the table.
func (t *table[K, V]) put(link uint32, key K, value V, size int, now time.Time) {
	p := t.partitions[link]
	if p == nil {
		p = &partition{}
		t.partitions[link] = p
	}
	e := &entry[K, V]{linkKey[K]{link, key}, value, entrySize + size, now}
	t.entries[e.linkKey] = p.order.PushBack(e)
	p.size += e.size
	t.size += e.size
	for p.size > t.perLink || t.size > t.total {
		largest := p
		for _, other := range t.partitions {
			if other.size > largest.size {
				largest = other
			}
		}
		t.remove(largest, largest.order.Front())
		largest.evicted = now
	}
}

func (t *table[K, V]) remove(p *partition, element *list.Element) V {
	e := p.order.Remove(element).(*entry[K, V])
	delete(t.entries, e.linkKey)
	p.size -= e.size
	t.size -= e.size
	return e.value
}

// evictedSince reports whether a limit has removed an entry of the link after the given time.
func (t *table[K, V]) evictedSince(link uint32, since time.Time) bool {
	p := t.partitions[link]
	return p != nil && p.evicted.After(since)
}

func (t *table[K, V]) expire(now time.Time) {
	for link, p := range t.partitions {
		for p.size > 0 && now.Sub(p.order.Front().Value.(*entry[K, V]).written) > t.timeout {
			t.remove(p, p.order.Front())
		}
		if p.size == 0 {
			delete(t.partitions, link)
		}
	}
}
