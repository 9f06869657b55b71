package packetfilter

import (
	"context"
	"errors"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/routing/encapguard"
	"github.com/causeway-net/causeway/internal/model"
)

// guardTimeout limits one wait for the encapsulation guard before the previous backend's rules are removed. After a
// timeout the removal is retried.
const guardTimeout = 5 * time.Second

func (f *Filter) useIPTables() {
	f.Guard.Use(encapguard.IPTables{Rules4: f.Rules[0], Rules6: f.Rules[1], Sets: f.Sets})
	f.mu.Lock()
	exempt := f.exempt
	f.mu.Unlock()
	backend, err := iptables.NewPolicy(iptables.PolicyConfig{
		Log: f.cfg.Log, Rules: f.Rules[:], Sets: f.Sets, SetOwner: policySets, Marks: f.cfg.Marks, Known: f.cfg.Known, NFLOG: f.cfg.NFLOG,
		ExemptMark: exempt, IPVS: f.startIPVS(),
	})
	if err != nil {
		f.use(nil, nil, err)
		return
	}
	f.ipvs.backend = backend
	// No extra readiness check is needed, because Ready already checks iptables.
	f.use(backend.SetNAT, func() error { return nil }, nil)
	h := newHandover(backend, f.previousOfIPTables, true)
	f.writable = [2]<-chan struct{}{h.finished.done, backend.Declared()}
	f.cfg.Policy.Use(h, h.retire(backend.Written, f.retireNFTables))
}

// previousOfIPTables reports whether nftables, or the iptables backend that is not in use, has policy rules.
func (f *Filter) previousOfIPTables(ctx context.Context) bool {
	return nftables.HasPolicy() || f.Rules[0].OtherHasPolicy(ctx)
}

// previousOfNFTables reports whether iptables has policy rules.
func previousOfNFTables(ctx context.Context) bool {
	return iptables.HasPolicy(ctx, iptables.NFT) || iptables.HasPolicy(ctx, iptables.Legacy)
}

// useNFTables selects the nftables backend. One table holds policy, NAT and the encapsulation guard.
func (f *Filter) useNFTables() {
	var guarded []string
	guards, previous, retire := f.guardedByIPTables, previousOfNFTables, f.retireIPTables
	if f.cfg.Calico {
		guards, previous, retire = f.guardedByCalico, previousIsCalico, f.retireCalico
	}
	if len(f.cfg.Known) > 0 {
		var err error
		if guarded, err = guards(context.Background()); err != nil {
			f.cfg.Log.Warn("running pods' packets are dropped until their policy is known", "error", err)
		}
	}
	backend, err := nftables.New(nftables.Config{
		Log: f.cfg.Log, Marks: f.cfg.Marks, Known: f.cfg.Known, Guarded: guarded, Resync: f.cfg.Resync, Healed: f.repaired, NFLOG: f.cfg.NFLOG,
		MasqueradeTunnels: f.cfg.Calico, IPVS: f.startIPVS(),
	})
	if err != nil {
		f.use(nil, nil, err)
		return
	}
	f.ipvs.backend = backend
	f.Guard.Use(backend)
	f.use(backend.SetNAT, backend.Ready, nil)
	// The start is not deferred. The table accepts the packets of pods that iptables still filters until it has their
	// policy.
	h := newHandover(nftablesPolicy{backend, f.setToHost}, previous, false)
	f.cfg.Policy.Use(h, h.retire(backend.Written, retire))
}

// guardedByIPTables returns the running pods' interfaces that a previous agent's iptables rules filter.
func (f *Filter) guardedByIPTables(ctx context.Context) ([]string, error) {
	if !iptables.Installed(ctx) {
		return nil, nil
	}
	return f.Rules[0].Guards(ctx, f.cfg.Known)
}

// use records the backend's NAT setter and readiness check, and applies the current NAT configuration. A non-nil err
// means that the backend could not be created. use then returns false, and Ready returns err.
func (f *Filter) use(setNAT func(v4, v6 model.OutgoingNAT), ready func() error, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.setNAT, f.ready = setNAT, ready; err != nil {
		f.cfg.Log.Error("policy cannot be enforced, and no pod can start", "error", err)
		f.ready = func() error { return err }
	}
	if setNAT != nil {
		setNAT(f.nat[0], f.nat[1])
	}
	return err == nil
}

