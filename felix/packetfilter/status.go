package packetfilter

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/internal/reconcile"
)

// Ready says why no pod can be attached. Rules that were in force once, and are contested now, keep no node from its work.
func (f *Filter) Ready() error {
	f.mu.Lock()
	ready, stood := f.ready, f.stood
	f.mu.Unlock()
	if stood {
		return nil
	}
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for _, r := range f.Rules {
		err := f.spoofing(now, r)
		if errors.Is(err, context.Canceled) {
			err = errors.New("the first rules are not in the kernel yet")
		}
		if err != nil {
			return reconcile.Named(r, err)
		}
	}
	if ready == nil {
		return errors.New("policy has no rules yet")
	}
	if err := ready(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stood = true
	return nil
}

// Warnings says what of the rules and sets is not as it should be, and which backend a restart would bring.
func (f *Filter) Warnings() []string {
	var out []string
	warn := func(who fmt.Stringer, err error) {
		if err != nil {
			out = append(out, reconcile.Named(who, err).Error())
		}
	}
	for _, r := range f.Rules {
		warn(r, r.Status().Err)
	}
	select {
	case <-f.chosen:
		f.mu.Lock()
		felix := f.felix
		f.mu.Unlock()
		if b := f.wanted(&felix); b != f.iptables {
			out = append(out, fmt.Sprintf("FelixConfiguration: iptablesBackend asks for %q now: restart the agent to bring that into force; no flow is lost", cmp.Or(string(b), "auto")))
		}
		// A change to Auto may or may not change the backend. It is reported if it ends Enabled.
		if felix.NFTables && !f.nftables || felix.NFTablesDisabled && f.nftables || f.enabled && !felix.NFTables {
			out = append(out, "FelixConfiguration: nftablesMode asks for another backend now: restart the agent to bring that into force")
		}
	default:
	}
	warn(f.Sets, f.Sets.Status().Err)
	warn(f.Guard, f.Guard.Err())
	return out
}

// Backend names what enforces policy; empty until the first snapshot has said it.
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
