package ipam

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// In a pool with UsePodCIDR a node claims blocks only inside its podCIDR, and never borrows. The blocks remain the
// record of ownership. I1 therefore also holds if Kubernetes gives the podCIDR of a deleted Node to a new one.

// offers reports whether this node may take new addresses of a pool from the part that contains addr.
func offers(p *model.Pool, addr netip.Addr) bool {
	return !p.UsePodCIDR || p.PodCIDR.Contains(addr)
}

// candidates yields the blocks of a pool that this node may try to claim.
func (a *Allocator) candidates(p *model.Pool, reserved func(netip.Prefix) (netip.Prefix, bool)) iter.Seq[netip.Prefix] {
	switch {
	case !p.UsePodCIDR:
		return claimable(p.CIDR, p.BlockSize, a.cfg.Node, &a.claimed, reserved)
	case p.PodCIDR.IsValid():
		return claimable(p.PodCIDR, p.BlockSize, "", &a.claimed, reserved)
	}
	return func(func(netip.Prefix) bool) {}
}

// noPodCIDR returns why a pool has no part for this node.
func noPodCIDR(p *model.Pool, node *model.Node) error {
	i := slices.IndexFunc(node.PodCIDRs, func(cidr netip.Prefix) bool { return cidr.Addr().Is4() == p.CIDR.Addr().Is4() })
	switch {
	case i < 0:
		return fmt.Errorf("pool %s: Node %s has no valid podCIDR of this family; set its .spec.podCIDRs, as kube-controller-manager does with --allocate-node-cidrs", p.Name, node.Name)
	case !model.Covers(p.CIDR, node.PodCIDRs[i]):
		return fmt.Errorf("pool %s: .spec.cidr %s does not contain the podCIDR %s of Node %s; add a pool that does", p.Name, p.CIDR, node.PodCIDRs[i], node.Name)
	}
	return fmt.Errorf("pool %s: the podCIDR %s of Node %s is smaller than a block; create the pool again with .spec.blockSize %d", p.Name, node.PodCIDRs[i], node.Name, node.PodCIDRs[i].Bits())
}

// podCIDROf returns this node's podCIDR that contains addr, if a pool uses it. a.mu is held.
func (a *Allocator) podCIDROf(addr netip.Addr) (netip.Prefix, bool) {
	if p := a.poolOf(addr); p != nil && p.PodCIDR.Contains(addr) {
		return p.PodCIDR, true
	}
	return netip.Prefix{}, false
}

// withheld reports whether addr is the network, gateway or IPv4 broadcast address of the podCIDR. host-local gives these
// to no pod either. a.mu is held.
func (a *Allocator) withheld(addr netip.Addr) bool {
	cidr, ok := a.podCIDROf(addr)
	return ok && (addr == cidr.Addr() || addr == cidr.Addr().Next() || addr.Is4() && addr == lastAddr(cidr))
}

// superseded reports whether the journal overrides a slot that names another owner on this node. host-local can have
// reassigned the address between a revert and the next takeover. a.mu is held.
func (a *Allocator) superseded(addr netip.Addr, s Slot) bool {
	_, ok := a.podCIDROf(addr)
	return ok && s.Attrs[AttrNode] == a.cfg.Node && !s.Persistent()
}

// markGateway gives the podCIDR's gateway address to the IPIP tunnel, as Calico does. It returns false and no error if the
// address or its block has another owner. The writer's token is held.
func (a *Allocator) markGateway(ctx context.Context, p *model.Pool, t model.Tunnel) (bool, error) {
	addr := p.PodCIDR.Addr().Next()
	if t != model.TunnelIPIP || !p.PodCIDR.Contains(addr) {
		return false, nil
	}
	cidr, m := netip.PrefixFrom(addr, p.BlockSize).Masked(), marks{exact: addr, tunnel: &t}
	a.mu.Lock()
	_, _, hasHost := a.host(cidr)
	unavailable := hasHost || a.state.holds[addr] != nil || slices.ContainsFunc(a.snap.Reservations, func(r netip.Prefix) bool { return r.Contains(addr) })
	a.mu.Unlock()
	if unavailable {
		return false, nil
	}
	marked := 0
	b, err := a.readBlock(ctx, cidr)
	if errors.Is(err, ErrNotFound) && a.mayClaim(p, model.UseTunnel, anyPool) == nil {
		marked, err = a.create(ctx, cidr, m)
	} else if err == nil && b.Node() == a.cfg.Node {
		if b.Slots[b.Ordinal(addr)].Handle == TunnelHandle(t, a.cfg.Node) {
			return true, nil // the response to an earlier write was lost
		}
		marked, err = a.writeBlock(ctx, cidr, b, m)
	}
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrExists) || errors.Is(err, ErrAddressInUse) {
		return false, nil
	}
	return marked > 0, err
}

