package controlplane

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/model"
)

// An agent that starts from the saved snapshot lacks the peers with a password. Its speaker syncs only once.
func TestPruningResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, fib := runDir(t, t.TempDir()), new(fakeFIB)
		drainer, err := drain.New(drain.Config{Log: discard, File: dir.Path("drain"), Changed: func(drain.Reason) {}})
		if err != nil {
			t.Fatal(err)
		}
		c, err := New(Config{Log: discard, Node: "n1", RunDir: dir, FIB: fib, Host: new(fakeHost), Drain: drainer})
		if err != nil {
			t.Fatal(err)
		}
		incomplete := testSnapshot()
		incomplete.BGP.Unknown = true
		c.Set(incomplete)
		c.speakerSynced()
		for i, step := range []struct {
			snap   *model.Snapshot
			wait   time.Duration
			pruned bool
		}{
			{incomplete, time.Hour, false},
			{testSnapshot(), latePeersTimeout / 2, false},
			{incomplete, time.Hour, false},
			{testSnapshot(), latePeersTimeout / 2, false},
			{testSnapshot(), latePeersTimeout / 2, true},
		} {
			c.Set(step.snap)
			time.Sleep(step.wait)
			synctest.Wait()
			if pruned := slices.Contains(fib.synced, model.OwnerBGP); pruned != step.pruned {
				t.Fatalf("step %d: pruned=%t", i, pruned)
			}
		}
	})
}
