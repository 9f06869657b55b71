package ipam_test

import (
	"flag"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/file"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	seed  = flag.Uint64("ipam.seed", sandbox.Seed(), "seed of the first random walk")
	walks = flag.Int("ipam.walks", 12, "how many random walks")
)

// TestRandomWalk holds invariant I1 against the golden model.
func TestRandomWalk(t *testing.T) {
	first := *seed
	t.Logf("seed %d", first)
	for i := range uint64(*walks) {
		t.Run("memory", func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := ipamtest.NewStore()
				ipamtest.Walk{Seed: first + i, Steps: 300, Run: i%2 == 1, Open: func(string) ipam.Store { return s }}.Do(t)
			})
		})
	}
}

// TestRandomWalkOfFiles_Slow is TestRandomWalk with blocks in files, where each write waits for the disk.
func TestRandomWalkOfFiles_Slow(t *testing.T) {
	first := *seed
	t.Logf("seed %d", first)
	for i := range uint64(max(1, *walks/6)) {
		t.Run("file", func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			ipamtest.Walk{Seed: first + i, Steps: 120, Run: i%2 == 1, Open: func(node string) ipam.Store {
				s, err := file.New(file.Config{Dir: dir, Log: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { s.Close() })
				return s
			}}.Do(t)
		})
	}
}
