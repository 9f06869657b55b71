package child

import (
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/process/confine"
	"github.com/causeway-net/causeway/internal/process/heap"
)

// Ports are the TCP ports that the speaker may use.
type Ports = confine.Ports

// spawn starts the speaker with its descriptors. It may create its socket in dir.
func spawn(cfg Config, files []*os.File, dir *os.File) (*confine.Process, error) {
	ports := cfg.Ports
	if at, err := netip.ParseAddrPort(cfg.TCPAddr); err == nil && !ports.Any() {
		ports.Listen = append(slices.Clone(ports.Listen), at.Port())
	}
	return confine.Start(confine.Config{
		Exe: cfg.Exe, Args: cfg.Args, Env: environment(), Files: files, UID: cfg.UID, GID: cfg.GID,
		Capabilities: []uintptr{unix.CAP_NET_BIND_SERVICE}, SocketDir: dir, Ports: ports,
	})
}

// oomScore is how much sooner than the agent the kernel's OOM killer should take the speaker
// (proc(5), oom_score_adj: -1000 to 1000). A peer that announces and withdraws faster than
// GoBGP works makes it grow without bound; its death costs no packet, the agent's would keep
// pods from starting.
const oomScore = 300

// expose does its best: where it may not be done, nothing else fails.
func expose(pid int) {
	const file = "oom_score_adj"
	own, err := os.ReadFile("/proc/self/" + file)
	if err != nil {
		return
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(own)))
	if err != nil {
		return
	}
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/%s", pid, file), strconv.AppendInt(nil, int64(min(n+oomScore, 1000)), 10), 0)
}

// maxProcs bounds the speaker's parallelism: GoBGP works in one goroutine but for parsing, and
// every P keeps memory of its own.
const maxProcs = 4

// environment is the child's whole environment; nothing of the agent's own is passed on, since
// that may hold secrets. The child cannot read the cgroup's CPU quota, so it is told. Go listens
// with MPTCP sockets unless told otherwise, and those take neither TCP_MD5SIG nor IP_TTL
// (net/mptcp/sockopt.c).
func environment() []string {
	return []string{
		"GODEBUG=multipathtcp=0,tracebacklabels=1",
		"GOTRACEBACK=single",
		fmt.Sprintf("GOGC=%d", heap.PercentOfLittle),
		fmt.Sprintf("GOMAXPROCS=%d", min(runtime.GOMAXPROCS(0), maxProcs)),
	}
}
