package controlplane

import "testing"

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
		for i, poll := range c.polls {
			before := state.active.Load()
			changed := state.update(poll == 'b' || poll == 's', poll == 'b' || poll == 'r')
			if now := state.active.Load(); now != (c.withheld[i] == 'W') || changed != (now != before) {
				t.Errorf("%s, poll %d: withheld %t, changed %t", name, i, now, changed)
			}
		}
	}
}
