package controlplane

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
)

func TestCutOff(t *testing.T) {
	// Each letter is a poll: b has both a session and routes, s only a session, r only routes, and - neither.
	for name, c := range map[string]struct{ polls, withheld string }{
		"a return":                {"b--sb", ".WWW."},
		"a graceful restart":      {"brrb", "...."},
		"a static default route":  {"-s--s", "....."},
		"a router without routes": {"b-ssss-s", ".WWWW..."},
		"withdrawn routes":        {"bss", "..."},
	} {
		var state cutOff
		state.enabled.Store(true)
		for i, poll := range c.polls {
			before := state.active.Load()
			changed := state.update(poll == 'b' || poll == 's', poll == 'b' || poll == 'r')
			if now := state.active.Load(); now != (c.withheld[i] == 'W') || changed != (now != before) {
				t.Errorf("%s, poll %d: withheld %t, changed %t", name, i, now, changed)
			}
		}
	}
}

func TestCutOffFollowsBalancer(t *testing.T) {
	c := &ControlPlane{cutOffTask: task.NewOnDemand(nil)}
	on := model.BGPConfig{Balancer: model.Balancer{Ranges: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}
	off, invalid := model.BGPConfig{}, model.BGPConfig{Unknown: true}
	for i, step := range []struct {
		config              model.BGPConfig
		connected, withheld bool
	}{
		{on, true, false}, {on, false, true}, {invalid, false, true},
		{off, false, false}, {off, true, false}, {off, false, false},
		{on, true, false}, {on, false, true},
	} {
		c.setCutOff(&step.config)
		before := c.cutOff.active.Load()
		changed := c.cutOff.update(step.connected, step.connected)
		if now := c.cutOff.active.Load(); now != step.withheld || changed != (now != before) {
			t.Errorf("step %d: withheld %t, changed %t", i, now, changed)
		}
	}
}
