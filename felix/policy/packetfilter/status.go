package packetfilter

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Ready returns an error while pods cannot be attached because the first rules are not programmed. After it succeeds
// once it always returns nil, so that later interference with the rules does not make the node unready.
func (f *Filter) Ready() error {
	f.mu.Lock()
	ready, stood := f.ready, f.wasReady
	f.mu.Unlock()
	if stood {
		return nil
	}
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for _, r := range f.Rules {
		err := f.waitAntiSpoofing(now, r)
		if errors.Is(err, context.Canceled) {
			err = errors.New("the first rules are not in the kernel yet")
		}
		if err != nil {
			return reconcile.Named(r, err)
		}
	}
	if ready == nil {
		return errors.New("the policy rules are not programmed yet")
	}
	if err := ready(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wasReady = true
	return nil
}

// Faults returns the current errors of the rules and sets, and the backend settings that need a restart.
func (f *Filter) Faults() (out fault.List) {
	warn := func(kind *fault.Kind, source fmt.Stringer, err error) { out.AddErr(kind, source.String()+": ", err) }
	for _, r := range f.Rules {
		status := r.Status()
		warn(faultRefused, r, status.Err)
		warn(faultDegraded, r, status.Degraded)
	}
	select {
	case <-f.chosen:
		f.mu.Lock()
		felix, ipvsErr := f.felix, f.ipvsErr
		f.mu.Unlock()
		warn(faultRefused, f.ipvs.loop, ipvsErr)
		if b := f.iptablesBackend(&felix); b != f.iptables {
			out.Addf(faultRestart, "FelixConfiguration", "FelixConfiguration: iptablesBackend changed to %q: restart the agent to apply it; connections are not interrupted", cmp.Or(string(b), "auto"))
		}
		if felix.AppendHooks && f.nftables {
			remedy := "and remove the field"
			if f.cfg.Calico {
				remedy = "and keep the field while Calico runs other nodes"
			}
			out.Add(faultAppend, "FelixConfiguration", "FelixConfiguration: chainInsertMode is Append, but this node uses nftables, where the host's ACCEPT rules "+
				"exempt no packet from policy or natOutgoing: allow such traffic in a policy, "+remedy)
		}
		// A change to Auto may or may not change the backend. It is reported only if the mode was Enabled at the start.
		if !f.cfg.Calico && (felix.NFTables && !f.nftables || felix.NFTablesDisabled && f.nftables || f.enabled && !felix.NFTables) {
			out.Add(faultRestart, "FelixConfiguration", "FelixConfiguration: nftablesMode changed: restart the agent to apply it")
		}
	default:
	}
	warn(faultRefused, f.Sets, f.Sets.Status().Err)
	warn(faultRefused, f.Guard, f.Guard.Err())
	warn(faultDegraded, f.Guard, f.Guard.SourceErr())
	return out
}

// Backend returns the name of the backend that enforces policy, or "" before the first snapshot.
func (f *Filter) Backend() string {
	select {
	case <-f.chosen:
	default:
		return ""
	}
	if f.nftables {
		return "nftables"
	}
	return fmt.Sprintf("iptables (%s)", cmp.Or(string(f.Rules[0].Status().Backend), "auto"))
}
