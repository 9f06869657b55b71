package supervisor

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// Conclude prepares a node for an agent without --takeover. It does nothing on a node that was never part of a takeover.
// It fails while the node's takeover is open, because that agent would use neither Calico's policies nor its blocks.
// cni.ConfDir may be empty.
func Conclude(log *slog.Logger, stateDir string, cni install.Calico) error {
	r, err := loadRecord(stateDir)
	if r == nil {
		if _, statErr := os.Stat(filepath.Join(stateDir, recordFile)); statErr != nil {
			return nil // the agent runs with a failing disk
		}
		return err
	}
	if err := refuseOpen(r, stateDir); err != nil {
		return fmt.Errorf("--takeover is missing: %w", err)
	}
	if r.Step != standby && cni.ConfDir != "" {
		keptFor, err := cni.Normalize()
		if err = errors.Join(cni.Retire(), err); err != nil {
			log.Warn("cannot replace the network configuration of the takeover; the next start repeats this", "error", err)
			return nil
		}
		if keptFor != "" {
			log.Info("the network configuration of the takeover stays in use", "file", install.TakeoverFile, "reason", keptFor)
		}
	}
	if err := os.Remove(filepath.Join(stateDir, recordFile)); err != nil {
		log.Warn("cannot remove the takeover record", "error", err)
	}
	return nil
}

// AllowCleanup fails if a cleanup would delete links, routes and rules that belong to Calico or can return to it.
func AllowCleanup(stateDir string) error {
	r, err := loadRecord(stateDir)
	if r == nil {
		return err
	}
	if r.Step == standby {
		return fmt.Errorf("--cleanup would delete Calico's routes and rules, because this node is in standby for a takeover; if Calico was removed, delete %s", filepath.Join(stateDir, recordFile))
	}
	if err := refuseOpen(r, stateDir); err != nil {
		return fmt.Errorf("--cleanup would delete the links of all pods: %w", err)
	}
	return nil
}

func refuseOpen(r *record, stateDir string) error {
	if r.State == nil || r.State.Stage != takeover.Open {
		return nil
	}
	if r.Step == standby {
		if felix, _, _ := listeningOn(r.State.Calico, 0); !felix {
			return nil // the takeover was abandoned, and Calico was removed in another way
		}
	}
	return fmt.Errorf("this node is %s in a takeover from Calico; run `kubectl causeway takeover finish` first. If the takeover has ended, delete %s",
		steps[r.Step].phase, filepath.Join(stateDir, recordFile))
}
