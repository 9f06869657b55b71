package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/status"
)

// drainTimeout limits the wait for a drain, which normally takes seconds.
const drainTimeout = time.Minute

func drainCommand(socket *string, asJSON *bool) *cobra.Command {
	var undo bool
	var uplink string
	cmd := &cobra.Command{
		Use: "drain", Short: "Move traffic away from this node before maintenance (BGP graceful shutdown, RFC 8326)",
		Long: "Advertise this node's routes with lower preference (BGP graceful shutdown, RFC 8326) and wait for traffic to move.\n\n" +
			"Destinations without another path, such as this node's pods, stay reachable. The drain lasts until the node has\n" +
			"rebooted, or until --undo. With --uplink, only the traffic of that interface moves, to the node's other uplinks.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), drainTimeout)
			defer cancel()
			if cmd.Flags().Changed("uplink") {
				st, err := drainUplink(ctx, *socket, uplink, undo)
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), *asJSON, st, func(w io.Writer) { printUplink(w, st, uplink) })
			}
			if err := status.SetDrain(ctx, *socket, !undo); err != nil {
				return err
			}
			st, err := awaitDrain(ctx, *socket, "see causewayctl status", func(st *status.Status) bool { return undo || st.Drain == nil || st.Drain.Done })
			if err != nil {
				return err
			}
			if undo && st.Drain != nil {
				return fmt.Errorf("%s stays drained, requested by %s", st.Node, strings.Join(st.Drain.By, " and "))
			}
			return show(cmd.OutOrStdout(), *asJSON, st, func(w io.Writer) { printDrained(w, st) })
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain and return the node to service")
	cmd.Flags().StringVar(&uplink, "uplink", "", "drain only this `interface`")
	return cmd
}

func drainUplink(ctx context.Context, socket, name string, undo bool) (status.Status, error) {
	if err := status.SetUplinkDrain(ctx, socket, name, !undo); err != nil {
		return status.Status{}, err
	}
	why := "the node still sends through " + name + ": a route is static, or no other router advertises it"
	return awaitDrain(ctx, socket, why, func(st *status.Status) bool { return st.DrainedUplink == nil || st.DrainedUplink.Done })
}

func printUplink(w io.Writer, st status.Status, name string) {
	if st.DrainedUplink == nil {
		fmt.Fprintf(w, "%s: uplink %s is in service\n", st.Node, name)
		return
	}
	fmt.Fprintf(w, "%s: %s\n", st.Node, st.DrainedUplink)
}

// awaitDrain polls the agent until done accepts its status. why explains a timeout, unless the speaker has an error.
func awaitDrain(ctx context.Context, socket, why string, done func(*status.Status) bool) (status.Status, error) {
	for {
		st, err := status.Fetch(ctx, socket)
		switch {
		case ctx.Err() != nil:
			return st, fmt.Errorf("the drain was requested but has not taken effect yet: %s", why)
		case err != nil:
			return st, err
		case done(&st):
			return st, nil
		case st.Speaker.Error != "":
			why = st.Speaker.Error
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func printDrained(w io.Writer, st status.Status) {
	if st.Drain == nil {
		fmt.Fprintf(w, "%s is in service\n", st.Node)
		return
	}
	fmt.Fprintf(w, "%s is drained, requested by %s\n", st.Node, strings.Join(st.Drain.By, " and "))
}
