package controller

import (
	"context"
	"slices"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/ipam"
)

// BesideCalico returns the part of the loop that runs during a takeover. It releases the addresses of a deleted node
// only if the node has a stash: calico-kube-controllers cleans up all other nodes, and none with a stash.
func (l *Loop) BesideCalico() controller.Loop { return l.sweeperLoop(true) }

// BesideHostLocal is BesideCalico for a Calico that has no blocks of its own. It releases those of all deleted nodes.
func (l *Loop) BesideHostLocal() controller.Loop { return l.sweeperLoop(false) }

func (l *Loop) sweeperLoop(besideCalico bool) controller.Loop {
	return controller.LoopFunc(func(shared *controller.Term) error {
		t := &term{Term: shared, cfg: l.cfg, counts: l.counts, blockClient: newBlockClient(shared.Clients), nodes: shared.Nodes()}
		t.blocks = t.Informer("ipamblocks", &v3.IPAMBlock{}, controller.DropManagedFields, t.blockClient.res.Source(nil))
		t.blockCache = newBlockCache(t.Log, t.Now, func(old, now *entry) { t.sweeper.blockChanged(old, now) })
		t.sweeper = newSweeper(t)
		t.sweeper.besideCalico = besideCalico
		t.sweeper.storesLabels = false
		t.sweeper.api = nil
		t.sweeper.cooldown = func() time.Duration { return 0 } // Calico's CRD prunes the release time
		t.GoAfterSync(task.Func("ipam", func(ctx context.Context) error {
			t.sweeper.start() // the handlers queue the blocks that reach the cache later
			return t.sweeper.Run(ctx)
		}))
		return t.addSweeperHandlers()
	})
}

// hasStash reports whether one of the blocks has a stash of node.
func hasStash(blocks []*entry, node string) bool {
	return slices.ContainsFunc(blocks, func(e *entry) bool {
		return slices.ContainsFunc(e.block.Slots, func(s ipam.Slot) bool { return s.Handle == ipam.StashPrefix+node })
	})
}
