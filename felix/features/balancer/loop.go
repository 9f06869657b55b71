package balancer

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// errWaiting is the result of a pass that lacks an input. The rules of the previous agent stay (I3, I4).
var errWaiting = errors.New("the rules wait for the Services, the policies or the first probes")

// apply is one pass.
func (b *Balancer) apply(ctx context.Context, resync bool) error {
	b.mu.Lock()
	in := b.in
	b.mu.Unlock()

	b.passing.Lock()
	err := b.cfg.Within(func() error { return b.pass(ctx, in, resync) })
	failed := err != nil && !errors.Is(err, errWaiting)
	// The guards follow the rules. In the other order, enabling a range would drop new connections for a moment.
	guardErr := b.cfg.Within(func() error { return b.syncGuards(ctx, in.snap, resync, failed) })
	kept := b.guards[ipv4].kept + b.guards[ipv6].kept
	// After a boot the members are unreachable until BGP has their routes.
	incomplete := b.session != nil && b.session.hasMember(late, unreachable)
	b.passing.Unlock()

	b.mu.Lock()
	b.err = err
	b.guardErr = guardErr
	b.failed = failed && kept == 0
	b.mu.Unlock()
	if errors.Is(err, errWaiting) {
		return guardErr
	}
	if !incomplete {
		b.release()
	}
	return errors.Join(err, guardErr)
}

func (b *Balancer) pass(ctx context.Context, in input, resync bool) (err error) {
	if in.snap == nil {
		return errWaiting
	}
	if !in.enabled() {
		return b.disable(ctx)
	}
	interfaces, known := b.cfg.Policy.HostInterfaces()
	if b.session == nil && (!in.synced || !known) {
		return errWaiting
	}
	if obstacle := b.obstacle(interfaces, in.snap, resync || b.session == nil); obstacle != nil {
		return errors.Join(fmt.Errorf("this node does not balance: %w", obstacle), b.disable(ctx))
	}
	if b.session == nil {
		b.setInKernel(true)
		b.session, err = startSession(b.cfg, b.loop, b.takeServices)
		if err != nil {
			return err
		}
	}
	return b.session.pass(ctx, in, resync)
}

// obstacle returns why this node must not balance, or nil. It looks for IPVS only if thorough is set.
func (b *Balancer) obstacle(hostEndpoints []string, snap *model.Snapshot, thorough bool) error {
	named := slices.IndexFunc(hostEndpoints, func(name string) bool { return name != "*" })
	switch {
	case b.cfg.Takeover:
		return errors.New("the takeover from Calico is open; finish it")
	case named >= 0 && !slices.Contains(hostEndpoints, model.BalancerDevice):
		return fmt.Errorf("packets from the tunnel would bypass the HostEndpoint of %s; add one with interfaceName %s and the uplink's labels", hostEndpoints[named], model.BalancerDevice)
	case thorough && rtnl.HasLink(ipvsDevice):
		return errors.New("IPVS would take the tunnel's packets; use kube-proxy's mode iptables or nftables, and delete the link " + ipvsDevice)
	}
	return b.missingModule(snap.BGP.Balancer.Ranges)
}

// missingModule finds the modules that only the rules of a Service need. The node must not reply to probes without them.
func (b *Balancer) missingModule(ranges []netip.Prefix) error {
	for _, prefix := range ranges {
		f := family(model.FamilyIndex(prefix.Addr().Is6()))
		if b.hasModules[f] || !b.hasFamily(f) {
			continue
		}
		for _, feature := range []nft.Feature{nft.Dup, nft.Hash, nft.NAT, nft.Limit} {
			if err := b.cfg.checkModule(feature, owned.Balancer[f].Family); err != nil {
				return err
			}
		}
		b.hasModules[f] = true
	}
	return nil
}

func (b *Balancer) hasFamily(f family) bool {
	return f == ipv4 || external.HasIPv6(b.cfg.Sysctls())
}

func (b *Balancer) takeServices(all bool) map[netip.Addr][]*model.Service {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.services.take(all)
}

func (b *Balancer) setInKernel(present bool) {
	b.mu.Lock()
	b.inKernel = present
	b.services.changed = nil
	b.mu.Unlock()
	b.cfg.Policy.Exempt(b.String(), present)
}

func (b *Balancer) disable(ctx context.Context) error {
	if !b.inKernel { // only the loop writes it
		return nil
	}
	b.endSession()
	var r features.Removal
	Remove(ctx, &r)
	if r.Err != nil {
		return r.Err
	}
	b.cfg.Log.Info("balancer removed")
	b.setInKernel(false)
	return nil
}

func (b *Balancer) endSession() {
	if b.session != nil {
		b.session.stop()
		b.session = nil
		b.hasModules = [2]bool{}
	}
}
