package recorder

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// savedSysctls is a file in the run directory with the values from before the recording.
const savedSysctls = "flow-sysctls.json"

// The recorder sets these to 1. They apply to new connections. With the default of nf_conntrack_events, 2, a connection
// that begins while the agent restarts would have no DESTROY event.
const (
	sysctlEvents     = "net/netfilter/nf_conntrack_events"
	sysctlAccounting = "net/netfilter/nf_conntrack_acct"
	sysctlTimestamps = "net/netfilter/nf_conntrack_timestamp" // optional: CONFIG_NF_CONNTRACK_TIMESTAMP
)

var sysctls = []string{sysctlEvents, sysctlAccounting, sysctlTimestamps}

func loadSysctls(runDir string) map[string]string {
	var saved map[string]string
	if data, err := os.ReadFile(filepath.Join(runDir, savedSysctls)); err != nil || json.Unmarshal(data, &saved) != nil || saved == nil {
		return map[string]string{}
	}
	return saved
}

// setSysctls returns the names of the sysctls that were 0.
func setSysctls(cfg *Config) (wereOff []string, err error) {
	dir := sysctl.Dir{Root: cfg.ProcSys, Log: cfg.Log}
	for _, name := range sysctls {
		old := dir.Read(name)
		if old == "1" || old == "" && name == sysctlTimestamps {
			continue
		}
		if saved := loadSysctls(cfg.RunDir); saved[name] != old {
			saved[name] = old
			data, _ := json.Marshal(saved) // strings always encode
			err = errors.Join(err, rundir.Save(filepath.Join(cfg.RunDir, savedSysctls), data))
		}
		if failed := dir.Set(name, "1"); failed != nil {
			err = errors.Join(err, failed)
		} else if old == "0" {
			wereOff = append(wereOff, path.Base(name))
		}
	}
	return wereOff, err
}

// RestoreSysctls undoes the recorder's changes of sysctls, and returns a line for each.
func RestoreSysctls(runDir, procSys string) (done []string, err error) {
	dir, saved := sysctl.Dir{Root: procSys}, loadSysctls(runDir)
	for _, name := range sysctls {
		if old := saved[name]; old != "" && dir.Read(name) == "1" {
			if err := dir.Write(name, old); err != nil {
				return done, err
			}
			done = append(done, "sysctl "+path.Base(name)+" restored to "+old)
		}
	}
	if err := os.Remove(filepath.Join(runDir, savedSysctls)); len(saved) > 0 && !errors.Is(err, fs.ErrNotExist) {
		return done, err
	}
	return done, nil
}
