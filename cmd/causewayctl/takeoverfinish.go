package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/takeover/rollout"
)

func takeoverFinishCommand(c *cluster) *cobra.Command {
	var cfg rollout.FinishConfig
	cmd := &cobra.Command{
		Use: "finish", Short: "Remove Calico after all nodes are taken; this cannot be undone", Args: cobra.NoArgs,
		Long: `Remove Calico, and copy its objects to Causeway's CRDs. This cannot be undone: afterwards no node can return to Calico.

The command runs the check, prints its plan, waits for confirmation, and saves Calico's objects to a file first. Pods keep
running. Run it again to resume after an interruption. Never delete Calico's manifest or chart before: that deletes its
CRDs with all objects.

After the takeover, the command updates the admission policies that refuse Calico, and applies --calico-v1.`,
	}
	f := cmd.Flags()
	yes := f.BoolP("yes", "y", false, "do not wait for confirmation")
	f.BoolVar(&cfg.DryRun, "dry-run", false, "print the plan and change nothing")
	f.StringVar(&cfg.BackupDir, "backup-dir", ".", "directory for the backup files")
	f.StringVar(&cfg.CalicoV1, "calico-v1", rollout.CalicoV1Auto, "keep crd.projectcalico.org/v1 working: true, false, or auto if tools write that group")
	f.Lookup("calico-v1").NoOptDefVal = rollout.CalicoV1On
	cfg.Check, cfg.Confirm = takeoverChecker(c, cmd), func() bool { return *yes || confirmed(cmd) }
	return rolloutCommand(c, cmd, 5*time.Minute, func(ctx context.Context, r *rollout.Rollout, _ []string) error { return r.Finish(ctx, cfg) })
}