// retireNFTables deletes the previous agent's nftables table, after the guard and NAT are programmed in iptables.
func (f *Filter) retireNFTables(ctx context.Context) error {
	if err := f.waitForGuard(ctx); err != nil {
		return err
	}
	for _, r := range f.Rules {
		if err := r.WaitChains(ctx, iptables.NAT); err != nil {
			return err
		}
	}
	_, err := nftables.Remove(ctx, nil)
	return err
}

// waitForGuard waits up to guardTimeout until the encapsulation guard is programmed.
func (f *Filter) waitForGuard(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, guardTimeout)
	defer cancel()
	return f.Guard.InForce(ctx)
}

// retireIPTables removes the previous agent's iptables rules and then their ipsets, after nftables has replaced them.
// iptables.Passthrough and iptables.NATOutgoing describe the rules that remain.
func (f *Filter) retireIPTables(ctx context.Context) error {
	if err := f.waitForGuard(ctx); err != nil {
		return err
	}
	for _, r := range f.Rules {
		r.Set(iptables.Raw, iptables.TableState{IfThere: true})
		r.Set(iptables.NAT, iptables.NATOutgoing(model.OutgoingNAT{}))
	}
	f.startPassthrough()
	if f.passthrough() {
		var errs []error
		for _, r := range f.Rules {
			for _, t := range []iptables.Table{iptables.Raw, iptables.Mangle, iptables.Filter} {
				// Ignore a table that iptables cannot parse because nft(8) wrote to it. It has none of our rules, and
				// the administrator must allow pod traffic there.
				if err := r.WaitChains(ctx, t); !errors.Is(err, iptables.ErrForeign) {
					errs = append(errs, err)
				}
			}
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	f.Sets.InSync(policySets)
	f.Sets.InSync(encapguard.Owner)
	return nil
}

// startPassthrough starts the iptables Reconcilers, which replace the policy rules in the tables mangle and filter.
func (f *Filter) startPassthrough() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.retired {
		return
	}
	for _, r := range f.Rules {
		r.Set(iptables.Mangle, iptables.TableState{IfThere: true})
	}
	f.retired = true
	f.setPassthrough()
	close(f.retiring)
	f.ipvs.loop.Poke()
}

// needsPassthrough reports whether iptables must be managed in addition to nftables. It returns false on a host without
// the iptables binaries or the xtables modules. Such a host cannot have rules of a previous agent either.
func (f *Filter) needsPassthrough() bool {
	ctx := context.Background()
	if !iptables.Installed(ctx) {
		return false
	}
	if previousOfNFTables(ctx) {
		return true
	}
	for _, r := range f.Rules {
		if err := r.CheckPassthrough(ctx); err != nil {
			f.cfg.Log.Info("iptables is not usable; a firewall in iptables must accept the pods' packets itself", "error", err)
			return false
		}
	}
	return true
}

// setPassthrough makes the host's iptables firewall accept the traffic that nftables filters. The caller must hold mu.
func (f *Filter) setPassthrough() {
	for i, r := range f.Rules {
		state := iptables.Passthrough(r.Status().Family, iptables.Prefix, f.guards[i], f.toHost)
		state.Hooks = append(state.Hooks, iptables.EgressHooks(f.exempt)...)
		r.Set(iptables.Filter, state)
	}
}

func (f *Filter) setToHost(action model.EndpointToHostAction) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.toHost = action; f.retired {
		f.setPassthrough()
	}
}

// nftablesPolicy wraps the nftables backend. It also passes defaultEndpointToHostAction to toHost, because the iptables
// passthrough rules depend on it.
type nftablesPolicy struct {
	*nftables.Policy
	toHost func(model.EndpointToHostAction)
}

func (b nftablesPolicy) Apply(d *policy.Delta) {
	if d.Host != nil {
		b.toHost(d.Host.EndpointToHost)
	}
	b.Policy.Apply(d)
}
