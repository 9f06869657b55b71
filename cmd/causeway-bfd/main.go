// Command causeway-bfd runs a node's BFD sessions. Its control socket and state file are in its working directory.
// `causeway bfd` starts it as an unprivileged user. It is a separate binary so that it is small and can keep running
// while the agent is upgraded.
package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/realtime"
	"github.com/causeway-net/causeway/bgp/bfd/server"
	"github.com/causeway-net/causeway/internal/process/release"
)

var version string // set by the linker

// init sets the process name, which is that of the main thread, where init runs. The binary is executed through a file
// descriptor, so the name would otherwise be the descriptor's number.
func init() {
	name := append([]byte("causeway-bfd"), 0)
	_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0, 0, 0)
}

func main() {
	// A real-time process preempts all others, so limit it to one CPU.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(50) // the heap is small and rarely changes
	if err := run(); err != nil {
		slog.Error("bfd failed", "error", err)
		os.Exit(1)
	}
}

func run() error {
	var level slog.Level
	if len(os.Args) != 2 || level.UnmarshalText([]byte(os.Args[1])) != nil {
		return errors.New("do not run this binary directly; run `causeway bfd`")
	}
	return realtime.WithLog(os.Stderr, level, serve)
}

func serve(log *slog.Logger) error {
	if err := realtime.LockBinary(); err != nil {
		log.Warn("cannot lock the binary in memory, so a slow disk can delay packets; raise RLIMIT_MEMLOCK to 8 MiB", "error", err)
	}
	a, err := unix.SchedGetAttr(0, 0)
	prioritized := err == nil && a.Policy == unix.SCHED_RR
	log.Info("bfd starting", "version", release.Version(version), "realtime", prioritized)
	return server.New(server.Config{Dir: ".", Log: log, NoRealtime: !prioritized}).RunUntilSignal(context.Background())
}
