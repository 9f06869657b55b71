package campaign

import (
	"context"
	"fmt"
	"syscall"
	"time"
)

// edit changes the settings and writes the object that change returns. One write in three truncates the file first
// and takes a while, as a slow editor or a copy does.
func (f *fault) edit(ctx context.Context, change func(*settings) (o object, detail string)) error {
	f.settingsMu.Lock()
	defer f.settingsMu.Unlock()
	o, detail := change(&f.settings)
	f.newFilter = f.settings.filter % filterVariants
	pause := choose(f.variant%3 == 0, f.length(time.Second), 0)
	defer f.begin(ctx, nil, "%s %s, written in %s: %s", o.kind, o.name, pause, detail)()
	f.writtenFilter.Store(int64(f.newFilter))
	return f.store.apply(ctx, o, pause)
}

func editPolicy(ctx context.Context, f *fault) error {
	return f.edit(ctx, func(s *settings) (object, string) {
		if f.variant%2 == 0 {
			s.networkSet++
			return s.sources(), "other members"
		}
		s.policy++
		return s.serverPolicy(), "other rules"
	})
}

// switchedOpen ends the detail of a policySwitch that allows portSwitched.
const switchedOpen = "allowed"

func switchPolicy(ctx context.Context, f *fault) error {
	if f.PodStream {
		return switchLabels(ctx, f)
	}
	return f.edit(ctx, func(s *settings) (object, string) {
		s.switchedOpen = !s.switchedOpen
		return s.serverPolicy(), choose(s.switchedOpen, switchedOpen, "denied")
	})
}

// addPolicy creates a policy for the servers and deletes it again.
func addPolicy(ctx context.Context, f *fault) error {
	f.settingsMu.Lock()
	defer f.settingsMu.Unlock()
	defer f.begin(ctx, nil, "")()
	o := transientPolicy(f.variant)
	if err := f.store.apply(ctx, o, 0); err != nil {
		return err
	}
	sleep(ctx, f.length(time.Second))
	return f.store.remove(ctx, o)
}

func editFilter(ctx context.Context, f *fault) error {
	return f.edit(ctx, func(s *settings) (object, string) {
		s.filter += 1 + f.variant/3%3
		return s.bgpFilter(), fmt.Sprint("variant ", s.filter%filterVariants)
	})
}

func editPool(ctx context.Context, f *fault) error {
	return f.edit(ctx, func(s *settings) (object, string) {
		if f.variant%2 == 0 {
			s.extraPool = !s.extraPool
			return s.secondPool(), choose(s.extraPool, "enabled", "disabled")
		}
		s.nat = !s.nat
		return s.pool(f.variant / 2 % 2), choose(s.nat, "natOutgoing", "no natOutgoing")
	})
}

func switchEncapsulation(ctx context.Context, f *fault) error {
	return f.edit(ctx, func(s *settings) (object, string) {
		family := f.variant % 2
		s.vxlan[family] = !s.vxlan[family]
		return s.pool(family), choose(s.vxlan[family], "VXLAN", "no VXLAN")
	})
}

// switchBackend changes nftablesMode and restarts one agent. The other agents follow at their next restart.
func switchBackend(ctx context.Context, f *fault) error {
	f.settingsMu.Lock()
	f.settings.nftables = !f.settings.nftables
	err := f.store.apply(ctx, f.settings.felix(), 0)
	f.settingsMu.Unlock()
	if err != nil {
		return err
	}
	sleep(ctx, f.length(300*time.Millisecond))
	return f.restartAgent(ctx, choose(f.variant%2 == 0, syscall.SIGTERM, syscall.SIGKILL), nil)
}
