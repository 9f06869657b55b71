package ipam

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Lost returns the sorted pod links that are in neither the journal nor its backup. They have no pod name yet. If
// there are any after New, Config.Recovered will be called.
func (a *Allocator) Lost() []model.Endpoint {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.lost), func(x, y model.Endpoint) int { return compareKeys(x.Key, y.Key) })
}

// recoverLost turns the lost links into endpoints. It must run before absorb, which frees stash entries that are not
// in the journal: a new pod's address remains a stash entry until its block is next written. The caller holds the
// writer token.
func (a *Allocator) recoverLost(ctx context.Context, blocks []*Block) error {
	if !a.recovering {
		return nil
	}
	eps := a.Lost()
	a.mu.Lock()
	hasPools := a.snap != nil
	for i := range eps {
		a.complete(&eps[i], blocks)
	}
	a.mu.Unlock()
	if !hasPools {
		return errors.New("restore the pods that the journal lacks: the IPPools were not read yet")
	}
	if a.cfg.Identify != nil {
		if err := a.cfg.Identify(ctx, eps); err != nil {
			return fmt.Errorf("restore the pods that the journal lacks: %w", err)
		}
	}
	var recovered []model.Endpoint
	a.mu.Lock()
	for _, ep := range eps {
		if _, lost := a.lost[ep.Key]; !lost || len(ep.Addresses) == 0 { // deleted meanwhile, or its ADD never finished
			continue
		}
		homes := make([]netip.Prefix, len(ep.Addresses))
		for i, addr := range ep.Addresses {
			homes[i] = a.blockOf(addr, blocks)
		}
		a.recordEndpoint(ep, homes)
		a.log.Info("endpoint restored from its link and blocks", "attachment", ep.Key.String(), "pod", ep.Namespace+"/"+ep.Pod, "addresses", ep.Addresses)
		recovered = append(recovered, a.state.endpoints[ep.Key].endpoint())
	}
	clear(a.lost)
	a.recovering = false
	a.mu.Unlock()
	if a.cfg.Recovered != nil {
		a.cfg.Recovered(recovered)
	}
	return nil
}

// complete fills in an endpoint's pod name and addresses from the blocks. It keeps one address per family, and
// prefers an allocated address to one that is only routed. a.mu is held.
func (a *Allocator) complete(ep *model.Endpoint, blocks []*Block) {
	handle := handleOf(ep.Network, ep.Key.ContainerID)
	var candidates []netip.Addr
	for _, b := range blocks {
		for i, s := range b.Slots {
			shared := s.Alternate[AttrNode] != ""
			s = a.localView(s)
			if s.Handle == handle && s.Attrs[AttrInterface] == ep.Key.IfName && s.Attrs[AttrNode] == a.cfg.Node {
				candidates = append(candidates, b.Addr(i))
				ep.Namespace, ep.Pod = s.Attrs[AttrNamespace], s.Attrs[AttrPod]
				ep.Owner = OwnerOf(s.Attrs)
				ep.Standby = ep.Standby || shared && len(ep.Addresses) == 0 // its link has no route
			}
		}
	}
	var addrs []netip.Addr
	for _, addr := range slices.Concat(candidates, ep.Addresses) {
		h := a.state.holds[addr]
		if (h == nil || h.state != inUse) && !slices.ContainsFunc(addrs, func(o netip.Addr) bool { return o.Is4() == addr.Is4() }) {
			addrs = append(addrs, addr)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	ep.Addresses = addrs
}

// blockOf returns the block of an address: an existing one, or else the one that its pool implies, which Run creates.
// It returns the zero Prefix for an address outside all pools. a.mu is held.
func (a *Allocator) blockOf(addr netip.Addr, blocks []*Block) netip.Prefix {
	for _, b := range blocks {
		if b.CIDR.Contains(addr) {
			return b.CIDR
		}
	}
	if p := a.poolOf(addr); p != nil {
		return netip.PrefixFrom(addr, p.BlockSize).Masked()
	}
	return netip.Prefix{}
}

// abandoned reports whether an allocation that is missing from the journal was made by an agent for a pod that had no
// link at startup. The record of its DEL was lost with the journal, and the runtime does not repeat a DEL. a.mu is
// held.
func (a *Allocator) abandoned(addr netip.Addr, s Slot) bool {
	if a.links == nil || a.synced || s.Attrs[AttrInterface] == "" || a.cfg.LeakGrace != nil && a.cfg.LeakGrace() == 0 {
		return false
	}
	for key := range a.links.byKey { // a container id may contain dots
		if key.IfName == s.Attrs[AttrInterface] && strings.HasSuffix(s.Handle, "."+key.ContainerID) {
			return false
		}
	}
	return !a.links.routes(addr)
}

// forgetLinks records that the link of a container's interface was deleted, or all its links if ifName is empty. It
// reports whether one of them was in a.lost. a.mu is held.
func (a *Allocator) forgetLinks(containerID, ifName string) (lost bool) {
	if a.links == nil || a.synced {
		return false
	}
	for key := range a.links.byKey {
		if key.ContainerID == containerID && (ifName == "" || key.IfName == ifName) {
			_, is := a.lost[key]
			lost = lost || is
			delete(a.lost, key)
			delete(a.links.byKey, key)
		}
	}
	return lost
}

// commitRelease writes the records of a release. With Config.Links a disk error does not fail it: the addresses stay
// allocated until Run has written the journal, and the next agent releases an endpoint that has no link.
func (a *Allocator) commitRelease() error {
	err := a.journal.commit(a.journal.last(), true)
	if err == nil || errors.Is(err, ErrClosed) {
		return err
	}
	a.wake()
	if a.links != nil {
		return nil
	}
	return err
}

// readForRelease reads the blocks, which may have addresses of a container that is missing from the journal. With
// Config.Links it ignores Store errors, so that DEL succeeds; the first successful read frees those addresses.
func (a *Allocator) readForRelease(ctx context.Context) error {
	if a.links == nil {
		return a.read(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, readPatience)
	defer cancel()
	_ = a.read(limited) // Run retries and reports the error
	return ctx.Err()
}
