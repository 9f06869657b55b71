package encapguard_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/felix/routing/encapguard"
	"github.com/causeway-net/causeway/internal/model"
)

// counting is a fake Rules that reports 7 dropped packets.
type counting struct{ encapguard.Rules }

func (counting) EncapDropped(context.Context) (uint64, error) { return 7, nil }

type sets struct{ encapguard.Sets }

// TestDropped checks that dropped packets are counted on a kernel without xt_recent. The counters are not read if the
// xt_recent lists are empty or the guard is inactive.
func TestDropped(t *testing.T) {
	for name, c := range map[string]struct {
		recent string
		guard  model.EncapGuard
		want   uint64
	}{
		"no xt_recent":   {"missing", guard4, 14},
		"empty lists":    {".", guard4, 0},
		"inactive guard": {"missing", model.EncapGuard{}, 0},
	} {
		g, err := encapguard.New(encapguard.Config{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		g.Use(encapguard.IPTables{Rules4: counting{}, Rules6: counting{}, Sets: sets{}, Recent: filepath.Join(t.TempDir(), c.recent)})
		g.Set(c.guard, model.EncapGuard{})
		if n, from := g.Dropped(t.Context()); n != c.want || len(from) > 0 {
			t.Errorf("%s: %d packets from %v, want %d", name, n, from, c.want)
		}
	}
}
