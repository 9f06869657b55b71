package controller

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
)

// attrService is Calico's allocation attribute for the name of a Service.
const attrService = "service"

// entry is the last seen version of one block. It is immutable.
type entry struct {
	obj           *v3.IPAMBlock
	block         *ipam.Block // nil if obj is malformed; cidr still counts as claimed
	cidr          netip.Prefix
	nodes         []string                                     // the owner and all nodes with an address in the block
	services      []types.NamespacedName                       // Services with an address in the block
	users         map[netip.Addr]map[types.NamespacedName]user // the Services of each of those addresses
	egress        bool                                         // an EgressGateway has an address in the block
	vacant        map[int]string                               // the handles of persistent addresses that no pod holds, by slot
	addressCounts addressCounts
	wrote         time.Time // when this controller wrote this version; zero if it came from the watch
}

// blockCache holds all IPAMBlocks, from the watch and from the controller's own writes. It indexes them by node, Service
// and vacant handle, so the cost of a change does not depend on the number of blocks.
type blockCache struct {
	log *slog.Logger
	now func() time.Time
	// changed is called with the old and the new version of a block; nil means absent. It runs under the lock to keep
	// changes in order, so it must not call the cache.
	changed func(old, now *entry)

	mu        sync.Mutex
	entries   map[string]*entry // by object name
	byNode    map[string]map[string]bool
	byService map[types.NamespacedName]map[string]bool
	byVacant  map[string]map[string]bool
}

func newBlockCache(log *slog.Logger, now func() time.Time, changed func(old, now *entry)) *blockCache {
	return &blockCache{
		log: log, now: now, changed: changed, entries: map[string]*entry{},
		byNode: map[string]map[string]bool{}, byService: map[types.NamespacedName]map[string]bool{}, byVacant: map[string]map[string]bool{},
	}
}

// newEntry parses a block. If the block is malformed, it returns a partial entry and the error.
func newEntry(o *v3.IPAMBlock) (*entry, error) {
	e := &entry{obj: o}
	cidr, err := netip.ParsePrefix(o.Spec.CIDR)
	if err != nil {
		return e, err
	}
	e.cidr = cidr.Masked()
	b, err := manifest.FromV3(o)
	if err != nil {
		return e, err
	}
	e.block, e.addressCounts = b, count(b)
	if n := b.Node(); n != "" {
		e.nodes = append(e.nodes, n)
	}
	for i, s := range b.Slots {
		if n := holderNode(s); n != "" {
			e.nodes = append(e.nodes, n)
		}
		if n := s.Alternate[ipam.AttrNode]; n != "" {
			e.nodes = append(e.nodes, n)
		}
		if s.Vacant() {
			if e.vacant == nil {
				e.vacant = map[int]string{}
			}
			e.vacant[i] = s.Handle
		}
		e.egress = e.egress || isEgress(s)
		if users := usersOf(s); users != nil {
			if e.users == nil {
				e.users = map[netip.Addr]map[types.NamespacedName]user{}
			}
			e.users[b.Addr(i)] = users
			e.services = slices.AppendSeq(e.services, maps.Keys(users))
		}
	}
	slices.Sort(e.nodes)
	e.nodes = slices.Compact(e.nodes)
	slices.SortFunc(e.services, compareKeys)
	e.services = slices.Compact(e.services)
	return e, nil
}

// older reports whether resourceVersion a is known to precede b. The versions of one kind are increasing integers
// (KEP-5504).
func older(a, b string) bool {
	x, err1 := strconv.ParseUint(a, 10, 64)
	y, err2 := strconv.ParseUint(b, 10, 64)
	return err1 == nil && err2 == nil && x < y
}

// watchLag is the longest delay expected between our own write and its watch event.
const watchLag = time.Minute

// put stores a block received from the watch. It ignores a version that is older than our own write of the last
// watchLag. Any other older version is accepted, because it means that etcd was restored from a backup.
func (l *blockCache) put(o *v3.IPAMBlock) { l.store(o, time.Time{}) }

