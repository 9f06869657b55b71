// Command causeway-bfd keeps a node's BFD sessions, in the folder that is its working directory.
// `causeway bfd` starts it, as a user without rights. It is a program of its own to be small, and to
// be the same process from one release of the agent to another.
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

	"github.com/causeway-net/causeway/bgp/bfd/server"
	"github.com/causeway-net/causeway/internal/release"
)

var version string // set by the linker

// init runs on the process's first thread, whose name is the process's. It was executed by a
// descriptor, and would have the number for a name.
func init() {
	name := append([]byte("causeway-bfd"), 0)
	_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0, 0, 0)
}

func main() {
	// A program that goes before all others must leave them a processor.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(50) // sessions live long and are small
	if err := run(); err != nil {
		slog.Error("bfd ends", "error", err)
		os.Exit(1)
	}
}

func run() error {
	var level slog.Level
	if len(os.Args) != 2 || level.UnmarshalText([]byte(os.Args[1])) != nil {
		return errors.New("`causeway bfd` starts this program")
	}
	log := slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	a, err := unix.SchedGetAttr(0, 0)
	realtime := err == nil && a.Policy == unix.SCHED_RR
	log.Info("bfd starts", "version", release.Version(version), "realtime", realtime)
	return server.New(server.Config{Dir: ".", Log: log, Ordinary: !realtime}).RunUntilSignal(context.Background())
}
