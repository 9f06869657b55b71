package ipam

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

// This file moves a node's addresses between Calico's IPAM plugin and the journal. Both use the same blocks.

// Adoption lists the addresses that another IPAM client has given to this node's pods and tunnels.
type Adoption struct {
	Endpoints []model.Endpoint
	// Deleted are the endpoints whose DEL has removed the link, but has not released the addresses.
	Deleted []model.Endpoint
	Tunnels [model.AddressedTunnels]netip.Addr
	// Blocks has the block of each address. An address without a block was assigned without IPAM.
	Blocks map[netip.Addr]netip.Prefix
}

// Adopt writes the adoption to the journal, and does not call the Store. It releases endpoints of an older journal whose
// link or address now belongs to another container. It must be called before Run, and can be repeated.
func (a *Allocator) Adopt(in Adoption) error {
	a.mu.Lock()
	for _, ep := range in.Deleted {
		a.adoptEndpoint(ep, in.Blocks)
		a.record(record{Kind: recDel, Key: &ep.Key, At: a.cfg.Now()})
	}
	for _, ep := range in.Endpoints {
		a.adoptEndpoint(ep, in.Blocks)
	}
	for t, addr := range in.Tunnels {
		if block := in.Blocks[addr]; block.IsValid() && addr != a.state.tunnels[t] {
			a.setTunnel(model.Tunnel(t), addr, block)
		}
	}
	// The other client may have allocated more, so the next agent must read the blocks before it assigns an address.
	// No record clears this flag, so the journal is rewritten.
	a.state.whole = false
	a.mu.Unlock()
	return a.journal.compact()
}

// adoptEndpoint records one endpoint. a.mu is held.
func (a *Allocator) adoptEndpoint(ep model.Endpoint, blockOf map[netip.Addr]netip.Prefix) {
	if at := a.state.endpoints[ep.Key]; at != nil && at.ep.Wired() && slices.Equal(at.ep.Addresses, ep.Addresses) {
		return
	}
	for _, old := range a.state.list(func(old model.Endpoint) bool {
		return old.HostInterface == ep.HostInterface || slices.ContainsFunc(old.Addresses, func(addr netip.Addr) bool { return slices.Contains(ep.Addresses, addr) })
	}) {
		a.record(record{Kind: recDel, Key: &old.Key, At: a.cfg.Now()})
	}
	blocks := make([]netip.Prefix, len(ep.Addresses))
	for i, addr := range ep.Addresses {
		blocks[i] = blockOf[addr]
	}
	a.recordEndpoint(ep, blocks)
}

// compact rewrites the journal from the state.
func (j *journal) compact() error {
	j.mu.Lock()
	j.broken = errors.New("the journal is being rewritten")
	j.mu.Unlock()
	j.restore()
	return j.health()
}

// HandBack returns the stash and writes all pending allocations and releases to the blocks. When it returns nil, the
// blocks describe the node completely, and another IPAM client can continue without the journal. From the first call
// on, Run does nothing, and Assign must not be called. HandBack needs no snapshot, and can be repeated.
func (a *Allocator) HandBack(ctx context.Context) error {
	if err := a.lockWriter(ctx); err != nil {
		return err
	}
	defer a.unlockWriter()
	a.mu.Lock()
	a.handedBack = true
	clear(a.waits)
	a.mu.Unlock()
	// This also finds stash entries whose write response was lost.
	if err := a.resync(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	for _, h := range slices.Collect(maps.Values(a.state.holds)) {
		if h.state == stashed {
			a.record(record{Kind: recFree, Addrs: []netip.Addr{h.addr}, Block: h.block})
			a.touch(h.block)
		}
	}
	a.mu.Unlock()
	if err := a.flush(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	left := len(a.dirty)
	a.mu.Unlock()
	if left > 0 {
		return fmt.Errorf("%d IPAMBlocks changed during the write", left)
	}
	return a.journal.commit(a.journal.last(), true)
}

// RemoveJournal removes the journal from its directory. No Allocator may use it.
func RemoveJournal(dir string) error {
	if err := os.Remove(filepath.Join(dir, journalFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// SplitHandle returns the network and the container of a pod's IPAM handle.
func SplitHandle(handle string) (network, containerID string, ok bool) { return splitHandle(handle) }
