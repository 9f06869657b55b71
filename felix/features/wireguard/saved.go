package wireguard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// stateFile holds the last configuration while WireGuard is in use, and no key. It survives a reboot, so that an
// unreadable FelixConfiguration never ends required mode. A family that is in use has a port.
const stateFile = "wireguard.json"

// Complete returns the snapshot with the WireGuard configuration that applies to this node. Only a valid
// FelixConfiguration "default" ends required mode, because a missing one may be a file that is being rewritten (I4).
func (e *Encryption) Complete(snap *model.Snapshot) *model.Snapshot {
	e.mu.Lock()
	last := e.saved
	e.mu.Unlock()
	with := func(w model.WireGuard, problem string) *model.Snapshot {
		out := *snap
		out.Felix.WireGuard = w
		if problem != "" {
			object := model.Object{Kind: v3.KindFelixConfiguration, Name: "default"}
			out.Problems = append(slices.Clip(out.Problems), model.Problem{Code: faultRequired.Code, Object: object, Message: problem, Ignored: true})
		}
		return &out
	}
	switch w := &snap.Felix.WireGuard; {
	case e.cfg.Takeover && w.Required && !snap.FelixUnknown:
		return with(*w, "requires WireGuard, but the nodes that Calico runs do not enforce that; finish the takeover")
	case last == nil:
	case last.Required && !snap.FelixDefault:
		return with(*last, "is missing or invalid, so WireGuard stays required; to end that, apply the object without the annotation")
	case snap.FelixUnknown && (last.Required || !w.Required):
		return with(*last, "")
	case snap.FelixUnknown && !snap.FelixDefault: // an invalid object requires WireGuard, and its ports and names are unknown
		required := *last
		required.Required, required.Devices[0].Enabled, required.Devices[1].Enabled = true, true, true
		return with(required, "")
	}
	return snap
}

func load(dir string, log *slog.Logger) *model.WireGuard {
	var w model.WireGuard
	text, err := os.ReadFile(filepath.Join(dir, stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		err = json.Unmarshal(text, &w)
	}
	if err != nil {
		log.Warn("cannot read the saved WireGuard configuration", "error", err)
		return nil
	}
	return &w
}

// save updates the state file. A family that is being switched off keeps its last name and port.
func (e *Encryption) save(w model.WireGuard, resync bool) error {
	for family, t := range e.tunnels {
		d := &w.Devices[family]
		d.Name, d.Port = t.config.Name, t.config.Port
	}
	next := &w
	if !w.Enabled() && !e.tunnels[0].inUse() && !e.tunnels[1].inUse() {
		next = nil
	}
	e.mu.Lock()
	same := e.saved == next || e.saved != nil && next != nil && *e.saved == w
	e.saved = next
	e.mu.Unlock()
	path := filepath.Join(e.cfg.StateDir, stateFile)
	if resync && next != nil {
		_, err := os.Stat(path)
		same = same && err == nil
	}
	if same && !e.unsaved {
		return nil
	}
	err := writeState(path, next)
	if e.unsaved = err != nil; e.unsaved {
		return fmt.Errorf("save the configuration: %w", err)
	}
	return nil
}

// writeState replaces the file durably, or removes it if w is nil.
func writeState(path string, w *model.WireGuard) error {
	if w == nil {
		return os.RemoveAll(path)
	}
	data, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return rundir.SaveDurable(path, append(data, '\n'))
}
