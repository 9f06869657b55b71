// Package drain is causewayctl drain, for a node or for one of its uplinks.
package drain

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/status"
)

// Timeout limits the wait for a drain, which normally takes seconds.
const Timeout = time.Minute

// Command returns the command for the agent at socket.
func Command(socket *string, asJSON *bool) *cobra.Command {
	var undo bool
	var name string
	cmd := &cobra.Command{
		Use: "drain", Short: "Move traffic away from this node before maintenance (BGP graceful shutdown, RFC 8326)",
		Long: "Advertise this node's routes with lower preference (BGP graceful shutdown, RFC 8326) and wait for traffic to move.\n\n" +
			"Destinations without another path, such as this node's pods, stay reachable. The drain lasts until the node has\n" +
			"rebooted, or until --undo. With --uplink, only the traffic of that interface moves, to the node's other uplinks.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), Timeout)
			defer cancel()
			change := drainNode
			if cmd.Flags().Changed("uplink") {
				change = uplink(name).drain
			}
			st, result, err := change(ctx, *socket, undo)
			if err != nil {
				return err
			}
			if *asJSON {
				encoder := json.NewEncoder(cmd.OutOrStdout())
				encoder.SetIndent("", "  ")
				return encoder.Encode(st)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), result)
			return err
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain and return the node to service")
	cmd.Flags().StringVar(&name, "uplink", "", "drain only this `interface`")
	return cmd
}

func drainNode(ctx context.Context, socket string, undo bool) (st status.Status, result string, err error) {
	if err := status.SetDrain(ctx, socket, !undo); err != nil {
		return st, "", err
	}
	st, err = await(ctx, socket, "see causewayctl status", func(st *status.Status) bool { return undo || st.Drain == nil || st.Drain.Done })
	if err != nil || st.Drain == nil {
		return st, st.Node + " is in service", err
	}
	by := strings.Join(st.Drain.By, " and ")
	if undo {
		return st, "", fmt.Errorf("%s stays drained, requested by %s", st.Node, by)
	}
	return st, st.Node + " is drained, requested by " + by, nil
}

// uplink is the name of an interface.
type uplink string

func (u uplink) drain(ctx context.Context, socket string, undo bool) (st status.Status, result string, err error) {
	if err := status.SetUplinkDrain(ctx, socket, string(u), !undo); err != nil {
		return st, "", err
	}
	why := fmt.Sprintf("the node still sends through %s: a route is static, or no other router advertises it", u)
	st, err = await(ctx, socket, why, func(st *status.Status) bool { return st.DrainedUplink == nil || st.DrainedUplink.Done })
	if st.DrainedUplink == nil {
		return st, fmt.Sprintf("%s: uplink %s is in service", st.Node, u), err
	}
	return st, fmt.Sprintf("%s: %s", st.Node, st.DrainedUplink), err
}

// await polls the agent until done accepts its status. why explains a timeout, unless the speaker has an error.
func await(ctx context.Context, socket, why string, done func(*status.Status) bool) (status.Status, error) {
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
