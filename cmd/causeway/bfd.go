package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/bgp/bfd/launch"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/internal/process/flagenv"
)

// bfdCommand executes causeway-bfd. That process is not a child of the agent, so that BFD sessions survive an agent
// restart.
func bfdCommand() *cobra.Command {
	var runDir, level string
	var uid int
	cmd := &cobra.Command{
		Use:   "bfd",
		Short: "Run the node's BFD sessions",
		Long: "Run the node's BFD sessions. The agent configures them through a socket in --run-dir.\n\n" +
			"Sessions stay up while the agent is down, and when another process replaces this one. Started as\n" +
			"root, it switches to --uid, with real-time scheduling if that is permitted.\n\n" +
			"After SIGTERM it waits 3 s for a new process. If none comes, it raises the peers' detection time to 255 s while\n" +
			"the agent runs, and otherwise sends AdminDown. After SIGHUP it exits at once. A process that starts within the\n" +
			"detection time resumes the sessions.\n\n" +
			"Every flag may be given as an environment variable: --run-dir is CAUSEWAY_RUN_DIR.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flagenv.Set(cmd.Flags(), withoutAgentSettings(cmd.Flags(), os.Environ())); err != nil {
				return err
			}
			if !filepath.IsAbs(runDir) {
				return fmt.Errorf("--run-dir %q: want an absolute path", runDir)
			}
			if uid < 1 {
				return fmt.Errorf("--uid %d: want 1 or more; BFD never runs as root", uid)
			}
			log, err := logger(level)
			if err != nil {
				return err
			}
			cmd.SilenceUsage = true
			return launch.Exec(filepath.Join(runDir, control.DirName), uid, level, log)
		},
	}
	f := cmd.Flags()
	f.StringVar(&runDir, "run-dir", "/run/causeway", "the agent's --run-dir; the session state is in its subdirectory bfd, which must not survive a reboot")
	f.StringVar(&level, "log-level", "info", "debug, info, warn or error")
	f.IntVar(&uid, "uid", child.DefaultUID, "user and group to run as when started as root")
	return cmd
}

// withoutAgentSettings removes the variables that only the agent has, because both may share one environment.
func withoutAgentSettings(own *pflag.FlagSet, environ []string) []string {
	agents := agentCommand().Flags()
	return slices.DeleteFunc(slices.Clone(environ), func(kv string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(kv, "CAUSEWAY_"), "=")
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		return own.Lookup(name) == nil && agents.Lookup(name) != nil
	})
}