// written stores a block that this controller has just written.
func (l *blockCache) written(o *v3.IPAMBlock) { l.store(o, l.now()) }

func (l *blockCache) store(o *v3.IPAMBlock, wrote time.Time) {
	e, err := newEntry(o)
	e.wrote = wrote
	if err != nil {
		l.log.Warn("ignoring malformed IPAMBlock; delete it manually once no pod uses its addresses", "block", o.Name, "error", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.entries[o.Name]
	if old != nil && older(o.ResourceVersion, old.obj.ResourceVersion) && l.now().Sub(old.wrote) < watchLag {
		return
	}
	l.unindex(old)
	l.entries[o.Name] = e
	for _, n := range e.nodes {
		index(l.byNode, n, o.Name)
	}
	for _, s := range e.services {
		index(l.byService, s, o.Name)
	}
	for _, handle := range e.vacant {
		index(l.byVacant, handle, o.Name)
	}
	l.changed(old, e)
}

// drop removes a deleted block.
func (l *blockCache) drop(o *v3.IPAMBlock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.entries[o.Name]
	if old == nil || old.obj.UID != o.UID {
		return
	}
	l.unindex(old)
	delete(l.entries, o.Name)
	l.changed(old, nil)
}

func (l *blockCache) unindex(e *entry) {
	if e == nil {
		return
	}
	for _, n := range e.nodes {
		unindex(l.byNode, n, e.obj.Name)
	}
	for _, s := range e.services {
		unindex(l.byService, s, e.obj.Name)
	}
	for _, handle := range e.vacant {
		unindex(l.byVacant, handle, e.obj.Name)
	}
}

func index[K comparable](m map[K]map[string]bool, k K, name string) {
	if m[k] == nil {
		m[k] = map[string]bool{}
	}
	m[k][name] = true
}

func unindex[K comparable](m map[K]map[string]bool, k K, name string) {
	delete(m[k], name)
	if len(m[k]) == 0 {
		delete(m, k)
	}
}

// get returns the block with the given object name, or nil.
func (l *blockCache) get(name string) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[name]
}

// ofNode returns the blocks that node owns or has addresses in, sorted by address.
func (l *blockCache) ofNode(node string) []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.named(l.byNode[node])
}

// ofService returns the blocks that a Service has addresses in, sorted by address.
func (l *blockCache) ofService(key types.NamespacedName) []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.named(l.byService[key])
}

// vacantSlot is a persistent address that no pod holds.
type vacantSlot struct {
	*entry
	index int
}

// vacantOf returns the vacant addresses of a handle.
func (l *blockCache) vacantOf(handle string) []vacantSlot {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []vacantSlot
	for _, e := range l.named(l.byVacant[handle]) {
		for i, other := range e.vacant {
			if other == handle {
				out = append(out, vacantSlot{e, i})
			}
		}
	}
	return out
}

func (l *blockCache) named(names map[string]bool) []*entry {
	var out []*entry
	for name := range names {
		out = append(out, l.entries[name])
	}
	slices.SortFunc(out, compareEntries)
	return out
}

// withLock calls f with all blocks while holding the lock. f must not call the cache.
func (l *blockCache) withLock(f func(blocks map[string]*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.entries)
}

// all returns all blocks, sorted by address.
func (l *blockCache) all() []*entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]*entry, 0, len(l.entries))
	for _, e := range l.entries {
		out = append(out, e)
	}
	slices.SortFunc(out, compareEntries)
	return out
}

// nodes returns the sorted names of all nodes that own a block or have an address.
func (l *blockCache) nodes() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for n := range l.byNode {
		out = append(out, n)
	}
	slices.Sort(out)
	return out
}

// services returns all Services that have an address.
func (l *blockCache) services() []types.NamespacedName {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []types.NamespacedName
	for s := range l.byService {
		out = append(out, s)
	}
	return out
}

func compareEntries(x, y *entry) int {
	if c := x.cidr.Addr().Compare(y.cidr.Addr()); c != 0 {
		return c
	}
	return strings.Compare(x.obj.Name, y.obj.Name)
}
