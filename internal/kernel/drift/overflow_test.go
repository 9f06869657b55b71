package drift

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestChangeAfterOverflow adds a rule at the moment of Lost. A repair can have read the kernel just before that change,
// so it must be reported.
func TestChangeAfterOverflow(t *testing.T) {
	rule := netlink.NewRule()
	rule.Table = 7101
	flooded := make(chan struct{})
	var reported atomic.Bool
	w := Watcher{
		Log: slog.New(slog.DiscardHandler), Kinds: Route | Rule, Repair: func() {},
		Concerns: func(c Change) bool {
			select {
			case <-flooded:
			case <-t.Context().Done():
			}
			switch c.Kind {
			case Lost:
				if err := netlink.RuleAdd(rule); err != nil {
					t.Error(err)
				}
			case Rule:
				reported.Store(true)
			}
			return false
		},
	}
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Stop)
	sandbox.Run(t, "sh", "-ec", `for i in $(seq 5000); do printf 'route %s blackhole 10.9.0.0/16 table 7100\n' add delete; done | ip -batch -`)
	close(flooded)
	sandbox.Until(t, "the new rule is reported", reported.Load)
	sandbox.Run(t, "ip", "rule", "delete", "table", "7101")
}
