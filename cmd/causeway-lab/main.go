// Command causeway-lab builds a containerlab topology file out of network namespaces on
// this machine and runs routers, Causeway agents and pods in it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/test/lab"
)

var version string // set by the linker

func main() {
	lab.Reexec()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := root().ExecuteContext(ctx)
	stop()
	var ended exitStatus
	switch {
	case err == nil:
	case errors.As(err, &ended):
		os.Exit(int(ended))
	default:
		fmt.Fprintln(os.Stderr, "causeway-lab:", err)
		os.Exit(1)
	}
}

// exitStatus is how the operator's own command ended in a node. It has said what there is
// to say, and we end as it did.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// flags shared by all commands.
type flags struct {
	stateRoot string
	name      string
	verbose   bool
}

func (f *flags) log() *slog.Logger {
	level := slog.LevelInfo
	if f.verbose {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
}

// open finds the lab that a command means: --name, or the only one that is up.
func (f *flags) open() (*lab.Lab, error) {
	name := f.name
	if name == "" {
		switch names := lab.List(f.stateRoot); len(names) {
		case 0:
			return nil, errors.New("no lab is up; `causeway-lab up FILE.clab.yml` creates one")
		case 1:
			name = names[0]
		default:
			return nil, fmt.Errorf("several labs are up; choose one with --name: %v", names)
		}
	}
	return lab.Open(f.stateRoot, name)
}

func (f *flags) node(name string) (*lab.Node, error) {
	l, err := f.open()
	if err != nil {
		return nil, err
	}
	n := l.Node(name)
	if n == nil {
		return nil, fmt.Errorf("lab %s has no node %q; it has %v", l.Name, name, l.Nodes())
	}
	return n, nil
}

func root() *cobra.Command {
	f := &flags{}
	c := &cobra.Command{
		Use:           "causeway-lab",
		Short:         "Run real routers, Causeway agents and pods in network namespaces on this machine",
		Long:          about,
		Example:       examples,
		Version:       release.Version(version),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	c.PersistentFlags().StringVar(&f.stateRoot, "state", lab.DefaultStateRoot, "directory for the state of labs")
	c.PersistentFlags().StringVarP(&f.name, "name", "n", "", "name of the lab (default: the topology's, or the only lab that is up)")
	c.PersistentFlags().BoolVarP(&f.verbose, "verbose", "v", false, "log every step")
	c.AddCommand(upCommand(f), examplesCommand(), downCommand(f), listCommand(f), execCommand(f), inspectCommand(f), graphCommand(f), linkCommand(f),
		daemonCommand(f), logsCommand(f), podCommand(f), pingCommand(f), streamCommand(f), demoCommand(f))
	sayUsage(c)
	return c
}

const about = `Run real routers, Causeway agents and pods in network namespaces on this machine.

The network is a containerlab topology file; no container runtime is needed. causeway-lab needs root, iproute2
and what the routers are: frr, bird2 or gobgpd.`

const examples = `  causeway-lab demo                                  # two racks, twelve pods, a cut uplink
  causeway-lab examples topologies                   # topology files to begin with
  causeway-lab up topologies/two-racks/two-racks.clab.yml
  causeway-lab pod add n1 web && causeway-lab pod add n3 db
  causeway-lab ping                                  # every pod from every pod
  causeway-lab exec n1 -- causewayctl peers
  causeway-lab link n1 eth1 down
  causeway-lab down`

// sayUsage makes wrong arguments name what is right.
func sayUsage(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return fmt.Errorf("%w; usage: %s", err, c.UseLine())
			}
			return nil
		}
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return fmt.Errorf("%w; see %s --help", err, c.CommandPath()) })
	for _, sub := range c.Commands() {
		sayUsage(sub)
	}
}
