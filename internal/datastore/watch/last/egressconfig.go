package last

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// EgressConfig stores the configuration of egress addresses while they are enabled. The file survives a reboot, so that
// a missing FelixConfiguration never lets clients leave with another source address. It is for one goroutine at a time.
type EgressConfig struct {
	Path string // empty: nothing is stored
	Log  *slog.Logger

	stored model.EgressConfig
}

// Load returns the stored configuration, or the zero value.
func (f *EgressConfig) Load() model.EgressConfig {
	if f.Path == "" {
		return model.EgressConfig{}
	}
	data, err := os.ReadFile(f.Path)
	if err == nil {
		err = json.Unmarshal(data, &f.stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Log.Warn("cannot read the saved configuration of egress addresses", "error", err)
	}
	return f.stored
}

// Complete returns snap with the stored configuration if snap is a saved one, which can be a second older.
func (f *EgressConfig) Complete(snap *model.Snapshot) *model.Snapshot {
	if !snap.Saved || !f.stored.Enabled() {
		return snap
	}
	out := *snap
	out.Felix.Egress = f.stored
	return &out
}

// Save stores the configuration of a snapshot if it changed. A failure is logged, and the next call tries again.
func (f *EgressConfig) Save(snap *model.Snapshot) {
	c := snap.Felix.Egress
	if !c.Enabled() {
		c = model.EgressConfig{}
	}
	if f.Path == "" || snap.Saved || c == f.stored {
		return
	}
	var err error
	if c.Enabled() {
		err = writeJSON(rundir.SaveDurable, f.Path, c)
	} else {
		err = os.RemoveAll(f.Path)
	}
	if err != nil {
		f.Log.Warn("cannot save the configuration of egress addresses", "error", err)
		return
	}
	f.stored = c
}

// writeJSON replaces a file with one line of JSON.
func writeJSON(save func(path string, data []byte) error, path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return save(path, append(data, '\n'))
}
