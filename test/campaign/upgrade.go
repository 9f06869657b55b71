package campaign

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
)

// The kinds of the events that replace an agent.
const upgrade, downgrade, openingDowngrade = "upgrade", "downgrade", "opening-downgrade"

// nodeBinaries are the binaries that a rollout replaces.
var nodeBinaries = []string{"causeway", "causeway-cni"}

// downgradeTo returns the kind of the events of a downgrade to a release.
func downgradeTo(release string) string {
	return choose(release == "3af8cfb" || release == "0035af7", openingDowngrade, downgrade)
}

// Upgrade starts a lab with a release's binaries in oldBin, replaces them node by node with those of s.BinDir, and goes back
// the same way. The probes run all the time, and no loss is excused. Each release deletes pods that the other one added.
// A lab with egress addresses does not go back. With s.PodStream the new controller starts first, and stays.
func Upgrade(ctx context.Context, s Setup, release, oldBin string) (totals Totals, err error) {
	newBin := s.BinDir
	s.oldRelease = true
	if s.BinDir, err = os.MkdirTemp("", "causeway-upgrade-"); err != nil {
		return totals, err
	}
	defer os.RemoveAll(s.BinDir)
	// causewayctl only saves the state of a failed lab, so the old release needs none.
	if err := errors.Join(os.Chmod(s.BinDir, 0o755), install(newBin, s.BinDir, "causewayctl"), install(oldBin, s.BinDir, nodeBinaries...)); err != nil {
		return totals, err
	}
	err = withTestbed(ctx, s, false, func(ctx context.Context, b *testbed) error {
		began := time.Now()
		err := b.rollOut(ctx, upgrade, newBin)
		if err == nil && !s.Egress {
			err = b.rollOut(ctx, downgradeTo(release), oldBin)
		}
		if err == nil {
			err = b.awaitRecovery(ctx, began)
		}
		var wrong error
		totals, wrong = b.checkPackets(ctx, began)
		if err = errors.Join(err, wrong, b.failed.err()); err != nil {
			return fmt.Errorf("%w\n  restarts:%s", err, b.history.describe(began, time.Now()))
		}
		return nil
	})
	return totals, err
}

// rollOut installs the binaries of a release and restarts one agent after the other.
func (b *testbed) rollOut(ctx context.Context, kind, bin string) error {
	if err := install(bin, b.BinDir, nodeBinaries...); err != nil {
		return err
	}
	streams := b.PodStream && kind == upgrade
	if streams {
		b.oldRelease = false
		if err := b.startController(ctx); err != nil {
			return err
		}
	}
	for _, h := range b.hosts {
		if err := b.replaceAgent(ctx, h, kind, "true"); err != nil {
			return err
		}
		if err := b.awaitConverged(ctx, 0); err != nil {
			return err
		}
		if streams {
			if err := b.awaitPodSource(ctx, kube.PodsFromController, h); err != nil {
				return err
			}
		}
		for range transientPods {
			if err := b.replacePod(ctx, h); err != nil {
				return err
			}
		}
	}
	return errors.Join(b.checkAddresses(ctx), b.checkConnections(ctx))
}

// install replaces the binaries in to by those in from. A running process keeps its own file.
func install(from, to string, names ...string) error {
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		path := filepath.Join(to, name)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		// A child that is forked while the file is open for writing would make its execution fail with ETXTBSY.
		syscall.ForkLock.RLock()
		err = os.WriteFile(path, data, 0o755)
		syscall.ForkLock.RUnlock()
		if err != nil {
			return err
		}
	}
	return nil
}
