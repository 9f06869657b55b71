package features

import (
	"log/slog"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// Env has the settings that all features share. A field is required unless it is marked optional.
type Env struct {
	Log  *slog.Logger
	Node string
	// StateDir survives a reboot, and RunDir only a restart of the agent.
	StateDir, RunDir string
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// Resync is the interval of full reads of the kernel. Optional: each feature has a default.
	Resync time.Duration
	// Takeover is set while other nodes may run Calico, and this node may have its rules.
	Takeover bool
	// Namespace calls a function in the node's network namespace. Optional: the process is in that namespace.
	Namespace func(func() error) error
}

// Within calls f in the node's network namespace.
func (e Env) Within(f func() error) error {
	if e.Namespace == nil {
		return f()
	}
	return e.Namespace(f)
}

// Sysctls returns the host's sysctls.
func (e Env) Sysctls() sysctl.Dir { return sysctl.Dir{Root: e.ProcSys} }