// foreignBlocks returns the known blocks in the podCIDR that this node does not own. The caller holds a.mu or the
// writer's token.
func (a *Allocator) foreignBlocks(p *model.Pool) (out []netip.Prefix) {
	if !p.PodCIDR.IsValid() {
		return nil
	}
	for i, _ := a.claimed.search(p.PodCIDR.Addr()); i < len(a.claimed) && a.claimed[i].Overlaps(p.PodCIDR); i++ {
		if b := a.blocks[a.claimed[i]]; b == nil || b.Node() != a.cfg.Node {
			out = append(out, a.claimed[i])
		}
	}
	return out
}

// awaitsBlocks reports whether a podCIDR of this node may have foreign blocks. The writer's token is held.
func (a *Allocator) awaitsBlocks() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.snap != nil && slices.ContainsFunc(a.snap.Pools, func(p model.Pool) bool {
		return p.PodCIDR.IsValid() && !slices.Contains(a.namedFor, p.PodCIDR) || len(a.foreignBlocks(&p)) > 0
	})
}

// podCIDRs returns this node's parts of the pools. a.mu is held.
func (a *Allocator) podCIDRs() (out []netip.Prefix) {
	for i := 0; a.snap != nil && i < len(a.snap.Pools); i++ {
		if cidr := a.snap.Pools[i].PodCIDR; cidr.IsValid() {
			out = append(out, cidr)
		}
	}
	return out
}

const foreignRemedy = "restart the pods that use them. If their Node was deleted, switch its machine off; the controller releases them after --node-grace"

// podCIDRFull is the error for a podCIDR without a block to claim. The writer's token is held.
func (a *Allocator) podCIDRFull(p *model.Pool) error {
	if foreign := a.foreignBlocks(p); len(foreign) > 0 {
		return because(ErrExhausted, "the podCIDR %s is full, and has blocks of another node, such as %s; %s", p.PodCIDR, foreign[0], foreignRemedy)
	}
	return because(ErrExhausted, "the podCIDR %s is full; move pods to other nodes, and lower the kubelet's maxPods", p.PodCIDR)
}

// podCIDRProblems reports foreign blocks in a podCIDR, and families that lack addresses because of the podCIDRs. a.mu is held.
func (a *Allocator) podCIDRProblems() (out []model.Problem) {
	node, err := a.node()
	if err != nil {
		return nil
	}
	report := func(format string, args ...any) {
		out = append(out, model.Problem{Object: model.Object{Kind: "Node", Name: node.Name}, Field: ".spec.podCIDRs", Ignored: true, Message: fmt.Sprintf(format, args...)})
	}
	for _, p := range a.snap.Pools {
		if !p.UsePodCIDR {
			continue
		}
		if foreign := a.foreignBlocks(&p); len(foreign) > 0 {
			report("%s has blocks of another node, such as %s; %s", p.PodCIDR, foreign[0], foreignRemedy)
		}
		ordinary := p
		ordinary.UsePodCIDR = false
		if usable, _ := a.automaticPools(p.CIDR.Addr().Is4(), node, model.AddressRequest{}); len(usable) == 0 && automatic(&ordinary, node, false) {
			report("new pods get no address from %v", noPodCIDR(&p, node))
		}
	}
	return out
}
