package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/uninstall"
	"github.com/causeway-net/causeway/internal/process/release"
)

func uninstallCommand(c *cluster) *cobra.Command {
	cfg := uninstall.Config{NodeTimeout: 2 * time.Minute, Poll: time.Second}
	var yes, dryRun bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "uninstall", Short: "Remove Causeway from a cluster and from all of its nodes", Args: cobra.NoArgs,
		Long: `Remove Causeway from a cluster and from all of its nodes, whether a manifest, Kustomize or Helm installed it. The command
prints its plan, waits for confirmation, and saves Causeway's objects to a file before it deletes them.

Pods cannot terminate without their network, so --delete-pods deletes them first. Their controllers recreate them, and they
start when the nodes have another network. Services stay, but lose the addresses that Causeway assigned.

Nodes that are down are listed, and the exit status is 1. Run the command again to clean them, or to resume after an
interruption. Stop a GitOps controller from reinstalling Causeway first.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"node", "socket", "json"} {
				if cmd.Flags().Changed(name) {
					return fmt.Errorf("--%s does not apply to uninstall, which removes Causeway from the whole cluster", name)
				}
			}
			if timeout <= 0 {
				return fmt.Errorf("--timeout %v: use a positive duration, such as 10m", timeout)
			}
			if cmd.Flags().Changed("namespace") || cmd.Flags().Changed("agent-namespace") {
				cfg.Namespace = c.Namespace
			}
			f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
			if err != nil {
				return err
			}
			limited := func() (context.Context, context.CancelFunc) {
				return context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("--timeout %v expired", timeout))
			}
			cfg.Out = cmd.OutOrStdout()
			ctx, cancel := limited()
			defer cancel()
			plan, err := uninstall.Inspect(ctx, f.RESTConfig(), cfg)
			if err != nil {
				return err
			}
			if plan.Empty() {
				fmt.Fprintln(cfg.Out, "Causeway is not installed.")
				return nil
			}
			plan.Print(cfg.Out)
			if err := plan.Refusal(); err != nil && !dryRun {
				return err
			} else if err != nil {
				fmt.Fprintln(cfg.Out, "Without --dry-run, the command would refuse:", err)
			}
			if dryRun {
				return nil
			}
			if !yes && !confirmed(cmd) {
				return errors.New("not confirmed, so nothing was changed; type yes, or add --yes")
			}
			ctx, cancel = limited() // the time at the prompt does not count
			defer cancel()
			return plan.Run(ctx)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&yes, "yes", "y", false, "do not wait for confirmation")
	f.BoolVar(&dryRun, "dry-run", false, "print the plan and change nothing")
	f.BoolVar(&cfg.DeletePods, "delete-pods", false, "delete the pods that use Causeway's network; without this flag the command refuses while there are any")
	f.StringVar(&cfg.BackupDir, "backup-dir", ".", "directory for the backup files")
	f.DurationVar(&timeout, "timeout", 10*time.Minute, "time limit for the whole uninstall")
	return cmd
}

// confirmed prompts and reads one line. The end of the input counts as no.
func confirmed(cmd *cobra.Command) bool {
	fmt.Fprint(cmd.OutOrStdout(), "Type yes to continue: ")
	line := bufio.NewScanner(cmd.InOrStdin())
	return line.Scan() && strings.EqualFold(strings.TrimSpace(line.Text()), "yes")
}
