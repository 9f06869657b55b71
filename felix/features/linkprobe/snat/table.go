package snat

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// Table keeps the rules in the kernel while leaving is enabled. It is safe for concurrent use.
type Table struct {
	log  *slog.Logger
	file string

	mu    sync.Mutex // guards the fields below
	table *owned.Reconciler
	snap  *model.Snapshot
	// uplinks has the links through which each address of the node was reached. A link stays while it is down or left.
	uplinks map[netip.Addr][]string
	err     error
}

// New reads the previous agent's uplinks from file. It calls changed when Repair is due.
func New(log *slog.Logger, file string, changed func()) *Table {
	t := &Table{log: log, file: file, table: owned.New(owned.LinksNAT, log, changed)}
	if rundir.LoadJSON(file, &t.uplinks) != nil || t.uplinks == nil {
		t.uplinks = map[netip.Addr][]string{}
	}
	return t
}

// Set returns after the write, so that a new pool is exempt before it has pods.
func (t *Table) Set(snap *model.Snapshot, self *model.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	first, known := t.snap == nil, len(t.uplinks)
	t.snap = snap
	maps.DeleteFunc(t.uplinks, func(addr netip.Addr, _ []string) bool {
		return snap.BGP.LinkProbes.MaxLeft == 0 || addr != self.Address(addr.Is6())
	})
	if len(t.uplinks) != known {
		t.save()
	}
	switch {
	case known > 0 || t.err != nil:
		t.sync()
	case first: // the run directory may have been deleted
		_ = t.table.Sync(context.Background(), nil, false) // a kernel without nftables has no table
	}
}

// Add records uplinks through which an address of the node is reached. The address must not depend on any of them.
func (t *Table) Add(addr netip.Addr, links []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Concat(t.uplinks[addr], links)
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) < 2 || len(all) == len(t.uplinks[addr]) || t.snap.BGP.LinkProbes.MaxLeft == 0 {
		return
	}
	t.log.Info("masqueraded connections get the node's address", "address", addr, "uplinks", all)
	t.uplinks[addr] = all
	t.save()
	t.sync()
}

// Repair writes the rules again after an error or a foreign change.
func (t *Table) Repair() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil || len(t.uplinks) > 0 && t.table.Stale() {
		t.sync()
	}
}

func (t *Table) sync() { t.err = t.table.Sync(context.Background(), objects(t.snap, t.uplinks), false) }

func (t *Table) save() {
	if err := rundir.SaveJSON(t.file, t.uplinks); err != nil {
		t.log.Warn("cannot save the uplinks; the next agent masquerades until it has probed them", "error", err)
	}
}

// InUse reports whether any uplink has source NAT.
func (t *Table) InUse() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.uplinks) > 0
}

// Err returns the error of the last write.
func (t *Table) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// Source returns the address that replaces masquerading on a link, or the zero Addr.
func (t *Table) Source(link string, v6 bool) netip.Addr {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.source(link, v6)
}

func (t *Table) source(link string, v6 bool) netip.Addr {
	for addr, links := range t.uplinks {
		if t.err == nil && addr.Is6() == v6 && slices.Contains(links, link) {
			return addr
		}
	}
	return netip.Addr{}
}

// Masquerades reports whether natOutgoing still binds new connections to a link.
func (t *Table) Masquerades(link string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc([]bool{false, true}, func(v6 bool) bool {
		return masquerades(dataplane.OutgoingNAT(t.snap, v6), link) && !t.source(link, v6).IsValid()
	})
}

// Close closes the sockets. The rules stay (I3).
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.table.Close()
}
