// Command causeway is the node's agent and, as a child of its own, the BGP speaker.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/process/loglevel"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

var version string // set by the linker

// exitYielded is the exit status of an agent that yields. The systemd unit does not restart it.
const exitYielded = 3

func main() {
	version = release.Version(version)
	root := &cobra.Command{
		Use:           "causeway",
		Short:         "Causeway gives pods routed addresses and advertises them by BGP",
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(agentCommand(), controllerCommand(), installCommand(), speakerCommand(), dnsParserCommand(), bfdCommand(), calicoV1Command(), hostAddressCommand())
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	defer stop()
	if err := root.ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "causeway:", err)
		if errors.Is(err, rundir.ErrYielded) {
			os.Exit(exitYielded)
		}
		os.Exit(1)
	}
}

// processLevel is the level of this process's log.
var processLevel loglevel.Level

func logger(level string) (*slog.Logger, error) { return processLevel.Logger(level) }
